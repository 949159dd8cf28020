//! Applies the server's changes, and the loss of the connection, to the model.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_client::stream::Change;
use pd_wire::stream::Hello;

use crate::model::data::{INCIDENTS_MAX, LOG_MAX, LogLine, MINUTES, OnCallEntry, RESOLVED_MAX, Service};
use crate::model::{ConnectionState, Incident, Model, Status};

pub(super) fn change(model: &mut Model, change: Change) {
    model.data.as_of = Some(model.now);
    match change {
        Change::Hello(said) => hello(model, said),
        Change::Synced => synced(model),
        Change::Incident(sent) => {
            if let Some(incident) = Incident::read(&sent) {
                put(model, incident);
            }
        }
        Change::IncidentGone(gone) => remove(model, gone.incident_number),
        Change::LogEntry(entry) => {
            if let Some(line) = LogLine::read(&entry) {
                log(model, line);
            }
        }
        Change::Oncalls(oncalls) => {
            model.data.oncalls = OnCallEntry::read_all(&oncalls);
            model.oncall_data.mark_outdated();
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
    // Shown incidents stay until the complete transfer shows which of them still exist.
    model.data.seen_since_restart = (!hello.resumed).then(BTreeSet::new);
    if hello.resumed {
        set_connected(model);
    } else {
        model.timelines.clear();
    }
    let before = model.data.me().map(str::to_owned);
    model.data.hello = Some(hello);
    if before.as_deref() != model.data.me() {
        // A filter may depend on the current user.
        super::filter::rebuild(model);
    }
}

fn synced(model: &mut Model) {
    if let Some(seen) = model.data.seen_since_restart.take() {
        let gone: Vec<u64> =
            model.data.incidents.keys().filter(|number| !seen.contains(number)).copied().collect();
        for number in gone {
            remove(model, number);
        }
    }
    if !model.data.synced {
        model.data.synced = true;
        // During the transfer, the cursor stayed on the first incident that arrived.
        model.list.move_to(0);
    }
    set_connected(model);
}

fn set_connected(model: &mut Model) {
    if matches!(model.connection, ConnectionState::Offline { .. }) {
        model.show_message("connected again");
        model.actions.not_before = None;
    }
    model.connection = ConnectionState::Live;
}

fn put(model: &mut Model, incident: Incident) {
    let number = incident.number;
    if let Some(seen) = &mut model.data.seen_since_restart {
        seen.insert(number);
    }
    let data = &mut model.data;
    let before = data.incidents.insert(number, incident.clone());
    if let Some(before) = &before {
        data.count(before, -1);
    }
    data.count(&incident, 1);
    let was_resolved = before.as_ref().is_some_and(|it| it.status == Status::Resolved);
    if incident.status == Status::Resolved && !was_resolved {
        data.resolved.push_back(number);
    } else if incident.status != Status::Resolved && was_resolved {
        data.resolved.retain(|it| *it != number);
    }
    let me = data.me().map(str::to_owned);
    model.list.update(&model.data.incidents, before.as_ref(), &incident, me.as_deref());
    enforce_limits(model);
}

/// Enforces the limits: drops the oldest resolved incidents, then the oldest of all.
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
    model.data.resolved.retain(|it| *it != number);
    if let Some(before) = model.data.incidents.remove(&number) {
        model.data.count(&before, -1);
        model.list.remove(&model.data.incidents, &before);
    }
    if model.detail.as_ref().is_some_and(|detail| detail.number == number) {
        model.detail = None;
        model.show_message(format!("#{number} is in the archive now"));
    }
}

fn log(model: &mut Model, line: LogLine) {
    model.timelines.add(&line);
    let log = &mut model.data.log;
    match log.iter().rposition(|it| it.id == line.id) {
        Some(place) => log[place] = line,
        None => {
            log.push_back(line);
            if log.len() > LOG_MAX {
                log.pop_front();
            }
        }
    }
}
