//! Events: a trigger opens an incident or is counted; an acknowledge or resolve applies to an open alert or is
//! remembered.

pub(crate) mod alert_update;
pub(crate) mod change_event;
pub(crate) mod dry_run;
pub(crate) mod group;
pub(crate) mod options;
pub(crate) mod reopen;
pub(crate) mod replay;
pub(crate) mod rule_commands;
pub(crate) mod rules;
pub(crate) mod source_order;
pub(crate) mod title;

use std::sync::Arc;

use self::options::Applied;
use self::rules::{PagingDecision, RuleStep, RulesResult};
use self::source_order::CloseKind;
use super::draft::Draft;
use super::incidents::{acknowledgement, urgency};
use super::paging::{escalation, hold};
use super::system::lifecycle;
use crate::access::actor::Agent;
use crate::decide::input::{FailedTrigger, Poison};
use crate::event::options::Responders;
use crate::event::source_order::Position;
use crate::event::unapplied::Reason;
use crate::event::{DedupKey, Event, EventAction, EventExcerpt, ellipsis};
use crate::fact::{self, Fact, RememberedClose};
use crate::id::{AlertPosition, IncidentNumber, IntegrationId};
use crate::incident::opening::{Cause, IncidentOpened};
use crate::incident::{Alert, EscalateReason, Hold, HoldReason, Incident, ReleaseReason, ResolveReason};
use crate::service::Service;
use crate::user::Urgency;

/// `trace` receives the result of every rule.
pub(super) fn decide(draft: &mut Draft, event: &Event, trace: Option<&mut Vec<RuleStep>>) {
    let Some((service, integration)) = draft.state.routing_keys.get(&event.routing_key).copied() else {
        let known = &event.routing_key.as_str()[..4];
        return quarantine(draft, event, format!("integration not found for routing key {known}…"));
    };
    let Some(service) = draft.state.services.get(&service).cloned() else { return };
    if let Some(ignored) = event.options.as_ref().and_then(|it| it.ignored.as_ref()) {
        return draft.leave_unapplied(integration, event, Reason::Ignored(Arc::clone(&ignored.why)));
    }
    if is_retry(draft, event) {
        return draft.leave_unapplied(integration, event, Reason::Retry);
    }
    let applied = route(draft, &service, integration, event, trace);
    if let Some(given) = &event.options {
        options::finish(draft, integration, given, applied);
    }
}

/// Evaluates the rules, finds the event's alert, and applies the event.
fn route(
    draft: &mut Draft,
    service: &Arc<Service>,
    integration: IntegrationId,
    event: &Event,
    trace: Option<&mut Vec<RuleStep>>,
) -> Applied {
    const NOT_OPEN: &str = "Alert does not exist, or is not open";
    let given = event.options.as_deref();
    let update = given.and_then(|it| it.update.as_ref());
    let position = source_order::record_position(draft, integration, event);
    if position == Position::Outdated {
        if let Some(alert) = draft.state.open_alert(integration, &event.dedup_key) {
            replay::page_if_fired_again(draft, integration, alert, event);
        }
        draft.leave_unapplied(integration, event, Reason::Outdated);
        return Err("The alert source has already reported a newer state".into());
    }
    let mut judged = options::evaluate(draft, service, integration, event, trace);
    if let Some(rule) = judged.dropped_by.take().filter(|_| update.is_none()) {
        draft.leave_unapplied(integration, event, Reason::Dropped(rule.clone()));
        rules::count_dropped(draft, rule, event);
        return Err("Dropped by an event rule".into());
    }
    judged.priority = judged.priority.or(given.and_then(|it| it.priority));
    let alert = match given.and_then(|it| it.alert) {
        Some(named) => {
            let is_open =
                |at: &AlertPosition| draft.state.alert(*at).is_some_and(|(_, alert)| alert.is_open());
            draft.state.shared_alert(integration, named).filter(is_open)
        }
        None => draft.state.open_alert(integration, &judged.dedup_key).or_else(|| {
            // The rule may not have rewritten the trigger's key; then the alert has the sender's key.
            (event.action != EventAction::Trigger)
                .then(|| draft.state.open_alert(integration, &event.dedup_key))?
        }),
    };
    if alert.is_none() && given.is_some_and(|it| it.alert.is_some() || it.update.is_some()) {
        draft.leave_unapplied(integration, event, Reason::NoOpenAlert);
        return Err(NOT_OPEN.into());
    }
    if let Some((update, alert)) = update.zip(alert) {
        let done = self::alert_update::update_alert(
            draft,
            Agent::Integration(integration),
            alert,
            update,
            event.address,
        );
        return done.map(|_| alert).map_err(|rejection| rejection.to_string().into());
    }
    // A disabled service opens nothing, but events still apply to what is open there.
    if judged.service.disabled && alert.is_none() {
        draft.leave_unapplied(integration, event, Reason::ServiceDisabled);
        return Err("The service is disabled".into());
    }
    apply(draft, integration, (event, position), alert, &mut judged);
    alert.or_else(|| draft.state.open_alert(integration, &judged.dedup_key)).ok_or_else(|| NOT_OPEN.into())
}

