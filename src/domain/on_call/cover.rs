//! Requests for cover: a user offers shifts to colleagues, and the first who accepts has them.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{ScheduleId, UserId};
use crate::span::Span;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CoverRequest {
    /// 1, 2, 3, … in the order in which they were made.
    pub number: u32,
    #[serde(flatten)]
    pub offer: Offer,
    pub created_at: Timestamp,
    pub status: CoverStatus,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Offer {
    pub schedule: ScheduleId,
    /// Whose shifts they are.
    pub user: UserId,
    /// In order. In a command, the times within which that user's shifts are offered.
    pub shifts: Vec<Span>,
    /// Who gets a message. In a command, none means the team.
    pub asked: Vec<UserId>,
    /// May be empty.
    pub note: Arc<str>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CoverStatus {
    Open,
    Taken(UserId),
    Withdrawn,
}
