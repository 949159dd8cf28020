//! A backward step of the wall clock. Timers use wall clock time, so without a correction they would all fire late
//! by the size of the step.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::IncidentNumber;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ClockStep {
    pub back_by: Duration,
    /// Timers started at or before this time are assumed to be correct. This is [`Timestamp::EPOCH`] if the clock
    /// may have been ahead from the very start.
    pub correct_until: Timestamp,
}

/// The progress of a clock correction that affects too many timers for one decision.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ClockCorrection {
    pub step: ClockStep,
    /// The number of the last incident that has been corrected.
    pub done: IncidentNumber,
    /// The number of the last incident to correct. Later incidents were opened after the clock step.
    pub last: IncidentNumber,
}

impl ClockStep {
    /// Merges two consecutive clock steps, so that one correction covers the timers affected by either.
    pub(crate) fn followed_by(self, next: Self) -> Self {
        Self {
            back_by: self.back_by.saturating_add(next.back_by),
            correct_until: self.correct_until.min(next.correct_until),
        }
    }
}
