//! Finds the change events that preceded an incident.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::event::change_event::ChangeEvent;
use crate::id::ServiceId;
use crate::state::State;

/// Maximum number of related changes shown for an incident.
const RELATED_MAX: usize = 3;
/// How long before an incident a change can occur and still be considered related.
const RELATED_WITHIN: Duration = Duration::from_secs(24 * 60 * 60);

/// Returns the changes that may have caused an incident that opened on this service at `at`, newest first.
pub fn related(state: &State, service: ServiceId, at: Timestamp) -> Vec<Arc<ChangeEvent>> {
    let all = state.change_events.get(&service).into_iter().flatten().rev();
    let recent =
        all.skip_while(|change| change.at > at).take_while(|change| at.since(change.at) <= RELATED_WITHIN);
    recent.take(RELATED_MAX).cloned().collect()
}
