//! Changes to an alert by its later triggers and by event rules.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::index_keys::change;
use super::timeline;
use crate::event::EventAddress;
use crate::id::IncidentNumber;
use crate::incidents::state::State;
use crate::rule::AmendedFields;

pub(super) fn repeat(
    state: &mut State,
    number: IncidentNumber,
    index: u32,
    count: u64,
    (first_at, last_at): (Timestamp, Timestamp),
    latest: EventAddress,
) {
    change(state, number, last_at, |incident| {
        let Some(alert) = incident.alerts.get_mut(index as usize) else { return };
        alert.events = alert.events.saturating_add(count);
        (alert.latest, alert.latest_at) = (latest, last_at);
        timeline::record_repeats(incident, index, count, first_at, last_at);
    });
}

pub(super) fn record_overlap(
    state: &mut State,
    number: IncidentNumber,
    index: u32,
    other_at: Timestamp,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        if let Some(alert) = incident.alerts.get_mut(index as usize) {
            alert.other_door_at = alert.other_door_at.max(Some(other_at));
        }
    });
}

pub(super) fn amend(
    state: &mut State,
    number: IncidentNumber,
    index: u32,
    amended: &AmendedFields,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        // The first alert gives the incident its title.
        if let (0, Some(summary)) = (index, &amended.summary) {
            incident.title = summary.clone();
        }
        if let Some(alert) = incident.alerts.get_mut(index as usize) {
            alert.amended = Some(Arc::new(amended.clone()));
        }
    });
}
