//! A user's responsibilities, which someone else must take over when the user leaves.

use serde::{Deserialize, Serialize};

use crate::id::{EscalationRuleId, IncidentNumber, LayerId, OverrideId, PolicyId, ScheduleId};

/// A responsibility of a user. The variants are listed in the order in which they are handed over. Incidents come
/// last, so that they go to whoever is on call after the other changes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Duty {
    LastResort,
    Layer(ScheduleId, LayerId),
    Override(ScheduleId, OverrideId),
    Level(PolicyId, EscalationRuleId),
    Incident(IncidentNumber),
    /// The user leads this incident. Added in format 7.
    Lead(IncidentNumber),
}
