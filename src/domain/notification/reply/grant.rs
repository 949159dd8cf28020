//! The permissions that a message's reply token grants.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{ContactMethodId, IncidentNumber};

/// How long a message accepts replies.
pub const REPLY_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Minimum length of a reply token, in characters.
pub const TOKEN_CHARS_MIN: usize = 39;

/// Permission to reply about these incidents as the owner of the contact method.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReplyGrant {
    pub contact_method: ContactMethodId,
    /// The incidents that the message was about, in sorted order. Empty for a test message or a shift notice.
    pub incidents: Vec<IncidentNumber>,
    /// When the message was sent, in whole seconds. If all links were revoked before the message was sent, this
    /// time is always later than the revocation.
    pub sent_at: Timestamp,
    /// The epoch in which the token was issued, or `None` for tokens from before format 6. A restore invalidates
    /// those older tokens by revoking all links.
    pub epoch: Option<u32>,
}
