//! Decides events. A trigger opens an incident or is counted as a repeat. An acknowledge or resolve event applies
//! to the open alert, or is remembered if no alert is open.

pub(crate) mod alert_update;
pub(crate) mod change_event;
pub(crate) mod dry_run;
pub(crate) mod group;
mod holds;
mod late_resolve;
pub(crate) mod options;
pub(crate) mod reopen;
pub(crate) mod replay;
mod resolve_event;
pub(crate) mod rule_commands;
pub(crate) mod rules;
pub(crate) mod source_order;
pub(crate) mod title;

use std::sync::Arc;

use self::holds::own_hold;
use self::options::Applied;
use self::rules::{PagingDecision, RuleStep, RulesResult};
use self::source_order::CloseKind;
use super::draft::Draft;
use super::incidents::{acknowledgement, urgency};
use super::paging::{escalation, hold};
use super::services::heartbeat_pings;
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
use crate::incident::{Alert, EscalateReason, Incident, ReleaseReason, ResolveReason};
use crate::query::incidents::auto_resolve::SUPPRESSED_FOR;
use crate::service::Service;
use crate::user::Urgency;

/// Decides one event. If `trace` is given, it receives the result of every rule.
pub(super) fn decide(draft: &mut Draft, event: &Event, trace: Option<&mut Vec<RuleStep>>) {
    let Some((service, integration)) = draft.state.routing_keys.get(&event.routing_key).copied() else {
        let key_prefix = &event.routing_key.as_str()[..4];
        return quarantine(draft, event, format!("integration not found for routing key {key_prefix}…"));
    };
    let Some(service) = draft.state.services.get(&service).cloned() else { return };
    if let Some(ignored) = event.options.as_ref().and_then(|options| options.ignored.as_ref()) {
        return draft.leave_unapplied(integration, event, Reason::Ignored(Arc::clone(&ignored.why)));
    }
    if is_retry(draft, event) {
        return draft.leave_unapplied(integration, event, Reason::Retry);
    }
    let applied = route(draft, &service, integration, event, trace);
    if let Some(options) = &event.options {
        options::finish(draft, integration, options, applied);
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
    let options = event.options.as_deref();
    let update = options.and_then(|options| options.update.as_ref());
    let position = source_order::record_position(draft, integration, event);
    if position == Position::Outdated {
        if let Some(alert) = replay::skip_if_handled(draft, integration, &event.dedup_key, event) {
            return Ok(alert);
        }
        if let Some(alert) = draft.state.open_alert(integration, &event.dedup_key) {
            replay::page_if_fired_again(draft, alert, event);
        }
        draft.leave_unapplied(integration, event, Reason::Outdated);
        return Err("The alert source has already reported a newer state".into());
    }
    let mut evaluated = options::evaluate(draft, service, integration, event, trace);
    if let Some(rule) = evaluated.dropped_by.take().filter(|_| update.is_none()) {
        draft.leave_unapplied(integration, event, Reason::Dropped(rule.clone()));
        rules::count_dropped(draft, rule, event);
        return Err("Dropped by an event rule".into());
    }
    if update.is_none()
        && let Some(alert) = replay::skip_if_handled(draft, integration, &evaluated.dedup_key, event)
    {
        replay::correct_outdated_rules(draft, alert, event, &mut evaluated);
        return Ok(alert);
    }
    evaluated.priority = evaluated.priority.or(options.and_then(|options| options.priority));
    let alert = match options.and_then(|options| options.alert) {
        Some(alert_ref) => {
            let is_open =
                |at: &AlertPosition| draft.state.alert(*at).is_some_and(|(_, alert)| alert.is_open());
            draft.state.shared_alert(integration, alert_ref).filter(is_open)
        }
        None => draft.state.open_alert(integration, &evaluated.dedup_key).or_else(|| {
            // A rule may have rewritten this event's dedup key but not the trigger's. The alert then still has the
            // key that the source sent.
            (event.action != EventAction::Trigger)
                .then(|| draft.state.open_alert(integration, &event.dedup_key))?
        }),
    };
    if alert.is_none() && options.is_some_and(|options| options.alert.is_some() || options.update.is_some()) {
        draft.leave_unapplied(integration, event, Reason::NoOpenAlert);
        return Err(NOT_OPEN.into());
    }
    if let Some((update, alert)) = update.zip(alert) {
        let result = self::alert_update::update_alert(
            draft,
            Agent::Integration(integration),
            alert,
            update,
            event.address,
        );
        return result.map(|_| alert).map_err(|rejection| rejection.to_string().into());
    }
    // A disabled service opens no new incidents, but events still apply to its open alerts.
    if alert.is_none() && draft.state.is_disabled_for(&evaluated.service, event) {
        draft.leave_unapplied(integration, event, Reason::ServiceDisabled);
        return Err("The service is disabled".into());
    }
    apply(draft, integration, (event, position), alert, &mut evaluated);
    alert.or_else(|| draft.state.open_alert(integration, &evaluated.dedup_key)).ok_or_else(|| NOT_OPEN.into())
}

fn apply(
    draft: &mut Draft,
    integration: IntegrationId,
    (event, position): (&Event, Position),
    alert: Option<AlertPosition>,
    evaluated: &mut RulesResult,
) {
    let service = evaluated.service.clone();
    if event.action == EventAction::Trigger {
        late_resolve::record_trigger(draft, integration, &evaluated.dedup_key, event);
    }
    match (event.action, alert) {
        (EventAction::Trigger, Some(at @ AlertPosition { number, index })) => {
            source_order::record_overlap(draft, at, event);
            draft.count_repeat(number, index, event.accepted_at, event.address);
            let is_worse = apply_severity(draft, number, index, integration, evaluated);
            let updates_title = event.options.as_ref().is_some_and(|options| options.updates_title);
            if position != Position::Overtaken && (is_worse || updates_title) {
                title::update_from_event(draft, at, event, evaluated);
            }
            holds::recheck_for_repeat(draft, number, event, evaluated);
        }
        (EventAction::Trigger, None) => {
            // If the source reports the order of its events, trust that order instead of comparing the clocks of
            // two intakes.
            let closed = source_order::find_later_close(draft, integration, &evaluated.dedup_key, event)
                .filter(|_| position == Position::Unknown);
            if source_order::is_replay_of_closed_alert(
                draft,
                integration,
                &evaluated.dedup_key,
                event,
                closed,
            ) {
                return draft.leave_unapplied(integration, event, Reason::Outdated);
            }
            trigger(draft, &service, integration, event, closed, evaluated);
        }
        (EventAction::Acknowledge, Some(at @ AlertPosition { number, .. })) => {
            draft.flush_repeats(number);
            if source_order::is_stale_acknowledge(draft, at, event)
                || replay::was_opened_later(draft, at, event)
            {
                return draft.leave_unapplied(integration, event, Reason::Outdated);
            }
            note_assumptions(draft, number, integration, event);
            acknowledgement::acknowledge(draft, number, Agent::Integration(integration));
        }
        (EventAction::Resolve, Some(at)) => resolve_event::apply(draft, integration, (event, position), at),
        // A trigger that has not been read yet may be newer than a delayed resolve, so that is not remembered.
        (EventAction::Resolve, None) if late_resolve::created_at(draft, event).is_some() => {
            draft.leave_unapplied(integration, event, Reason::NoOpenAlert);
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

/// Adds a note that lists the assumptions made when interpreting the event.
fn note_assumptions(draft: &mut Draft, number: IncidentNumber, integration: IntegrationId, event: &Event) {
    let Some(assumed) = &event.assumptions else { return };
    if draft.incident(number).is_some_and(|incident| incident.accepts_notes()) {
        let content = format!("The event was adjusted: {assumed}").into();
        let by = Agent::Integration(integration);
        let at = draft.now;
        draft.emit(Fact::NoteAdded { number, by, content, at });
    }
}

/// Whether the event is a retry of one that was already accepted. If it is not, records it as seen.
///
/// A source retries when the response is lost. By then, the alert may already have been resolved.
fn is_retry(draft: &mut Draft, event: &Event) -> bool {
    let Some(sent_as) = event.sent_as else { return false };
    let is_seen = draft.state.seen_events.contains(&sent_as);
    if !is_seen {
        draft.emit(Fact::EventTaken { sent_as, at: draft.now });
    }
    is_seen
}

/// Quarantines an event that cannot be applied. Because the event was already accepted, a quarantined trigger still
/// pages someone. All such triggers with the same routing key share one incident, since their integration was
/// probably deleted on purpose.
fn quarantine(draft: &mut Draft, event: &Event, reason: String) {
    let address = event.address;
    let at = draft.now;
    let dedup_key = Some(DedupKey::new(reason.as_str()));
    let trigger =
        event.digest.as_ref().map(|excerpt| FailedTrigger { summary: excerpt.summary.clone(), dedup_key });
    let poison =
        Poison { routing_key: Some(event.routing_key), trigger, ..Poison::new(address, reason.clone()) };
    let (_, incident_key) = lifecycle::title_and_key(&poison);
    if event.action != EventAction::Trigger || replay::was_quarantine_resolved(draft, &incident_key, event) {
        return draft.emit(Fact::InputQuarantined { address, command: false, reason: reason.into(), at });
    }
    lifecycle::quarantine(draft, &poison);
}

/// Raises the incident's urgency if a repeated trigger is more severe than the alert was. Returns whether it is
/// more severe.
fn apply_severity(
    draft: &mut Draft,
    number: IncidentNumber,
    alert: u32,
    from: IntegrationId,
    evaluated: &RulesResult,
) -> bool {
    let Some(severity) = evaluated.severity else { return false };
    if !urgency::is_more_severe(draft, number, alert, severity, evaluated.paging == PagingDecision::Suppress)
    {
        return false;
    }
    draft.flush_repeats(number);
    let before = draft.incident(number).and_then(|incident| urgency::max_severity(incident));
    let previous =
        draft.state.alert(AlertPosition { number, index: alert }).map(|(_, alert)| alert.severity());
    rules::record_severity(draft, number, evaluated);
    urgency::record_severity(draft, number, alert, severity);
    let service = &evaluated.service;
    let by = Agent::Integration(from);
    if service.urgency(Some(severity), draft.now) == Urgency::High {
        if evaluated.paging != PagingDecision::Suppress && urgency::return_to_team(draft, number, service, by)
        {
            return true;
        }
        urgency::raise_for_moved_alert(draft, number, service, previous, by);
    }
    urgency::raise(draft, number, before, severity, by);
    true
}

fn trigger(
    draft: &mut Draft,
    service: &Arc<Service>,
    integration: IntegrationId,
    event: &Event,
    closed: Option<CloseKind>,
    evaluated: &mut RulesResult,
) {
    let Some(digest) = &event.digest else {
        return quarantine(draft, event, "the trigger event has no payload".to_owned());
    };
    let keys = match &service.grouping {
        Some(grouping) if evaluated.paging != PagingDecision::Suppress => {
            group::keys(grouping, evaluated.fields(event))
        }
        Some(_) | None => Vec::new(),
    };
    if closed.is_none()
        && let Some(number) = group::find_incident(draft, service, &keys, event.accepted_at).or_else(|| {
            options::incident_to_join(draft, service.id, event)
                .or_else(|| reopen::find_snoozed(draft, service, integration, &evaluated.dedup_key))
                .filter(|_| evaluated.paging != PagingDecision::Suppress)
        })
        && draft.state.may_receive_alerts(number, service)
        && !needs_own_incident(draft, number, service, event, evaluated)
    {
        return join_incident(draft, number, service, integration, event, digest, evaluated);
    }
    if closed.is_none()
        && evaluated.paging != PagingDecision::Suppress
        && let Some((number, alert)) =
            reopen::reopen(draft, service, integration, &evaluated.dedup_key, event)
    {
        let is_raised = update_reopened(draft, number, alert, integration, evaluated);
        note_assumptions(draft, number, integration, event);
        let hold = own_hold(draft, service, event, evaluated);
        // Do not resume the snooze if the urgency rose: a user who snoozed a warning must still be paged for a
        // critical alert.
        if is_raised || !reopen::resume_snooze(draft, number, hold.as_ref()) {
            hold::enter_or_hold(draft, number, hold, EscalateReason::Reopened, Agent::Service(service.id));
        }
        return;
    }
    let number = draft.next_incident_number();
    let urgency = service.urgency(evaluated.severity, draft.now);
    let cause = Cause::Event {
        integration,
        dedup_key: evaluated.dedup_key.clone(),
        digest: EventExcerpt { summary: one_line(&digest.summary), ..digest.clone() },
        accepted_at: event.accepted_at,
        address: event.address,
    };
    let mut opened = new_incident(draft, service, urgency, cause);
    opened.at = draft.event_time(event.accepted_at);
    let responders = std::mem::take(&mut evaluated.responders);
    opened.policy = responders.policies.first().copied().unwrap_or(opened.policy);
    if evaluated.paging == PagingDecision::Suppress {
        opened.auto_resolve_at.get_or_insert(draft.now.plus(SUPPRESSED_FOR));
    }
    draft.emit(Fact::IncidentOpened(Box::new(opened)));
    rules::record_results(draft, number, 0, evaluated, true);
    note_assumptions(draft, number, integration, event);
    // An incident that is acknowledged or resolved as it opens must not take over another incident's group keys.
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
        // Nobody is assigned yet. If the acknowledgment times out, escalation starts at the first level.
        Some(CloseKind::Acknowledge) => acknowledgement::acknowledge(draft, number, agent),
        None if responders != Responders::default()
            && own_hold(draft, service, event, evaluated).is_none() =>
        {
            options::page(draft, AlertPosition { number, index: 0 }, agent, responders, event);
        }
        None => {
            let hold = own_hold(draft, service, event, evaluated);
            hold::enter_or_hold(draft, number, hold, EscalateReason::Opened, Agent::Service(service.id));
        }
    }
}

/// Builds the next incident for this service, using the service's settings.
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

/// Records the rules' results on a reopened incident, and raises its urgency if the trigger is more severe. Returns
/// whether it was raised.
fn update_reopened(
    draft: &mut Draft,
    number: IncidentNumber,
    alert: u32,
    from: IntegrationId,
    evaluated: &mut RulesResult,
) -> bool {
    let Some(incident) = draft.incident(number).cloned() else { return false };
    let before = urgency::max_severity(&incident);
    let alert_severity = incident.alerts.get(alert as usize).map(Alert::severity);
    rules::record_results(draft, number, alert, evaluated, false);
    let Some(severity) = evaluated.severity else { return false };
    urgency::record_severity(
        draft,
        number,
        alert,
        alert_severity.map_or(severity, |previous| previous.min(severity)),
    );
    urgency::raise(draft, number, before, severity, Agent::Integration(from))
}

/// Whether an alert should open its own incident instead of joining incident `number`. This is the case if the
/// alert would be held in an incident of its own, but joining would raise the urgency of an incident that is
/// paging.
fn needs_own_incident(
    draft: &Draft,
    number: IncidentNumber,
    service: &Service,
    event: &Event,
    evaluated: &mut RulesResult,
) -> bool {
    let (Some(incident), Some(severity)) = (draft.open_incident(number), evaluated.severity) else {
        return false;
    };
    incident.hold.is_none()
        && escalation::is_triggered(incident)
        && urgency::raises_urgency(draft, incident, urgency::max_severity(incident), severity)
        && own_hold(draft, service, event, evaluated).is_some()
}

/// Adds an alert to an open incident. Pages again only if the alert is more severe than all earlier alerts and
/// raises the urgency. If the incident is held, the hold is shortened to what it would be for this alert alone.
fn join_incident(
    draft: &mut Draft,
    number: IncidentNumber,
    service: &Arc<Service>,
    integration: IntegrationId,
    event: &Event,
    digest: &EventExcerpt,
    evaluated: &mut RulesResult,
) {
    draft.flush_repeats(number);
    let index = draft.incident(number).map_or(0, |incident| incident.alerts.len());
    let before = draft.incident(number).and_then(|incident| urgency::max_severity(incident));
    let digest = EventExcerpt { summary: one_line(&digest.summary), ..digest.clone() };
    let key = evaluated.dedup_key.clone();
    let alert = Box::new(Alert::new(integration, key, digest, event.accepted_at, event.address));
    draft.emit(Fact::AlertAdded { number, alert, at: draft.now });
    rules::record_results(draft, number, u32::try_from(index).unwrap_or(u32::MAX), evaluated, false);
    if let Some(severity) = evaluated.severity {
        urgency::raise(draft, number, before, severity, Agent::Integration(integration));
    }
    note_assumptions(draft, number, integration, event);
    if draft.open_incident(number).is_some_and(|incident| incident.hold.is_some()) {
        let alert_hold = own_hold(draft, service, event, evaluated);
        hold::shorten(draft, number, alert_hold, ReleaseReason::Joined);
    }
}

/// Resolves one open alert, and also its incident if no other alert is open.
pub(super) fn resolve_alert(
    draft: &mut Draft,
    number: IncidentNumber,
    alert: u32,
    by: Agent,
    event: Option<fact::Close>,
) {
    let at = event.map_or(draft.now, |close| replay::resolve_time(draft, number, close));
    draft.emit(Fact::AlertResolved { number, alert, by, at, event });
    let has_open_alert = |incident: &Arc<Incident>| incident.alerts.iter().any(|alert| alert.is_open());
    if draft.open_incident(number).is_some_and(|incident| !has_open_alert(incident)) {
        resolve(draft, number, by, ResolveReason::AlertsResolved);
    }
}

pub(super) fn resolve(draft: &mut Draft, number: IncidentNumber, by: Agent, reason: ResolveReason) {
    if draft.open_incident(number).is_some() {
        draft.emit(Fact::IncidentResolved { number, by, reason, at: draft.now });
        heartbeat_pings::rearm_if_resolved(draft, number);
    }
}

/// Joins a multi-line title into one line.
pub(super) fn one_line(text: &Arc<str>) -> Arc<str> {
    if !text.contains(['\n', '\r']) {
        return text.clone();
    }
    let line = text.split(['\n', '\r']).map(str::trim).filter(|part| !part.is_empty()).collect::<Vec<_>>();
    ellipsis(&line.join(" "), text.len())
}
