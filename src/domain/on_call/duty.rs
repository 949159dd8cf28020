//! The responsibilities that someone else must take over when a user leaves.

use serde::{Deserialize, Serialize};

use crate::id::{EscalationRuleId, IncidentNumber, LayerId, OverrideId, PolicyId, ScheduleId};

/// One of a user's responsibilities. The variants are listed in the order in which they are handed over. Incidents
/// come last, so that they go to whoever is on call once the other responsibilities have been handed over.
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
