//! Adds the pages that a server sent during a database outage to the timelines of their incidents.

use std::sync::Arc;

use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::outage_page::{BufferedAlert, OutagePageReport};
use crate::incident::{Alert, Incident, LogEntryKind};
use crate::state::State;

/// Number of recent incidents to scan for an incident that has no alerts. A scan is needed because such incidents
/// are not indexed once they are resolved.
const INCIDENTS_SEARCHED: usize = 2_000;

/// Records an outage page in its incidents' timelines. Reporting the same page again has no effect.
pub(crate) fn record(draft: &mut Draft, report: &OutagePageReport) {
    let entry = LogEntryKind::OutagePaged(Arc::clone(&report.page));
    for alert in &report.alerts {
        let Some(incident) = find_incident(&draft.state, alert) else { continue };
        if incident.timeline.iter().all(|logged| logged.what != entry) {
            let number = incident.number;
            draft.flush_repeats(number);
            draft.emit(Fact::OutagePageNoted { number, page: Arc::clone(&report.page), at: draft.now });
        }
    }
}

/// Returns the incident that the buffered trigger opened or joined when it was replayed.
fn find_incident<'state>(state: &'state State, buffered: &BufferedAlert) -> Option<&'state Arc<Incident>> {
    let Some(integration) = buffered.integration else {
        let mut recent = state.incidents.values().rev().take(INCIDENTS_SEARCHED);
        return recent.find(|incident| {
            incident.service == buffered.service && incident.incident_key.as_ref() == Some(&buffered.key)
        });
    };
    let open: Option<IncidentNumber> = state.open_alert(integration, &buffered.key).map(|alert| alert.number);
    let candidates = state
        .closed_incidents(integration, &buffered.key)
        .filter(|incident| incident.status_changed_at >= buffered.arrived_at)
        .chain(open.and_then(|number| state.incidents.get(&number)));
    // A flapping alert has several incidents, so pick the latest one that began before this trigger arrived. If
    // there is none, pick the earliest incident. That can happen when another server's trigger was processed first.
    let began_earlier =
        |alert: &Alert| alert.dedup_key == buffered.key && alert.created_at <= buffered.arrived_at;
    let candidates: Vec<_> = candidates.collect();
    let earlier = candidates.iter().rfind(|incident| incident.alerts.iter().any(began_earlier));
    earlier.or(candidates.first()).copied()
}