fn apply(
    draft: &mut Draft,
    integration: IntegrationId,
    (event, position): (&Event, Position),
    alert: Option<AlertPosition>,
    judged: &mut RulesResult,
) {
    let service = judged.service.clone();
    match (event.action, alert) {
        (EventAction::Trigger, Some(at @ AlertPosition { number, index })) => {
            source_order::record_overlap(draft, at, event);
            draft.count_repeat(number, index, event.accepted_at, event.address);
            let is_worse = apply_severity(draft, number, index, integration, judged);
            let says_state = event.options.as_ref().is_some_and(|it| it.updates_title);
            if position != Position::Overtaken && (is_worse || says_state) {
                title::update_from_event(draft, at, event, judged);
            }
            release_if_uncovered(draft, number, event, judged);
            release_suppressed(draft, number, judged);
        }
        (EventAction::Trigger, None) => {
            // What the sender says of the order counts more than the clocks of two doors.
            let closed = source_order::find_later_close(draft, integration, &judged.dedup_key, event)
                .filter(|_| position == Position::Unknown);
            if source_order::is_replay_of_closed_alert(draft, integration, &judged.dedup_key, event, closed) {
                return draft.leave_unapplied(integration, event, Reason::Outdated);
            }
            trigger(draft, &service, integration, event, closed, judged);
        }
        (EventAction::Acknowledge, Some(at @ AlertPosition { number, .. })) => {
            draft.flush_repeats(number);
            if source_order::is_stale_acknowledge(draft, at, event) {
                return draft.leave_unapplied(integration, event, Reason::Outdated);
            }
            note_assumptions(draft, number, integration, event);
            acknowledgement::acknowledge(draft, number, Agent::Integration(integration));
        }
        (EventAction::Resolve, Some(at @ AlertPosition { number, index })) => {
            draft.flush_repeats(number);
            if position == Position::Unknown && source_order::is_stale_resolve(draft, at, event) {
                replay::page_if_fired_again(draft, integration, at, event);
                return draft.leave_unapplied(integration, event, Reason::Outdated);
            }
            note_assumptions(draft, number, integration, event);
            // An earlier trigger may still be unread in another door: the resolve applies to it, too.
            let close = fact::Close { accepted_at: event.accepted_at, address: event.address };
            resolve_alert(draft, number, index, Agent::Integration(integration), Some(close));
        }
        (action @ (EventAction::Acknowledge | EventAction::Resolve), None) => {
            draft.leave_unapplied(integration, event, Reason::NoOpenAlert);
            draft.emit(Fact::CloseRemembered(RememberedClose {
                integration,
                dedup_key: event.dedup_key.clone(),
                resolves: action == EventAction::Resolve,
                accepted_at: event.accepted_at,
                address: event.address,
            }));
        }
    }
}

/// Adds a note about what was assumed to make sense of the event.
fn note_assumptions(draft: &mut Draft, number: IncidentNumber, integration: IntegrationId, event: &Event) {
    let Some(assumed) = &event.assumptions else { return };
    if draft.incident(number).is_some_and(|incident| incident.accepts_notes()) {
        let content = format!("The event was adjusted: {assumed}").into();
        let (by, at) = (Agent::Integration(integration), draft.now);
        draft.emit(Fact::NoteAdded { number, by, content, at });
    }
}

