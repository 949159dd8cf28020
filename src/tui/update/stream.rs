//! Updates the model when the server sends a change or the connection state changes.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::text::count_of;
use pd_client::stream::Change;
use pd_wire::stream::Hello;

use crate::model::data::{INCIDENTS_MAX, LOG_MAX, LogLine, MINUTES, OnCallEntry, RESOLVED_MAX, Service};
use crate::model::{ConnectionState, Incident, Model, Screen, Status};

pub(super) fn change(model: &mut Model, change: Change) {
    model.data.as_of = Some(model.now);
    match change {
        Change::Hello(greeting) => hello(model, greeting),
        Change::Synced => synced(model),
        Change::Incident(raw) => {
            if let Some(incident) = Incident::read(&raw, model.data.me()) {
                upsert(model, incident);
                enforce_limits(model);
            }
        }
        Change::IncidentGone(gone) => archived(model, gone.incident_number),
        Change::LogEntry(entry) => {
            if let Some(line) = LogLine::read(&entry) {
                log(model, line);
            }
        }
        Change::Oncalls(oncalls) => {
            model.data.oncalls = OnCallEntry::read_all(&oncalls);
            model.oncall_data.mark_outdated();
            model.overview.mark_outdated();
        }
        Change::Services(services) => model.data.services = Service::read_all(&services),
        Change::Status(status) => model.data.status = Some(*status),
        Change::Traffic(events) => model.data.traffic = events.into_iter().take(MINUTES).collect(),
        Change::Other(_) => {}
    }
}

pub(super) fn set_disconnected(model: &mut Model, reason: String, retry_in: Duration) {
    let since = match &model.connection {
        ConnectionState::Offline { since, .. } => *since,
        ConnectionState::Connecting { since } => *since,
        ConnectionState::Live | ConnectionState::TokenRejected { .. } => model.now,
    };
    model.connection = ConnectionState::Offline {
        since,
        retry_at: model.now.plus(retry_in),
        reason: crate::text::clean(&reason),
    };
}

fn hello(model: &mut Model, hello: Hello) {
    // Keep showing the known incidents until the full sync reveals which of them still exist.
    model.data.seen_since_restart = (!hello.resumed).then(BTreeSet::new);
    if hello.resumed {
        set_connected(model);
    } else {
        model.timelines.clear();
    }
    model.data.hello = Some(hello);
}

fn synced(model: &mut Model) {
    if let Some(seen) = model.data.seen_since_restart.take() {
        let gone: Vec<u64> =
            model.data.incidents.keys().filter(|number| !seen.contains(number)).copied().collect();
        for number in gone {
            remove(model, number);
        }
        model.data.wants_resolved = model.list.show_resolved;
    }
    if !model.data.synced {
        model.data.synced = true;
        // During the initial sync, the cursor followed whichever incident arrived first. Move it back to the top.
        model.list.move_to(0);
    }
    set_connected(model);
}

fn set_connected(model: &mut Model) {
    if matches!(model.connection, ConnectionState::Offline { .. }) {
        model.show_message("reconnected");
        model.actions.not_before = None;
    }
    model.connection = ConnectionState::Live;
}

/// Adds the incidents that were resolved before the stream began.
pub(super) fn resolved_loaded(model: &mut Model, result: Result<Vec<Incident>, String>) {
    let incidents = match result {
        Ok(incidents) => incidents,
        Err(reason) => return model.show_error(format!("cannot list resolved incidents: {reason}")),
    };
    for incident in incidents {
        // Do not overwrite an incident from the stream, which is at least as recent as the loaded copy.
        if !model.data.incidents.contains_key(&incident.number) {
            upsert(model, incident);
        }
    }
    let data = &mut model.data;
    data.resolved
        .make_contiguous()
        .sort_by_key(|number| data.incidents.get(number).map(|known| known.changed_at));
    enforce_limits(model);
    let listed = match model.data.resolved.len() {
        0 => return model.show_message("no resolved incidents"),
        RESOLVED_MAX => format!("the last {RESOLVED_MAX} resolved incidents"),
        number => count_of(number, "resolved incident"),
    };
    model.show_message(format!("loaded {listed}, listed after the open ones"));
}

/// Handles an incident being archived. A resolved incident stays listed, because its postmortem is often written
/// days later.
fn archived(model: &mut Model, number: u64) {
    if model.data.incidents.get(&number).is_none_or(|incident| incident.status.is_open()) {
        remove(model, number);
    }
}

fn upsert(model: &mut Model, mut incident: Incident) {
    let number = incident.number;
    incident.is_handed_over = incident.status.is_open()
        && model.overview.get().is_some_and(|overview| overview.handed_over.contains(&number));
    if model.screen == Screen::Me {
        model.overview.mark_outdated();
    }
    if let Some(seen) = &mut model.data.seen_since_restart {
        seen.insert(number);
    }
    let data = &mut model.data;
    let before = data.incidents.insert(number, incident.clone());
    if let Some(before) = &before {
        data.count(before, -1);
    }
    data.count(&incident, 1);
    let was_resolved = before.as_ref().is_some_and(|previous| previous.status == Status::Resolved);
    if incident.status == Status::Resolved && !was_resolved {
        data.resolved.push_back(number);
    } else if incident.status != Status::Resolved && was_resolved {
        data.resolved.retain(|resolved| *resolved != number);
    }
    model.list.update(&model.data.incidents, before.as_ref(), &incident);
}

/// Enforces the size limits by dropping the oldest resolved incidents, then the oldest incidents of any status.
fn enforce_limits(model: &mut Model) {
    while model.data.resolved.len() > RESOLVED_MAX {
        if let Some(oldest) = model.data.resolved.front().copied() {
            remove(model, oldest);
        }
    }
    while model.data.incidents.len() > INCIDENTS_MAX {
        if let Some(oldest) = model.data.incidents.keys().next().copied() {
            remove(model, oldest);
        }
    }
}

fn remove(model: &mut Model, number: u64) {
    model.data.resolved.retain(|resolved| *resolved != number);
    if let Some(before) = model.data.incidents.remove(&number) {
        model.data.count(&before, -1);
        model.list.remove(&model.data.incidents, &before);
    }
    if model.detail.as_ref().is_some_and(|detail| detail.number == number) {
        model.detail = None;
        model.show_message(format!("#{number} has been archived"));
    }
}

fn log(model: &mut Model, line: LogLine) {
    model.timelines.add(&line);
    let log = &mut model.data.log;
    match log.iter().rposition(|existing| existing.id == line.id) {
        Some(index) => log[index] = line,
        None => {
            log.push_back(line);
            if log.len() > LOG_MAX {
                log.pop_front();
            }
        }
    }
}
