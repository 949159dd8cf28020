//! Priorities.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, headed};

/// An incident priority.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Priority {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub description: Option<String>,
    pub order: u64,
    /// Six hex digits without `#`.
    pub color: String,
}

named! { Kind::Priority: Priority; }
headed!(Priority);
