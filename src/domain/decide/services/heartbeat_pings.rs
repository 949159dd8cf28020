//! Heartbeat pings and deadlines. A missed or failed heartbeat opens an incident, and the next successful ping
//! resolves it. If the incident is resolved some other way, the heartbeat gets a new deadline.
//!
//! A deadline is extended only if `pd` rejected the ping, or if a recorded outage overlaps the time when the ping
//! was expected. After an outage, the heartbeat counts as having pinged when the outage ended.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::events;
use crate::decide::events::rules::PagingDecision;
use crate::decide::paging::hold;
use crate::event::expression::Fields;
use crate::event::{DedupKey, ellipsis};
use crate::fact::Fact;
use crate::id::{HeartbeatId, IncidentNumber};
use crate::incident::opening::Cause;
use crate::incident::{EscalateReason, Incident, ResolveReason, Status};
use crate::service::heartbeat::{CHECK_DELAY_MAX, Health, Heartbeat, LastPing, Ping, PingKind, check_time};
use crate::span::Span;
use crate::state::State;
use crate::system::activity::{Disruption, DisruptionKind};

/// If a timer is overdue by more than this, `pd` is assumed to have been down.
const OUTAGE_AFTER: Duration = Duration::from_secs(60);
/// If a check is overdue by more than this, the cause may be a store outage that no server has reported yet.
const LATE_AFTER: Duration = Duration::from_secs(5);
const TITLE_CHARS_MAX: usize = 300;

pub(crate) fn ping(draft: &mut Draft, ping: &Ping) {
    let found =
        draft.state.heartbeat_keys.get(&ping.key).and_then(|id| draft.state.heartbeats.get(id)).cloned();
    let Some(heartbeat) = found else {
        let address = ping.address;
        let at = draft.now;
        let reason = format!("heartbeat not found for key {}…", &ping.key.as_str()[..4]);
        return draft.emit(Fact::InputQuarantined { address, command: false, reason: reason.into(), at });
    };
    // Ignore a ping that is older than the latest recorded one, which happens when a client's spool delays it. The
    // exception is when the clock has been set back since the recorded ping.
    let is_later =
        |last_at| last_at > ping.at && !crate::decide::system::clock::is_from_wrong_clock(last_at, draft.now);
    // A replayed ping may also be the recorded one, if it took effect during a database outage.
    let is_recorded = |last: &LastPing| {
        (last.at, last.kind) == (ping.at, ping.kind) && draft.state.is_replayed(ping.address)
    };
    if heartbeat.beat.last.as_ref().is_some_and(|last| is_later(last.at) || is_recorded(last)) {
        return;
    }
    // After a delayed ping, the next deadline may already have passed. Move that deadline to now, so that the late
    // timer is not mistaken for a sign of an outage.
    let due_at = (!heartbeat.paused).then(|| due_at(&heartbeat, ping).max(draft.now));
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

/// Returns the deadline after a ping. A start ping changes the deadline only if the heartbeat has a maximum
/// runtime, and no run is already being timed. Otherwise, a job in a crash loop would postpone it forever.
fn due_at(heartbeat: &Heartbeat, ping: &Ping) -> Timestamp {
    let start_keeps_deadline = |due_at| match heartbeat.max_runtime {
        Some(runtime) => {
            heartbeat.beat.started_at.is_some_and(|started_at| due_at <= started_at.plus(runtime))
        }
        None => true,
    };
    match heartbeat.beat.due_at {
        Some(due_at) if ping.kind == PingKind::Start && start_keeps_deadline(due_at) => due_at,
        _ => heartbeat.due_after_ping(ping.kind, ping.at),
    }
}

/// Postpones the deadline after a rejected ping. A ping that could not be stored still proves that the job was
/// alive.
pub(crate) fn rejected_ping(draft: &mut Draft, id: HeartbeatId, at: Timestamp) {
    let Some(heartbeat) = draft.state.heartbeats.get(&id) else { return };
    let has_later_ping = heartbeat.beat.last.as_ref().is_some_and(|last| last.at >= at);
    let due_at = heartbeat.due_after(at.min(draft.now));
    if !has_later_ping && heartbeat.beat.due_at.is_some_and(|current| current < due_at) {
        draft.emit(Fact::HeartbeatPostponed { id, due_at: due_at.max(draft.now) });
    }
}

pub(crate) fn process_due(draft: &mut Draft) {
    let now = draft.now;
    let Some(check_at) = draft.state.next_heartbeat_check().filter(|at| *at <= now) else { return };
    let timers = draft.state.heartbeat_timers.iter();
    let mut due: Vec<_> = timers.take_while(|(at, _)| *at <= now).take(draft.budget.facts).copied().collect();
    let Some(&(oldest, _)) = due.first() else { return };
    let overdue = now.since(oldest);
    let is_late = now.since(check_at) > LATE_AFTER;
    // A check that was delayed on purpose is expected to be overdue.
    let is_delayed = draft.state.has_format_7() && !is_late && overdue <= CHECK_DELAY_MAX + LATE_AFTER;
    if overdue > OUTAGE_AFTER && !is_delayed {
        record_stall(draft, Span { start: oldest, end: now });
    } else if draft.state.has_format_7() && is_late && draft.state.up_since <= oldest {
        // Recording a possible outage delays the check; see `check_time`.
        draft.emit(Fact::OutageNoticed { until: now });
        return;
    } else if draft.state.has_format_7() {
        // The oldest check cannot be delayed any longer, but checks that became due later can still wait.
        due.retain(|(due_at, _)| check_time(*due_at, draft.state.up_since) <= now);
    }
    draft.budget.for_each(draft, due.into_iter(), |draft, (due_at, id)| process_missing(draft, id, due_at));
}

/// Delays heartbeat checks after a store outage, so that the servers can first report the outage and the pings that
/// they rejected.
pub(crate) fn store_recovered(draft: &mut Draft) {
    if !draft.state.heartbeat_timers.is_empty() {
        draft.emit(Fact::OutageNoticed { until: draft.now });
    }
}

fn record_stall(draft: &mut Draft, span: Span) {
    draft.emit(Fact::OutageNoticed { until: span.end });
    // Record each stall only once. If more heartbeats are due than fit into one decision, several decisions see the
    // same stall.
    let is_recorded = draft.state.ledger.disruptions.back().is_some_and(|latest| {
        // The recorded stall may be in the future if the clock has since been set back.
        let distance = span.end.since(latest.span.end).max(latest.span.end.since(span.end));
        latest.kind == DisruptionKind::Stalled && distance < OUTAGE_AFTER
    });
    if draft.state.has_format_7() && !is_recorded {
        let disruption = Disruption { span, node: "".into(), kind: DisruptionKind::Stalled };
        draft.emit(Fact::LapseDetected(Box::new(disruption)));
    }
}

/// Returns the fact that extends an overdue heartbeat's deadline, if its ping may have been lost.
fn extension(state: &State, heartbeat: &Heartbeat, due_at: Timestamp, now: Timestamp) -> Option<Fact> {
    let id = heartbeat.id;
    // Servers running the previous release do not record store outages, so every restart has to count as one.
    if !state.has_format_7() || mutants::is(Mutant::RestartExtendsHeartbeats) {
        let due_at = heartbeat.due_after(state.up_since);
        return (due_at > now).then_some(Fact::HeartbeatPostponed { id, due_at });
    }
    // Ignore an outage that ends in the future, which can only result from a clock jump.
    let is_real = |disruption: &&Disruption| {
        !crate::decide::system::clock::is_from_wrong_clock(disruption.span.end, now)
    };
    let outages =
        state.ledger.disruptions.iter().filter(|disruption| disruption.kind.is_outage()).filter(is_real);
    let due_at = outages.filter_map(|outage| heartbeat.deadline_after_outage(due_at, outage.span)).max()?;
    (due_at > now).then_some(Fact::HeartbeatExtended { id, due_at })
}

fn process_missing(draft: &mut Draft, id: HeartbeatId, due_at: Timestamp) {
    let Some(heartbeat) = draft.state.heartbeats.get(&id).cloned() else { return };
    if let Some(fact) = extension(&draft.state, &heartbeat, due_at, draft.now) {
        return draft.emit(fact);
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
            format!("the job started at {at} and has not reported completion")
        }
        Some(_) | None => {
            format!(
                "the last ping was at {last}; expected a ping {expected}, with a grace period of {grace} s"
            )
        }
    };
    open_incident(draft, &heartbeat, &format!("heartbeat {} is missing", heartbeat.name), details.into());
    // A disabled service opens no incident.
    rearm(draft, id);
}

