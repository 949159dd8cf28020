//! The information that the incoming user gets at a handoff: the open incidents and the outgoing user's note.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::UserId;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HandoffNote {
    pub by: UserId,
    pub text: Arc<str>,
    pub written_at: Timestamp,
    /// The time of the handoff at which the note was delivered. A note is delivered only once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passed_on_at: Option<Timestamp>,
}
