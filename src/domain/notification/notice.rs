//! Messages that inform a user and need no reply. None of them wakes anyone.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{CalendarId, ContactMethodId, IncidentNumber, PolicyId, ScheduleId, UserId};
use crate::span::Span;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Notice {
    ShiftGained(MovedShift),
    ShiftLost(MovedShift),
    /// One of the user's calendars has not been read for hours.
    CalendarUnread(CalendarId),
    /// A colleague is asking for shift cover. Holds the number of the cover request.
    CoverAsked(u32),
    /// The user's latest weekly report, which is stored in the state.
    WeeklyReport,
    /// The sign-in code with this nonce.
    SignInCode(u64),
    Invitation {
        nonce: u64,
        by: Option<UserId>,
    },
    /// Someone used up all attempts for the user's sign-in code.
    CodeGuessed,
    /// The user replaced a departed colleague on a level of this policy.
    TookOverLevel(PolicyId),
    /// The user replaced a departed colleague as the last resort.
    TookOverLastResort,
    /// Web Push to one of the user's browsers has started to fail.
    PushFailed(ContactMethodId),
    /// Sent to the address that used to receive the user's sign-in codes. Since format 7.
    SignInAddressChanged {
        by: Option<UserId>,
    },
    /// An SSO account was linked and can sign in as the user. Since format 7.
    SsoLinked,
    /// A session expired or was evicted, together with its push subscription. Since format 7.
    PushRemoved,
    /// No one has acknowledged the page that the user sent. Since format 7.
    PageUnanswered(IncidentNumber),
    /// Someone else made the user the incident lead. Since format 7.
    MadeLead(IncidentNumber),
    /// The person whom the user asked to lead has declined. Since format 7.
    LeadDeclined {
        number: IncidentNumber,
        user: UserId,
    },
    /// An incident has triggered again after the user worked on it or was notified that it was resolved. Since
    /// format 7.
    Reopened(IncidentNumber),
    /// The status update with this number in `State::late_updates`. Since format 7.
    LateUpdate(u64),
    /// The user's shift has started, and there is something to hand over.
    Handoff {
        schedule: ScheduleId,
        at: Timestamp,
    },
    /// Announces in a team channel who is now on call, or that no one is. Since format 7.
    HandoffAnnouncement {
        schedule: ScheduleId,
        at: Timestamp,
    },
}

/// The first shift that a user gained or lost through a change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct MovedShift {
    pub schedule: ScheduleId,
    pub span: Span,
    /// Number of later affected shifts that were found.
    pub more: u8,
    /// `None` if a program or a calendar made the change.
    pub by: Option<UserId>,
}
