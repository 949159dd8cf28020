//! Which alerts join an incident, and how long a maintenance window holds it.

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

/// Adds an alert that joins an incident.
pub(super) fn add_alert(state: &mut State, number: IncidentNumber, alert: &Alert, at: Timestamp) {
    let Some(incident) = state.incidents.get(&number) else { return };
    let (integration, key) = (alert.integration, alert.dedup_key.clone());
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

/// Lets alerts with this key join this incident, and no other.
fn assign_group_key(state: &mut State, service: ServiceId, key: &Arc<str>, number: IncidentNumber) {
    let before = state.groups.insert((service, key.clone()), number);
    let Some(before) = before.filter(|before| *before != number) else { return };
    change_group_keys(state, before, |keys| keys.retain(|known| known != key));
}

/// Group keys are not part of an incident's content, so its revision stays.
fn change_group_keys(state: &mut State, number: IncidentNumber, f: impl FnOnce(&mut Vec<Arc<str>>)) {
    let Some(incident) = state.incidents.get_mut(&number) else { return };
    let incident = Arc::make_mut(incident);
    if let Some(group) = &mut incident.group {
        f(&mut group.keys);
        incident.group = incident.group.take().filter(|group| !group.keys.is_empty());
    }
}

/// Moves the group keys of a merged incident to the target, if both have the same service.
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

/// Gives a reopened incident its group keys back, except those that an incident other than its merge target has taken.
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

/// Makes incidents that a window holds due when it ends, or at once if it stopped or its scope changed.
pub(super) fn update_window_holds(
    state: &mut State,
    id: MaintenanceWindowId,
    old: Option<&MaintenanceWindow>,
    window: Option<&MaintenanceWindow>,
    at: Timestamp,
) {
    let same = |window: &&MaintenanceWindow| {
        old.is_none_or(|old| (&old.services, &old.condition) == (&window.services, &window.condition))
    };
    let goes_on = window.filter(|window| window.is_running(at)).filter(same);
    let until = goes_on.map_or(at, |window| window.end);
    let by_it = |number: &&IncidentNumber| {
        let hold = state.incidents.get(*number).and_then(|incident| incident.hold.as_ref());
        hold.is_some_and(|hold| hold.reason == HoldReason::Maintenance(id) && hold.until != Some(until))
    };
    let held: Vec<IncidentNumber> = state.held.iter().filter(by_it).copied().collect();
    for number in held {
        change(state, number, at, |incident| {
            if let Some(hold) = &mut incident.hold {
                hold.until = Some(until);
            }
        });
    }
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
