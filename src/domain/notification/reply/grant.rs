//! The permissions that a message's reply token grants.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{ContactMethodId, IncidentNumber};

/// How long a message accepts replies.
pub const REPLY_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Minimum length of a reply token.
pub const TOKEN_CHARS_MIN: usize = 39;

/// Permission to reply about these incidents as the owner of the contact method.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReplyGrant {
    pub contact_method: ContactMethodId,
    /// The incidents that the message was about, sorted. Empty if the message was a test or about a shift.
    pub incidents: Vec<IncidentNumber>,
    /// When the message was sent, in whole seconds. This is always later than any preceding revocation of all
    /// links.
    pub sent_at: Timestamp,
    /// The epoch in which the token was issued, or `None` for tokens from before format 6. A restore invalidates
    /// those older tokens by revoking all links.
    pub epoch: Option<u32>,
}