/// Whether this is a retry of an event that was accepted: the response was lost, and the alert may have been resolved
/// since. Remembers a new event.
fn is_retry(draft: &mut Draft, event: &Event) -> bool {
    let Some(sent_as) = event.sent_as else { return false };
    let taken = draft.state.seen_events.contains(&sent_as);
    if !taken {
        draft.emit(Fact::EventTaken { sent_as, at: draft.now });
    }
    taken
}

/// The event was accepted, so a trigger still pages. Those of one routing key share an incident, since its integration
/// was probably deleted on purpose.
fn quarantine(draft: &mut Draft, event: &Event, reason: String) {
    let (address, at) = (event.address, draft.now);
    if event.action != EventAction::Trigger {
        return draft.emit(Fact::InputQuarantined { address, command: false, reason: reason.into(), at });
    }
    let dedup_key = Some(DedupKey::new(reason.as_str()));
    let trigger =
        event.digest.as_ref().map(|excerpt| FailedTrigger { summary: excerpt.summary.clone(), dedup_key });
    lifecycle::quarantine(
        draft,
        &Poison { routing_key: Some(event.routing_key), trigger, ..Poison::new(address, reason) },
    );
}

/// Raises the urgency if a repeat is more severe than the alert was, and returns whether it is.
fn apply_severity(
    draft: &mut Draft,
    number: IncidentNumber,
    alert: u32,
    from: IntegrationId,
    judged: &RulesResult,
) -> bool {
    let Some(severity) = judged.severity else { return false };
    if !urgency::is_more_severe(draft, number, alert, severity, judged.paging == PagingDecision::Suppress) {
        return false;
    }
    draft.flush_repeats(number);
    let before = draft.incident(number).and_then(|incident| urgency::max_severity(incident));
    rules::record_severity(draft, number, judged);
    urgency::record_severity(draft, number, alert, severity);
    urgency::raise(draft, number, before, severity, Agent::Integration(from));
    true
}

/// Releases an incident in maintenance if no window covers this repeat: a window for warnings must not hold a critical alert.
fn release_if_uncovered(draft: &mut Draft, number: IncidentNumber, event: &Event, judged: &mut RulesResult) {
    let Some(incident) = draft.open_incident(number) else { return };
    let Some(Hold { reason: HoldReason::Maintenance(_), until }) = incident.hold else { return };
    let Some(service) = draft.state.services.get(&incident.service) else { return };
    // A hold that is over is ended by its timer.
    let is_over = until.is_some_and(|until| until <= draft.now);
    if is_over || judged.paging == PagingDecision::Suppress || !draft.state.has_format_8() {
        return;
    }
    let covering = hold::maintenance_hold(&draft.state, service, draft.now, || judged.fields(event).clone());
    if covering.as_ref().is_none_or(|covering| covering.until < until) {
        draft.flush_repeats(number);
        hold::shorten(draft, number, covering, ReleaseReason::NotCovered);
    }
}

/// Releases a suppressed incident at the first repeat that no rule suppresses.
fn release_suppressed(draft: &mut Draft, number: IncidentNumber, judged: &RulesResult) {
    let suppressed = |incident: &&Arc<Incident>| {
        incident.hold.as_ref().is_some_and(|hold| hold.reason == HoldReason::Suppressed)
    };
    if judged.paging == PagingDecision::Suppress {
        return;
    }
    if let Some(incident) = draft.open_incident(number).filter(suppressed).cloned() {
        draft.flush_repeats(number);
        hold::release(draft, &incident, ReleaseReason::NotSuppressed);
    }
}

