//! Heartbeats: a missed or failed one opens an incident, and the next successful ping resolves it.
//!
//! While `pd` itself is down, pings may be lost. So after a start, and after a time in which no timers were processed,
//! each heartbeat gets its full period and grace again.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::draft::Draft;
use super::rules::PagingDecision;
use super::{event, hold};
use crate::event::{DedupKey, ellipsis};
use crate::expression::Fields;
use crate::heartbeat::{Health, Heartbeat, LastPing, Ping, PingKind};
use crate::id::HeartbeatId;
use crate::incident::{Agent, EscalateReason, ResolveReason};
use crate::incidents::fact::{Cause, Fact};

/// A timer that is processed this late means that `pd` was down.
const OUTAGE_AFTER: Duration = Duration::from_secs(60);
const TITLE_CHARS_MAX: usize = 300;

pub(super) fn ping(draft: &mut Draft, ping: &Ping) {
    let known =
        draft.state.heartbeat_keys.get(&ping.key).and_then(|id| draft.state.heartbeats.get(id)).cloned();
    let Some(heartbeat) = known else {
        let (address, at) = (ping.address, draft.now);
        let reason = format!("no heartbeat has the key {}…", &ping.key.as_str()[..4]);
        return draft.emit(Fact::InputQuarantined { address, command: false, reason: reason.into(), at });
    };
    // A ping that waited in a client's spool means nothing after a later one.
    if heartbeat.beat.last.as_ref().is_some_and(|last| last.at > ping.at) {
        return;
    }
    // After a delayed ping the next one may be overdue already: it is due now, which is no sign of an outage.
    let due_at = due_at(&heartbeat, ping).map(|due| due.max(draft.now)).filter(|_| !heartbeat.paused);
    let last = LastPing { at: ping.at, kind: ping.kind, address: ping.address, detail: ping.detail.clone() };
    draft.emit(Fact::HeartbeatPinged { id: heartbeat.id, ping: Box::new(last), due_at });
    if ping.kind.is_failure() {
        let status = match ping.kind {
            PingKind::Exit(status) => format!(" with exit status {status}"),
            PingKind::Success | PingKind::Start | PingKind::Fail => String::new(),
        };
        let details = ping.detail.clone().unwrap_or_else(|| "the job reported a failure".into());
        open_incident(draft, &heartbeat, &format!("heartbeat {} failed{status}", heartbeat.name), details);
    } else if ping.kind != PingKind::Start && due_at.is_none_or(|due| due > draft.now) {
        resolve_incident(draft, &heartbeat);
    }
}

/// A start only sets the deadline for the end, if there is a maximum runtime.
fn due_at(heartbeat: &Heartbeat, ping: &Ping) -> Option<Timestamp> {
    match ping.kind {
        PingKind::Start => match heartbeat.max_runtime {
            Some(runtime) => Some(ping.at.plus(runtime)),
            None => heartbeat.beat.due_at.or(Some(heartbeat.due_after(ping.at))),
        },
        PingKind::Success | PingKind::Fail | PingKind::Exit(_) => Some(heartbeat.due_after(ping.at)),
    }
}

/// Processes up to `room` due heartbeats; returns their number.
pub(super) fn process_due(draft: &mut Draft, room: usize) -> usize {
    let timers = draft.state.heartbeat_timers.iter();
    let due: Vec<_> = timers.take_while(|(at, _)| *at <= draft.now).take(room).copied().collect();
    let late = due.first().is_some_and(|(at, _)| draft.now.since(*at) > OUTAGE_AFTER);
    if late {
        draft.emit(Fact::OutageNoticed { until: draft.now });
    }
    for (_, id) in &due {
        process_missing(draft, *id);
    }
    due.len()
}

fn process_missing(draft: &mut Draft, id: HeartbeatId) {
    let Some(heartbeat) = draft.state.heartbeats.get(&id).cloned() else { return };
    let heard = heartbeat.due_after(draft.state.up_since);
    if heard > draft.now {
        return draft.emit(Fact::HeartbeatPostponed { id, due_at: heard });
    }
    draft.emit(Fact::HeartbeatMissed { id, at: draft.now });
    let last = heartbeat.beat.last.as_ref().map_or(heartbeat.created_at, |last| last.at);
    let grace = heartbeat.grace.as_secs();
    let expected = match &heartbeat.cron {
        Some(cron) => format!("at `{}` in {}", cron.expression, cron.time_zone),
        None => format!("every {} s", heartbeat.period.as_secs()),
    };
    let details = match heartbeat.beat.started_at {
        Some(at) if heartbeat.max_runtime.is_some() => {
            format!("it started at {at} and has not reported its end")
        }
        Some(_) | None => {
            format!("the last ping was at {last}; one is expected {expected}, at most {grace} s late")
        }
    };
    open_incident(draft, &heartbeat, &format!("heartbeat {} is missing", heartbeat.name), details.into());
}

/// Incident key of a heartbeat, so that at most one incident is open.
pub(super) fn incident_key(id: HeartbeatId) -> DedupKey {
    DedupKey::new(format!("pd/heartbeat/{id}"))
}

fn open_incident(draft: &mut Draft, heartbeat: &Heartbeat, title: &str, details: Arc<str>) {
    let key = incident_key(heartbeat.id);
    let Some(service) = draft.state.services.get(&heartbeat.service).cloned() else { return };
    if service.disabled || draft.state.open_keys.contains_key(&(service.id, key.clone())) {
        return;
    }
    let (number, at, by) = (draft.next_incident_number(), draft.now, Agent::Service(service.id));
    let title = event::one_line(&ellipsis(title, TITLE_CHARS_MAX));
    let fields = || {
        let mut fields = Fields::default();
        fields.set("summary", &title);
        fields.set("source", &heartbeat.name);
        fields.set("service", &service.name);
        fields.set("dedup_key", key.as_str());
        fields
    };
    let hold = hold::hold_for_new(&draft.state, &service, PagingDecision::Page, at, at, fields);
    let cause = Cause::Request { by, title, details: Some(details), incident_key: Some(key), priority: None };
    let opened = event::new_incident(draft, &service, service.urgency(None, at), cause);
    draft.emit(Fact::IncidentOpened(Box::new(opened)));
    hold::enter_or_hold(draft, number, hold, EscalateReason::Opened, by);
}

fn resolve_incident(draft: &mut Draft, heartbeat: &Heartbeat) {
    let open = draft.state.open_keys.get(&(heartbeat.service, incident_key(heartbeat.id))).copied();
    if let Some(number) = open {
        draft.flush_repeats(number);
        event::resolve(draft, number, Agent::Service(heartbeat.service), ResolveReason::HeartbeatReturned);
    }
}

pub(super) fn is_failing(heartbeat: &Heartbeat) -> bool {
    matches!(heartbeat.beat.health, Health::Missed | Health::Failed)
}
