//! Shift notices: messages about the start or end of a shift, and the test page sent before a shift.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{ScheduleId, UserId};
use crate::span::Span;

/// Maximum time before a handoff at which a notice may be sent.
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
    /// A test page for an upcoming shift, which asks the user to confirm that pages reach them.
    Test,
}

/// Tracks which of a schedule's handoffs have been announced to users. Each check compares this record with the
/// current schedule. As a result, a last-minute override is still announced, and an edit never causes a duplicate
/// announcement.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ShiftWatch {
    pub checked_at: Timestamp,
    /// When the next check is due, or `None` if no check is needed until the configuration changes.
    pub next_at: Option<Timestamp>,
    /// Announcements already sent for upcoming or very recent handoffs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub announced: Vec<Announcement>,
    /// Test pages that have not been confirmed yet, at most one per user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<ShiftTest>,
    /// The time of the latest handoff for which a handoff summary was considered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handed_over_at: Option<Timestamp>,
}

/// A user's preference to be notified of handoffs.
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
