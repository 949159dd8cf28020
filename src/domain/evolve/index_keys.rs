//! Keeps the indexes up to date when an incident changes.

use std::sync::Arc;

use imbl::OrdMap;
use pd_base::time::Timestamp;

use crate::id::{IncidentNumber, ServiceId, UserId};
use crate::incident::unreached::UnreachedKey;
use crate::incident::{Incident, Status, Timer};
use crate::state::{OpenCount, State};

/// The parts of an incident that are indexed, such as its timers and status.
#[derive(Clone, Copy, PartialEq)]
struct IndexKeys {
    timers: [(Timer, Option<Timestamp>); 9],
    updated_at: Timestamp,
    status: StatusKey,
    unreached: Option<UnreachedKey>,
    has_reached_nobody: bool,
    is_snoozed_group: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum StatusKey {
    Triggered,
    Held,
    Acknowledged,
    Closed(Timestamp),
}

impl IndexKeys {
    fn of(incident: &Incident) -> Self {
        Self {
            timers: [
                (Timer::AutoResolve, incident.auto_resolve_at),
                (Timer::Unacknowledge, incident.unacknowledge_at),
                (Timer::Page, incident.escalation.deferred.as_ref().map(|deferred| deferred.since)),
                (Timer::Escalate, incident.escalation.next_at),
                (Timer::Remind, incident.remind_at),
                (Timer::HandOver, incident.hand_over_at),
                (Timer::ChangeUrgency, incident.urgency_change.map(|change| change.at)),
                (Timer::Release, incident.hold.as_ref().and_then(|hold| hold.until)),
                (Timer::EndReportWait, incident.escalation.report_wait.as_ref().map(|wait| wait.until)),
            ],
            unreached: incident.unreached_key(),
            has_reached_nobody: incident.has_reached_nobody(),
            is_snoozed_group: incident.snoozed && incident.alerts.len() > 1,
            updated_at: incident.updated_at,
            status: match incident.status {
                Status::Triggered if incident.hold.is_some() => StatusKey::Held,
                Status::Triggered => StatusKey::Triggered,
                Status::Acknowledged => StatusKey::Acknowledged,
                Status::Resolved { at, .. } => StatusKey::Closed(at),
            },
        }
    }

