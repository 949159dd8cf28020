//! Error responses.

use serde::{Deserialize, Serialize};

use super::envelope::named;

/// The body of every response that is not a success. `errors` is always a list of strings.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ApiError {
    pub message: String,
    pub code: u32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
}

named! { ApiError: "error", "errors"; }
