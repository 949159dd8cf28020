//! Moves alerts to the target incident when incidents are merged, and moves them back when the merge is undone.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::holds::merge_groups;
use super::incident::record_actor;
use super::index_keys::change;
use super::timeline::write;
use crate::access::actor::Agent;
use crate::id::{AlertPosition, IncidentNumber};
use crate::incident::merged_source::MergedSource;
use crate::incident::{Alert, LogEntryKind};
use crate::state::State;

pub(super) fn move_alerts(
    state: &mut State,
    from: IncidentNumber,
    to: IncidentNumber,
    by: Agent,
    at: Timestamp,
) {
    let Some(source) = state.incidents.get(&from).cloned() else { return };
    let first = state.incidents.get(&to).map_or(0, |target| target.alerts.len());
    let alerts: Vec<Alert> = source.alerts.iter().filter(|alert| alert.moved.is_none()).cloned().collect();
    for alert in alerts.iter().filter(|alert| alert.is_open()) {
        state.open_alerts.insert((alert.integration, alert.dedup_key.clone()), to);
    }
    merge_groups(state, from, to);
    change(state, from, at, |incident| {
        let mut index = u32::try_from(first).unwrap_or(u32::MAX);
        for alert in incident.alerts.iter_mut().filter(|alert| alert.moved.is_none()) {
            alert.moved = Some(AlertPosition { number: to, index });
            index = index.saturating_add(1);
        }
    });
    change(state, to, at, |incident| {
        let count = u32::try_from(alerts.len()).unwrap_or(u32::MAX);
        incident.alerts.extend(alerts);
        record_actor(incident, by, at);
        write(incident, at, by, LogEntryKind::MergedFrom { number: from, alerts: count });
    });
}

/// Moves alerts back to their original incident when a merge is undone. The alerts keep their current state, and
/// their entries in the merge target are marked as moved.
pub(super) fn return_alerts(
    state: &mut State,
    from: IncidentNumber,
    to: IncidentNumber,
    by: Agent,
    at: Timestamp,
) {
    let Some(target) = state.incidents.get(&from).map(Arc::clone) else { return };
    let Some(source) = state.incidents.get(&to).map(Arc::clone) else { return };
    let mut returned: Vec<(u32, u32, Alert)> = Vec::new();
    for (index, alert) in (0u32..).zip(&source.alerts) {
        let Some(position) = alert.moved.filter(|position| position.number == from) else { continue };
        let Some(current) =
            target.alerts.get(position.index as usize).filter(|current| current.moved.is_none())
        else {
            continue;
        };
        if current.is_open() {
            state.open_alerts.insert((current.integration, current.dedup_key.clone()), to);
        }
        returned.push((index, position.index, current.clone()));
    }
    change(state, from, at, |incident| {
        for (index, target_index, _) in &returned {
            if let Some(alert) = incident.alerts.get_mut(*target_index as usize) {
                alert.moved = Some(AlertPosition { number: to, index: *index });
            }
        }
        record_actor(incident, by, at);
        if let Some(index) = incident.merged.iter().rposition(|source| source.from == to) {
            let source = incident.merged.remove(index);
            // Remove the responders that the merge added. Keep those who have replied since the merge, because they
            // chose to work on this incident.
            incident.responders.retain(|responder| !source.responders.contains(responder));
        }
        write(incident, at, by, LogEntryKind::MergeTakenBack { number: to });
    });
    change(state, to, at, |incident| {
        for (index, _, alert) in returned {
            if let Some(slot) = incident.alerts.get_mut(index as usize) {
                *slot = alert;
            }
        }
    });
}

pub(super) fn carry_over(
    state: &mut State,
    number: IncidentNumber,
    source: &Arc<MergedSource>,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        incident
            .responders
            .retain(|known| source.responders.iter().all(|carried| carried.user != known.user));
        incident.responders.extend(source.responders.iter().cloned());
        incident.merged.push(Arc::clone(source));
    });
}