    /// Returns the incident's entry in [`State::timed`], if it should have one.
    fn timed(&self, number: IncidentNumber) -> Option<(Timestamp, IncidentNumber)> {
        let has_deadline = self.unreached.is_some() || self.timers.iter().any(|(_, at)| at.is_some());
        has_deadline.then_some((self.updated_at, number))
    }
}

fn awaited_users(incident: &Incident) -> impl Iterator<Item = UserId> {
    let is_waiting = incident.status == Status::Triggered && incident.hold.is_none();
    incident.assignments.iter().filter(move |_| is_waiting).map(|assignment| assignment.user)
}

/// Inserts an incident and adds it to the indexes of timers, counts, resolved incidents, open alerts, open keys and
/// groups.
pub(crate) fn insert_incident(state: &mut State, incident: Arc<Incident>) {
    let number = incident.number;
    let service = incident.service;
    let keys = IndexKeys::of(&incident);
    if incident.is_open() {
        for alert in incident.alerts.iter().filter(|alert| alert.is_open()) {
            state.open_alerts.insert((alert.integration, alert.dedup_key.clone()), number);
        }
        if let Some(key) = &incident.incident_key {
            state.open_keys.insert((service, key.clone()), number);
        }
        for key in incident.group.iter().flat_map(|group| &group.keys) {
            state.groups.insert((service, key.clone()), number);
        }
    } else {
        index_closed(state, &incident);
    }
    for (timer, at) in keys.timers {
        if let Some(at) = at {
            state.timers.insert((at, number, timer));
        }
    }
    state.timed.extend(keys.timed(number));
    update_counts(state, number, service, keys.status, true);
    index_unreached(state, number, &keys);
    if keys.is_snoozed_group {
        state.snoozed_groups.insert((service, number));
    }
    state.waiting.extend(awaited_users(&incident).map(|user| (user, number)));
    state.incidents.insert(number, incident);
}

/// Reverts [`insert_incident`].
pub(super) fn remove_incident(state: &mut State, number: IncidentNumber) -> Option<Arc<Incident>> {
    let incident = state.incidents.remove(&number)?;
    let service = incident.service;
    for alert in &incident.alerts {
        remove_key(&mut state.open_alerts, &(alert.integration, alert.dedup_key.clone()), number);
        state.closed_alerts.remove(&(alert.integration, alert.dedup_key.clone(), number));
    }
    if let Some(key) = &incident.incident_key {
        remove_key(&mut state.open_keys, &(service, key.clone()), number);
    }
    for key in incident.group.iter().flat_map(|group| &group.keys) {
        remove_key(&mut state.groups, &(service, key.clone()), number);
    }
    let keys = IndexKeys::of(&incident);
    for timer in keys.timers.into_iter().filter_map(|(timer, at)| Some((at?, number, timer))) {
        state.timers.remove(&timer);
    }
    state.timed.remove(&(keys.updated_at, number));
    update_counts(state, number, service, keys.status, false);
    if let Some(key) = keys.unreached {
        state.unreached.remove(key, number);
    }
    state.reached_nobody.remove(&number);
    state.snoozed_groups.remove(&(service, number));
    for user in awaited_users(&incident) {
        state.waiting.remove(&(user, number));
    }
    Some(incident)
}

/// Removes a key from an index, unless it belongs to another incident.
pub(super) fn remove_key<K: Ord + Clone>(
    index: &mut OrdMap<K, IncidentNumber>,
    key: &K,
    number: IncidentNumber,
) {
    if index.get(key) == Some(&number) {
        index.remove(key);
    }
}

/// Changes an incident and updates the timer and count indexes. `at` is the time of the change.
pub(crate) fn change(
    state: &mut State,
    number: IncidentNumber,
    at: Timestamp,
    f: impl FnOnce(&mut Incident),
) {
    let Some(incident) = state.incidents.get_mut(&number) else { return };
    let incident = Arc::make_mut(incident);
    let before = IndexKeys::of(incident);
    let awaited_before: Vec<_> = awaited_users(incident).collect();
    f(incident);
    if !awaited_users(incident).eq(awaited_before.iter().copied()) {
        for user in awaited_before {
            state.waiting.remove(&(user, number));
        }
        state.waiting.extend(awaited_users(incident).map(|user| (user, number)));
    }
    incident.revision = incident.revision.saturating_add(1);
    incident.updated_at = incident.updated_at.max(at);
    let after = IndexKeys::of(incident);
    let service = incident.service;
    if before == after {
        return;
    }
    if before.timed(number) != after.timed(number) {
        if let Some(old) = before.timed(number) {
            state.timed.remove(&old);
        }
        state.timed.extend(after.timed(number));
    }
    for ((timer, before), (_, after)) in before.timers.into_iter().zip(after.timers) {
        if before == after {
            continue;
        }
        if let Some(at) = before {
            state.timers.remove(&(at, number, timer));
        }
        if let Some(at) = after {
            state.timers.insert((at, number, timer));
        }
    }
    if (before.unreached, before.has_reached_nobody) != (after.unreached, after.has_reached_nobody) {
        if let Some(key) = before.unreached {
            state.unreached.remove(key, number);
        }
        state.reached_nobody.remove(&number);
        index_unreached(state, number, &after);
    }
    if after.is_snoozed_group {
        state.snoozed_groups.insert((service, number));
    } else if before.is_snoozed_group {
        state.snoozed_groups.remove(&(service, number));
    }
    if before.status != after.status {
        update_counts(state, number, service, before.status, false);
        update_counts(state, number, service, after.status, true);
    }
}

fn index_unreached(state: &mut State, number: IncidentNumber, keys: &IndexKeys) {
    if let Some(key) = keys.unreached {
        state.unreached.insert(key, number);
    }
    if keys.has_reached_nobody {
        state.reached_nobody.insert(number);
    }
}

/// Removes an archived incident, unless it was reopened or changed after it was archived.
pub(super) fn remove_archived(state: &mut State, number: IncidentNumber, revision: u32) {
    if let Some(incident) = state.incidents.get(&number)
        && incident.revision == revision
        && let Status::Resolved { at, .. } = incident.status
    {
        let incident = Arc::clone(incident);
        state.incidents.remove(&number);
        state.to_archive.remove(&(at, number));
        for alert in incident.alerts.iter() {
            state.closed_alerts.remove(&(alert.integration, alert.dedup_key.clone(), number));
        }
    }
}

/// Indexes the alerts of a resolved incident, so that a trigger can reopen it.
pub(super) fn index_closed(state: &mut State, incident: &Incident) {
    for alert in incident.alerts.iter().filter(|alert| alert.moved.is_none()) {
        state.closed_alerts.insert((alert.integration, alert.dedup_key.clone(), incident.number));
    }
}

/// Updates the indexes when `alert` reopens a resolved incident. Returns `false` if the incident is not resolved.
pub(super) fn reopen(state: &mut State, number: IncidentNumber, alert: u32) -> bool {
    let closed = state.incidents.get(&number).filter(|incident| !incident.is_open()).cloned();
    let Some(closed) = closed else { return false };
    index_reopened(state, &closed);
    if let Some(known) = closed.alerts.get(alert as usize) {
        state.open_alerts.insert((known.integration, known.dedup_key.clone()), number);
    }
    true
}

/// Updates the indexes for a reopened incident. `closed` is the incident's state before it was reopened.
pub(super) fn index_reopened(state: &mut State, closed: &Incident) {
    for alert in &closed.alerts {
        state.closed_alerts.remove(&(alert.integration, alert.dedup_key.clone(), closed.number));
    }
    if let Some(key) = &closed.incident_key {
        state.open_keys.insert((closed.service, key.clone()), closed.number);
    }
}

fn update_counts(
    state: &mut State,
    number: IncidentNumber,
    service: ServiceId,
    status: StatusKey,
    enter: bool,
) {
    if let StatusKey::Closed(at) = status {
        if enter {
            state.to_archive.insert((at, number));
        } else {
            state.to_archive.remove(&(at, number));
        }
        return;
    }
    if status == StatusKey::Held {
        if enter {
            state.held.insert(number);
        } else {
            state.held.remove(&number);
        }
    }
    let counts = state.open_counts.entry(service).or_default();
    let n = match status {
        StatusKey::Triggered => &mut counts.triggered,
        StatusKey::Held => &mut counts.held,
        StatusKey::Acknowledged | StatusKey::Closed(_) => &mut counts.acknowledged,
    };
    *n = if enter { *n + 1 } else { n.saturating_sub(1) };
    if *counts == OpenCount::default() {
        state.open_counts.remove(&service);
    }
}
