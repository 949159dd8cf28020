//! What the token of a message permits.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{ContactMethodId, IncidentNumber};

/// How long a message can be answered.
pub const REPLY_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// No token is shorter.
pub const TOKEN_CHARS_MIN: usize = 39;

/// To answer about these incidents as the owner of the contact method.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReplyGrant {
    pub contact_method: ContactMethodId,
    /// In order. Empty: the message was a test, or about a shift.
    pub incidents: Vec<IncidentNumber>,
    /// To the second, and later than the revocation of all links before it.
    pub sent_at: Timestamp,
    /// `None`: from before format 6. A restore ends it by revoking all links.
    pub epoch: Option<u32>,
}
