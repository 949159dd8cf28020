//! The incidents that are handed over with a shift.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::time::Timestamp;

use crate::id::ScheduleId;
use crate::incident::Incident;
use crate::state::State;

/// Returns the open incidents of every policy that uses `schedule`, most important first. Snoozed and held
/// incidents are included.
pub fn open_incidents(state: &State, schedule: ScheduleId) -> impl Iterator<Item = &Incident> {
    let policies: BTreeSet<_> = state.policies.referrers(schedule).map(|policy| policy.id).collect();
    let open =
        state.incidents.values().filter(|incident| incident.is_open() && policies.contains(&incident.policy));
    state.by_importance(open.map(Arc::as_ref)).into_iter()
}

/// Describes an open incident's status in a few words. `time` formats a timestamp for the reader.
pub fn status_summary(incident: &Incident, time: impl Fn(Timestamp) -> String) -> String {
    match (&incident.hold, incident.unacknowledge_at.filter(|_| incident.snoozed)) {
        (Some(_), _) => "held".to_owned(),
        (None, Some(until)) => format!("snoozed until {}", time(until)),
        (None, None) => incident.status.as_str().to_owned(),
    }
}
