//! Applies facts about alert grouping and holds, and updates holds when a maintenance window changes.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::index_keys::change;
use super::timeline::{write, write_as_service};
use crate::access::actor::Agent;
use crate::id::{IncidentNumber, MaintenanceWindowId, ServiceId};
use crate::incident::{
    Alert, Group, Hold, HoldReason, Incident, LogEntryKind, ReleaseReason, ResolveReason, Status,
};
use crate::service::maintenance::MaintenanceWindow;
use crate::state::State;

/// Adds an alert to an existing incident.
pub(super) fn add_alert(state: &mut State, number: IncidentNumber, alert: &Alert, at: Timestamp) {
    let Some(incident) = state.incidents.get(&number) else { return };
    let integration = alert.integration;
    let key = alert.dedup_key.clone();
    if incident.is_open() {
        state.open_alerts.insert((integration, key), number);
    } else {
        state.closed_alerts.insert((integration, key, number));
    }
    change(state, number, at, |incident| {
        let index = u32::try_from(incident.alerts.len()).unwrap_or(u32::MAX);
        incident.alerts.push(alert.clone());
        if let Some(group) = &mut incident.group {
            group.last_at = group.last_at.max(alert.created_at);
        }
        write(incident, at, Agent::Integration(integration), LogEntryKind::AlertAdded { alert: index });
    });
}

pub(super) fn set_group(state: &mut State, number: IncidentNumber, keys: &[Arc<str>], at: Timestamp) {
    let open = state.incidents.get(&number).filter(|incident| incident.is_open());
    let Some(service) = open.map(|incident| incident.service) else { return };
    for key in keys {
        assign_group_key(state, service, key, number);
    }
    change(state, number, at, |incident| {
        incident.group = Some(Box::new(Group { keys: keys.to_vec(), last_at: at }));
    });
}

/// Assigns a group key to an incident, so that alerts with that key join the incident. If another incident had the
/// key, the key is removed from that incident.
fn assign_group_key(state: &mut State, service: ServiceId, key: &Arc<str>, number: IncidentNumber) {
    let before = state.groups.insert((service, key.clone()), number);
    let Some(before) = before.filter(|before| *before != number) else { return };
    change_group_keys(state, before, |keys| keys.retain(|known| known != key));
}

/// Changes an incident's group keys. This does not increment the incident's revision, because the keys are not part
/// of its content.
fn change_group_keys(state: &mut State, number: IncidentNumber, f: impl FnOnce(&mut Vec<Arc<str>>)) {
    let Some(incident) = state.incidents.get_mut(&number) else { return };
    let incident = Arc::make_mut(incident);
    if let Some(group) = &mut incident.group {
        f(&mut group.keys);
        incident.group = incident.group.take().filter(|group| !group.keys.is_empty());
    }
}

/// Moves the group keys of a merged incident to the merge target, if both incidents belong to the same service.
pub(super) fn merge_groups(state: &mut State, from: IncidentNumber, to: IncidentNumber) {
    let (Some(source), Some(target)) = (state.incidents.get(&from), state.incidents.get(&to)) else { return };
    let Some(group) = source.group.clone().filter(|_| source.service == target.service) else { return };
    let service = target.service;
    if let Some(target) = state.incidents.get_mut(&to) {
        let empty = Box::new(Group { keys: Vec::new(), last_at: group.last_at });
        Arc::make_mut(target).group.get_or_insert(empty).keys.extend(group.keys.iter().cloned());
    }
    for key in &group.keys {
        assign_group_key(state, service, key, to);
    }
}

/// Restores a reopened incident's group keys. A key is restored only if no other incident has it, or if it moved to
/// the target of the merge that closed this incident.
pub(super) fn restore_group(state: &mut State, number: IncidentNumber, closed: &Incident) {
    let into = match closed.status {
        Status::Resolved { reason: ResolveReason::Merged { into }, .. } => Some(into),
        _ => None,
    };
    let group = state.incidents.get(&number).and_then(|incident| incident.group.clone());
    let mut kept = Vec::new();
    for key in group.into_iter().flat_map(|group| group.keys) {
        let holder = state.groups.get(&(closed.service, key.clone())).copied();
        if holder.is_none() || holder == into {
            assign_group_key(state, closed.service, &key, number);
            kept.push(key);
        }
    }
    change_group_keys(state, number, |keys| *keys = kept);
}

/// Reschedules the release of the incidents that a maintenance window holds. The incidents are released when the
/// window ends, or immediately if the window is no longer active or its scope has changed.
pub(super) fn update_window_holds(
    state: &mut State,
    id: MaintenanceWindowId,
    old: Option<&MaintenanceWindow>,
    window: Option<&MaintenanceWindow>,
    at: Timestamp,
) {
    let has_same_scope = |window: &&MaintenanceWindow| {
        old.is_none_or(|old| (&old.services, &old.condition) == (&window.services, &window.condition))
    };
    let ongoing = window.filter(|window| window.is_running(at)).filter(has_same_scope);
    let new_end = |number: &IncidentNumber| {
        let incident = state.incidents.get(number)?;
        if !incident.merged.is_empty() && state.has_format_8() {
            return Some((*number, shortened_merged_hold(state, incident, old?, ongoing, at)?));
        }
        let hold = incident.hold.as_ref().filter(|hold| hold.reason == HoldReason::Maintenance(id))?;
        let covering = ongoing.filter(|window| !state.is_exempt_from_window(window, incident.service));
        let until = covering.map_or(at, |window| window.end);
        (hold.until != Some(until)).then_some((*number, until))
    };
    let held: Vec<_> = state.held.iter().filter_map(new_end).collect();
    for (number, until) in held {
        change(state, number, at, |incident| {
            if let Some(hold) = &mut incident.hold {
                hold.until = Some(until);
            }
        });
    }
}

/// Returns when the hold of a merge target must end, if a window was cut short for any of its services.
///
/// A hold names one reason, but the merged alerts may each have their own. Extending a window therefore never extends
/// this hold. When the hold ends, the incident is held again if windows cover all of it.
fn shortened_merged_hold(
    state: &State,
    incident: &Incident,
    old: &MaintenanceWindow,
    ongoing: Option<&MaintenanceWindow>,
    at: Timestamp,
) -> Option<Timestamp> {
    let hold = incident.hold.as_ref()?;
    // A global window stops covering a service when its team becomes protected.
    let is_held_globally = old.services.is_empty() && hold.reason == HoldReason::Maintenance(old.id);
    let services = incident.scopes().map(|(service, _)| service);
    let affected = services.filter(|service| is_held_globally || state.window_covers(old, *service));
    let covered_until = |service| {
        ongoing.filter(|window| state.window_covers(window, service)).map_or(at, |window| window.end)
    };
    let end = affected.map(covered_until).min()?;
    (old.is_running(at) && end < old.end.min(hold.until?)).then_some(end)
}

pub(super) fn hold(state: &mut State, number: IncidentNumber, hold: &Hold, at: Timestamp) {
    change(state, number, at, |incident| {
        incident.hold = Some(hold.clone());
        write_as_service(incident, at, LogEntryKind::Held { hold: hold.clone() });
    });
}

pub(super) fn release(state: &mut State, number: IncidentNumber, reason: ReleaseReason, at: Timestamp) {
    change(state, number, at, |incident| {
        incident.hold = None;
        write_as_service(incident, at, LogEntryKind::Released { reason });
    });
}