/// Gives the heartbeats of a resolved incident a new deadline, so that a job that is still dead pages again. After a
/// merge, that waits until the target is resolved.
pub(crate) fn rearm_if_resolved(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.incident(number) else { return };
    let Status::Resolved { reason, .. } = incident.status else { return };
    // Older formats do not record the heartbeats in the target.
    if matches!(reason, ResolveReason::Merged { .. }) && draft.state.has_format_8() {
        return;
    }
    for id in incident.heartbeats().collect::<Vec<_>>() {
        rearm(draft, id);
    }
}

/// Starts a new period for a missed heartbeat that has neither a deadline nor an open incident.
fn rearm(draft: &mut Draft, id: HeartbeatId) {
    let Some(heartbeat) = draft.state.heartbeats.get(&id) else { return };
    let is_missed = heartbeat.beat.health == Health::Missed && heartbeat.beat.due_at.is_none();
    if is_missed && draft.state.heartbeat_incident(heartbeat).is_none() {
        let due_at = heartbeat.due_after(draft.now);
        draft.emit(Fact::HeartbeatPostponed { id, due_at });
    }
}

fn open_incident(draft: &mut Draft, heartbeat: &Heartbeat, title: &str, details: Arc<str>) {
    let key = DedupKey::for_heartbeat(heartbeat.id);
    let Some(service) = draft.state.services.get(&heartbeat.service).cloned() else { return };
    if service.disabled || draft.state.heartbeat_incident(heartbeat).is_some() {
        return;
    }
    let number = draft.next_incident_number();
    let at = draft.now;
    let by = Agent::Service(service.id);
    let title = events::one_line(&ellipsis(title, TITLE_CHARS_MAX));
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
    let opened = events::new_incident(draft, &service, service.urgency(None, at), cause);
    draft.emit(Fact::IncidentOpened(Box::new(opened)));
    hold::enter_or_hold(draft, number, hold, EscalateReason::Opened, by);
}

fn resolve_incident(draft: &mut Draft, heartbeat: &Heartbeat) {
    if let Some(number) = draft.state.heartbeat_incident(heartbeat) {
        draft.flush_repeats(number);
        events::resolve(draft, number, Agent::Service(heartbeat.service), ResolveReason::HeartbeatReturned);
    }
}

/// Whether a heartbeat opened this incident and has since pinged, or been paused or deleted.
pub(crate) fn has_recovered(state: &State, incident: &Incident) -> bool {
    let id = incident.incident_key.as_ref().and_then(DedupKey::heartbeat);
    id.is_some_and(|id| state.heartbeats.get(&id).is_none_or(|heartbeat| !is_failing(heartbeat)))
}

pub(super) fn is_failing(heartbeat: &Heartbeat) -> bool {
    matches!(heartbeat.beat.health, Health::Missed | Health::Failed)
}
