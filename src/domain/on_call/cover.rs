//! Cover requests. A user offers shifts to colleagues, and the first colleague to accept takes over those shifts.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{ScheduleId, UserId};
use crate::span::Span;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CoverRequest {
    /// Sequence number in order of creation, starting at 1.
    pub number: u32,
    #[serde(flatten)]
    pub offer: Offer,
    pub created_at: Timestamp,
    pub status: CoverStatus,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Offer {
    pub schedule: ScheduleId,
    /// The user whose shifts are offered.
    pub user: UserId,
    /// The offered shifts, in order. In a command, this field instead holds time ranges, and the user's shifts
    /// within those ranges are offered.
    pub shifts: Vec<Span>,
    /// The users who are asked to cover. In a command, an empty list means the user's team.
    pub asked: Vec<UserId>,
    /// A note to the colleagues, which may be empty.
    pub note: Arc<str>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CoverStatus {
    Open,
    Taken(UserId),
    Withdrawn,
}
