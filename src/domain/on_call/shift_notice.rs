//! Messages about shifts: that one starts or ends, and the test page before it.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{ScheduleId, UserId};
use crate::span::Span;

/// How long before a handoff a message may be sent.
pub(crate) const ADVANCE_MAX: Duration = Duration::from_secs(48 * 3600);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct ShiftNotice {
    pub schedule: ScheduleId,
    pub kind: ShiftNoticeKind,
    /// When the handoff happens, not when it is announced.
    pub at: Timestamp,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ShiftNoticeKind {
    Start,
    End,
    /// The shift starts, and the user is to show that pages arrive.
    Test,
}

/// What users were told of a schedule's handoffs. It is compared with the schedule as it is now, so an override at short
/// notice is announced, and no change announces anything twice.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ShiftWatch {
    pub checked_at: Timestamp,
    /// `None`: only when the configuration changes.
    pub next_at: Option<Timestamp>,
    /// Of handoffs that are ahead, or were a moment ago.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub announced: Vec<Announcement>,
    /// At most one for each user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<ShiftTest>,
    /// The latest handoff that was considered for a summary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handed_over_at: Option<Timestamp>,
}

/// A user's wish to be told of handoffs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Interest {
    pub user: UserId,
    pub kind: ShiftNoticeKind,
    /// How long before the handoff the message is due.
    pub advance: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Announcement {
    pub interest: Interest,
    /// When the handoff happens, not when it is announced.
    pub at: Timestamp,
}

/// A test page before a shift.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ShiftTest {
    pub user: UserId,
    pub sent_at: Timestamp,
    pub shift: Span,
}
