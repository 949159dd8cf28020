//! A backward step of the wall clock. Timers are wall clock times, so they would all be late by its size.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::IncidentNumber;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ClockStep {
    pub back_by: Duration,
    /// Timers that started by this time are taken to be right. [`Timestamp::EPOCH`] if the clock may always have been ahead.
    pub correct_until: Timestamp,
}

/// A step whose timers do not all fit into one decision.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ClockCorrection {
    pub step: ClockStep,
    /// Incidents up to this one have been corrected.
    pub done: IncidentNumber,
    /// Incidents after this one were opened after the step.
    pub last: IncidentNumber,
}

impl ClockStep {
    /// One step that leaves no timer of either step late.
    pub(crate) fn followed_by(self, next: Self) -> Self {
        Self {
            back_by: self.back_by.saturating_add(next.back_by),
            correct_until: self.correct_until.min(next.correct_until),
        }
    }
}
