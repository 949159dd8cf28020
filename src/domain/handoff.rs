//! What the next user is told at a handoff: the open incidents, and the note of the last.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::id::{ScheduleId, UserId};
use super::incident::Incident;
use super::incidents::state::State;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HandoffNote {
    pub by: UserId,
    pub text: Arc<str>,
    pub written_at: Timestamp,
    /// The handoff at which it was passed on. It is passed on once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passed_on_at: Option<Timestamp>,
}

/// The open incidents of the policies that use a schedule, including snoozed and held ones, most important first.
pub fn open_incidents(state: &State, schedule: ScheduleId) -> impl Iterator<Item = &Incident> {
    let policies: BTreeSet<_> = state.policies.referrers(schedule).map(|policy| policy.id).collect();
    let open =
        state.incidents.values().filter(|incident| incident.is_open() && policies.contains(&incident.policy));
    state.by_importance(open.map(Arc::as_ref)).into_iter()
}

/// How an open incident stands, in a few words; `time` writes a time for the reader.
pub fn standing(incident: &Incident, time: impl Fn(Timestamp) -> String) -> String {
    match (&incident.hold, incident.unacknowledge_at.filter(|_| incident.snoozed)) {
        (Some(_), _) => "held".to_owned(),
        (None, Some(until)) => format!("snoozed until {}", time(until)),
        (None, None) => incident.status.as_str().to_owned(),
    }
}
