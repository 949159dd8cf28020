//! Informational messages that need no reply and are never urgent enough to wake the user.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{CalendarId, ContactMethodId, IncidentNumber, PolicyId, ScheduleId, TeamId, UserId};
use crate::span::Span;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Notice {
    ShiftGained(MovedShift),
    ShiftLost(MovedShift),
    /// One of the user's calendars could not be fetched for hours.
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
    /// Someone used up all the allowed attempts to enter the user's sign-in code.
    CodeGuessed,
    /// The user replaced a departed colleague on a level of this policy.
    TookOverLevel(PolicyId),
    /// The user replaced a departed colleague as the last resort.
    TookOverLastResort,
    /// Web Push to one of the user's browsers has started to fail.
    PushFailed(ContactMethodId),
    /// The user's sign-in address was changed. This notice is sent to the previous address. Since format 7.
    SignInAddressChanged {
        by: Option<UserId>,
    },
    /// An SSO account was linked to the user and can now be used to sign in. Since format 7.
    SsoLinked,
    /// A session expired or was evicted, so its push subscription was removed. Since format 7.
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
    /// An incident that the user had worked on, or had been told was resolved, has triggered again. Since format 7.
    Reopened(IncidentNumber),
    /// The status update with this number in `State::late_updates`. Since format 7.
    LateUpdate(u64),
    /// The user's shift has started, and there is a handoff note or an open incident to take over.
    Handoff {
        schedule: ScheduleId,
        at: Timestamp,
    },
    /// Announces in a team channel who is now on call, or that no one is. Since format 7.
    HandoffAnnouncement {
        schedule: ScheduleId,
        at: Timestamp,
    },
    /// A shift in the user's cover request starts soon, and no one has accepted the request. Since format 8.
    CoverUnaccepted {
        number: u32,
        shift: Span,
    },
    /// A non-member changed something that affects the team's pages. Since format 8.
    TeamAffected(OutsideChange),
}

/// What one command by a non-member changed in a team.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct OutsideChange {
    pub team: TeamId,
    /// The number of the first audit record.
    pub record: u64,
    /// Number of further records.
    pub more: u16,
}

/// The first shift that a user gained or lost because of a change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct MovedShift {
    pub schedule: ScheduleId,
    pub span: Span,
    /// Number of later shifts that were also found to be affected.
    pub more: u8,
    /// The user who made the change, or `None` if an API client or a calendar made it.
    pub by: Option<UserId>,
}
