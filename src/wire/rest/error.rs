//! Error responses.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;

/// The body of an error response. `errors` is always a list of strings.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ApiError {
    pub message: String,
    pub code: u32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
    /// True in a 404 response if no endpoint has the requested path. A `pd` extension.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unknown_path: bool,
}

/// The [`ApiError::code`] returned when a request needs a `From` header with a user's email address.
pub const NO_REQUESTER: u32 = 1008;

named! { ApiError: "error", "errors"; }
