//! The audit record: who changed what in the configuration, before and after, field by field.
//!
//! Of secrets, contact data and keys it only records that they changed. The last [`CHANGES_MAX`] changes are kept, none
//! for longer than `RETENTION`.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::command::Actor;
use super::id::ObjectId;

pub const CHANGES_MAX: usize = 5_000;
pub(crate) const RETENTION: Duration = Duration::from_secs(400 * 24 * 60 * 60);
/// Longer values are cut.
pub(crate) const VALUE_CHARS_MAX: usize = 400;

/// One change of one object.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Change {
    /// Counted from 1.
    pub number: u64,
    pub at: Timestamp,
    pub actor: Actor,
    pub action: AuditAction,
    /// Type of the object: `user`, `schedule`, …
    pub kind: Arc<str>,
    /// `None`: the global event rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectId>,
    pub name: Arc<str>,
    /// Those that changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<Field>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum AuditAction {
    Create,
    Update,
    Delete,
}

impl AuditAction {
    /// As PagerDuty spells it.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// A changed field. Values are JSON, cut to `VALUE_CHARS_MAX` characters.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Field {
    pub name: Arc<str>,
    /// `None`: not set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Arc<str>>,
    /// `None`: not set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Arc<str>>,
}
