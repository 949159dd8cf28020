//! Messages that tell users what concerns them, and are about no incident. None of them wakes anybody.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::id::{CalendarId, PolicyId, ScheduleId, UserId};
use super::schedule::Span;
use crate::id::ContactMethodId;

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
    /// The user's shift has started, and something is handed over.
    Handoff {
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
