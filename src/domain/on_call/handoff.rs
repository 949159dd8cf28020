//! What the next user is told at a handoff: the open incidents, and the note of the last.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::UserId;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HandoffNote {
    pub by: UserId,
    pub text: Arc<str>,
    pub written_at: Timestamp,
    /// The handoff at which it was passed on. It is passed on once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passed_on_at: Option<Timestamp>,
}