fn trigger(
    draft: &mut Draft,
    service: &Arc<Service>,
    integration: IntegrationId,
    event: &Event,
    closed: Option<CloseKind>,
    judged: &mut RulesResult,
) {
    let Some(digest) = &event.digest else {
        return quarantine(draft, event, "the trigger event has no payload".to_owned());
    };
    let keys = match &service.grouping {
        Some(grouping) if judged.paging != PagingDecision::Suppress => {
            group::keys(grouping, judged.fields(event))
        }
        Some(_) | None => Vec::new(),
    };
    if closed.is_none()
        && let Some(number) = group::find_incident(draft, service, &keys, event.accepted_at).or_else(|| {
            options::incident_to_join(draft, service.id, event)
                .or_else(|| reopen::find_snoozed(draft, service, integration, &judged.dedup_key))
                .filter(|_| judged.paging != PagingDecision::Suppress)
        })
        && !needs_own_incident(draft, number, service, event, judged)
    {
        return join_incident(draft, number, service, integration, event, digest, judged);
    }
    if closed.is_none()
        && judged.paging != PagingDecision::Suppress
        && let Some((number, alert)) = reopen::reopen(draft, service, integration, &judged.dedup_key, event)
    {
        let urgency_of = |draft: &Draft| draft.incident(number).map(|incident| incident.urgency);
        let urgency_before = urgency_of(draft);
        update_reopened(draft, number, alert, integration, judged);
        note_assumptions(draft, number, integration, event);
        let hold = own_hold(draft, service, event, judged);
        // Whoever snoozed a warning has not agreed to sleep through a critical alert.
        if urgency_of(draft) != urgency_before || !reopen::resume_snooze(draft, number, hold.as_ref()) {
            hold::enter_or_hold(draft, number, hold, EscalateReason::Reopened, Agent::Service(service.id));
        }
        return;
    }
    let number = draft.next_incident_number();
    let urgency = service.urgency(judged.severity, draft.now);
    let cause = Cause::Event {
        integration,
        dedup_key: judged.dedup_key.clone(),
        digest: EventExcerpt { summary: one_line(&digest.summary), ..digest.clone() },
        accepted_at: event.accepted_at,
        address: event.address,
    };
    let mut opened = new_incident(draft, service, urgency, cause);
    let named = std::mem::take(&mut judged.responders);
    opened.policy = named.policies.first().copied().unwrap_or(opened.policy);
    if judged.paging == PagingDecision::Suppress {
        opened.auto_resolve_at.get_or_insert(draft.now.plus(hold::SUPPRESSED_FOR));
    }
    draft.emit(Fact::IncidentOpened(Box::new(opened)));
    rules::record_results(draft, number, 0, judged, true);
    note_assumptions(draft, number, integration, event);
    // An incident that is closed as it opens must not take over another's group keys.
    if !keys.is_empty() && closed.is_none() {
        draft.emit(Fact::IncidentGrouped { number, keys, at: event.accepted_at });
    }
    let agent = Agent::Integration(integration);
    match closed {
        Some(CloseKind::Resolve) => {
            let at = draft.now;
            draft.emit(Fact::AlertResolved { number, alert: 0, by: agent, at, event: None });
            resolve(draft, number, agent, ResolveReason::ResolvedEarlier);
        }
        // Nobody is assigned yet; if the acknowledgement times out, the first level is entered.
        Some(CloseKind::Acknowledge) => acknowledgement::acknowledge(draft, number, agent),
        None if named != Responders::default() && own_hold(draft, service, event, judged).is_none() => {
            options::page(draft, AlertPosition { number, index: 0 }, agent, named, event);
        }
        None => {
            let hold = own_hold(draft, service, event, judged);
            hold::enter_or_hold(draft, number, hold, EscalateReason::Opened, Agent::Service(service.id));
        }
    }
}

/// The next incident, on this service and by its rules.
pub(super) fn new_incident(
    draft: &Draft,
    service: &Service,
    urgency: Urgency,
    cause: Cause,
) -> IncidentOpened {
    let at = draft.now;
    IncidentOpened {
        number: draft.next_incident_number(),
        service: service.id,
        policy: service.escalation_policy,
        urgency,
        at,
        auto_resolve_at: service.auto_resolve_timeout.map(|after| at.plus(after)),
        urgency_change: service.next_urgency_change(urgency, at),
        cause,
    }
}

