//! Finds the change events that preceded an incident.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::event::change_event::ChangeEvent;
use crate::id::ServiceId;
use crate::state::State;

/// An incident shows so many changes, of so long before it.
const RELATED_MAX: usize = 3;
const RELATED_WITHIN: Duration = Duration::from_secs(24 * 60 * 60);

/// The changes that may have caused an incident of this service which opened at `at`; the latest first.
pub fn related(state: &State, service: ServiceId, at: Timestamp) -> Vec<Arc<ChangeEvent>> {
    let all = state.change_events.get(&service).into_iter().flatten().rev();
    let recent = all.skip_while(|it| it.at > at).take_while(|it| at.since(it.at) <= RELATED_WITHIN);
    recent.take(RELATED_MAX).cloned().collect()
}
