//! What a user is responsible for, and someone else must take over when they leave.

use serde::{Deserialize, Serialize};

use crate::id::{EscalationRuleId, IncidentNumber, LayerId, OverrideId, PolicyId, ScheduleId};

/// In the order in which they are handed over: incidents go to whoever is on call afterwards.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Duty {
    LastResort,
    Layer(ScheduleId, LayerId),
    Override(ScheduleId, OverrideId),
    Level(PolicyId, EscalationRuleId),
    Incident(IncidentNumber),
    /// From format 7.
    Lead(IncidentNumber),
}