/// Records the rules' results on a reopened incident, and raises its urgency if the trigger is more severe.
fn update_reopened(
    draft: &mut Draft,
    number: IncidentNumber,
    alert: u32,
    from: IntegrationId,
    judged: &mut RulesResult,
) {
    let Some(incident) = draft.incident(number).cloned() else { return };
    let (before, known) =
        (urgency::max_severity(&incident), incident.alerts.get(alert as usize).map(Alert::severity));
    rules::record_results(draft, number, alert, judged, false);
    if let Some(severity) = judged.severity {
        urgency::record_severity(draft, number, alert, known.map_or(severity, |known| known.min(severity)));
        urgency::raise(draft, number, before, severity, Agent::Integration(from));
    }
}

/// Whether an alert opens its own incident rather than join this one: by itself it would be held, but joining would
/// raise the urgency of an incident that pages.
fn needs_own_incident(
    draft: &Draft,
    number: IncidentNumber,
    service: &Service,
    event: &Event,
    judged: &mut RulesResult,
) -> bool {
    let (Some(incident), Some(severity)) = (draft.open_incident(number), judged.severity) else {
        return false;
    };
    incident.hold.is_none()
        && escalation::is_triggered(incident)
        && urgency::raises_urgency(draft, incident, urgency::max_severity(incident), severity)
        && own_hold(draft, service, event, judged).is_some()
}

/// Adds an alert to an open incident. Pages again only if the alert is more severe than all before it and raises the
/// urgency. A hold lasts no longer than the alert's own would.
fn join_incident(
    draft: &mut Draft,
    number: IncidentNumber,
    service: &Arc<Service>,
    integration: IntegrationId,
    event: &Event,
    digest: &EventExcerpt,
    judged: &mut RulesResult,
) {
    draft.flush_repeats(number);
    let index = draft.incident(number).map_or(0, |incident| incident.alerts.len());
    let before = draft.incident(number).and_then(|incident| urgency::max_severity(incident));
    let digest = EventExcerpt { summary: one_line(&digest.summary), ..digest.clone() };
    let key = judged.dedup_key.clone();
    let alert = Box::new(Alert::new(integration, key, digest, event.accepted_at, event.address));
    draft.emit(Fact::AlertAdded { number, alert, at: draft.now });
    rules::record_results(draft, number, u32::try_from(index).unwrap_or(u32::MAX), judged, false);
    if let Some(severity) = judged.severity {
        urgency::raise(draft, number, before, severity, Agent::Integration(integration));
    }
    note_assumptions(draft, number, integration, event);
    if draft.open_incident(number).is_some_and(|incident| incident.hold.is_some()) {
        let alone = own_hold(draft, service, event, judged);
        hold::shorten(draft, number, alone, ReleaseReason::Joined);
    }
}

/// The hold that an event's own incident would get.
fn own_hold(draft: &Draft, service: &Service, event: &Event, judged: &mut RulesResult) -> Option<Hold> {
    let (wish, now) = (judged.paging, draft.now);
    hold::hold_for_new(&draft.state, service, wish, event.accepted_at, now, || judged.fields(event).clone())
}

/// Resolves one open alert, and its incident if it was the last one.
pub(super) fn resolve_alert(
    draft: &mut Draft,
    number: IncidentNumber,
    alert: u32,
    by: Agent,
    event: Option<fact::Close>,
) {
    draft.emit(Fact::AlertResolved { number, alert, by, at: draft.now, event });
    let open = |incident: &Arc<Incident>| incident.alerts.iter().any(|alert| alert.is_open());
    if draft.open_incident(number).is_some_and(|incident| !open(incident)) {
        resolve(draft, number, by, ResolveReason::AlertsResolved);
    }
}

pub(super) fn resolve(draft: &mut Draft, number: IncidentNumber, by: Agent, reason: ResolveReason) {
    if draft.open_incident(number).is_some() {
        draft.emit(Fact::IncidentResolved { number, by, reason, at: draft.now });
    }
}

/// Joins the lines of a title.
pub(super) fn one_line(text: &Arc<str>) -> Arc<str> {
    if !text.contains(['\n', '\r']) {
        return text.clone();
    }
    let line = text.split(['\n', '\r']).map(str::trim).filter(|part| !part.is_empty()).collect::<Vec<_>>();
    ellipsis(&line.join(" "), text.len())
}
