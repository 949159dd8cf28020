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
    /// A calendar of the user has not been read for hours.
    CalendarUnread(CalendarId),
    /// A colleague asks for cover, by the request with this number.
    CoverAsked(u32),
    /// The state has the user's latest.
    WeeklyReport,
    /// The code with this nonce.
    SignInCode(u64),
    Invitation {
        nonce: u64,
        by: Option<UserId>,
    },
    /// Somebody has used up the tries of the user's code.
    CodeGuessed,
    /// A level of this policy names the user in place of a colleague who has left.
    TookOverLevel(PolicyId),
    /// The same for the last resort.
    TookOverLastResort,
    /// Web Push to this browser of the user has begun to fail.
    PushFailed(ContactMethodId),
    /// Sent to an address that used to get the user's sign-in codes. From format 7.
    SignInAddressChanged {
        by: Option<UserId>,
    },
    /// An SSO account can now sign in as the user. From format 7.
    SsoLinked,
    /// A session expired or was evicted, together with its push subscription. From format 7.
    PushRemoved,
    /// Nobody has acknowledged the page that the user sent. From format 7.
    PageUnanswered(IncidentNumber),
    /// Someone else made the user the lead. From format 7.
    MadeLead(IncidentNumber),
    /// The person whom the user asked to lead has declined. From format 7.
    LeadDeclined {
        number: IncidentNumber,
        user: UserId,
    },
    /// An incident that the user worked on, or was told is resolved, has triggered again. From format 7.
    Reopened(IncidentNumber),
    /// The status update with this number in `State::late_updates`. From format 7.
    LateUpdate(u64),
    /// The user's shift has started, and something is handed over.
    Handoff {
        schedule: ScheduleId,
        at: Timestamp,
    },
    /// Tells a team channel who has come on call, or that nobody has. From format 7.
    HandoffAnnouncement {
        schedule: ScheduleId,
        at: Timestamp,
    },
}

/// The first shift that a change gave to a user, or took from them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct MovedShift {
    pub schedule: ScheduleId,
    pub span: Span,
    /// Number of later ones that were found.
    pub more: u8,
    /// `None`: a program, or a calendar.
    pub by: Option<UserId>,
}
