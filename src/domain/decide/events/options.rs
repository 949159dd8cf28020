//! Follows the directions of an event.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::group;
use super::rules::{self, PagingDecision, RuleStep, RulesResult};
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::events::alert_update;
use crate::decide::paging::escalation;
use crate::event::Event;
use crate::event::options::{AlertUpdate, EventOptions, RequestResult, Responders};
use crate::fact::Fact;
use crate::id::{AlertPosition, IncidentNumber, IntegrationId, ServiceId};
use crate::incident::{EscalateReason, LogEntry, LogEntryKind};
use crate::notification::purpose::Purpose;
use crate::service::Service;

/// The alert that an event applied to, or why there is none.
pub(super) type Applied = Result<AlertPosition, Arc<str>>;

/// The newest incident of the service that the event's alert shall join.
pub(super) fn incident_to_join(draft: &Draft, service: ServiceId, event: &Event) -> Option<IncidentNumber> {
    event.options.as_ref().filter(|it| it.joins_open)?;
    let mut open = draft.state.incidents.values().rev().filter(|it| it.service == service && it.is_open());
    open.find(|it| it.hold.is_none() && it.alerts.len() < group::ALERTS_MAX).map(|it| it.number)
}

/// Evaluates the rules of the services that the event names, or else those of its `own`. The first of them that pages gets
/// the incident, and the others help. No service silences or delays the page of another, or of another responder.
pub(super) fn evaluate(
    draft: &mut Draft,
    own: &Arc<Service>,
    integration: IntegrationId,
    event: &Event,
    trace: Option<&mut Vec<RuleStep>>,
) -> RulesResult {
    let named = responders(draft, event);
    let ids = event.options.iter().flat_map(|event_options| &event_options.services);
    let services: Vec<_> =
        ids.filter_map(|id| draft.state.services.get(id)).filter(|it| !it.disabled).cloned().collect();
    let mut lead = rules::evaluate(draft, services.first().unwrap_or(own), integration, event, trace);
    lead.responders = named.clone();
    if services.is_empty() {
        return lead;
    }
    let pages = |result: &RulesResult| {
        result.dropped_by.is_none() && result.paging != PagingDecision::Suppress && !result.service.disabled
    };
    let mut policies = Vec::from_iter(pages(&lead).then_some(lead.service.escalation_policy));
    for service in &services[1..] {
        let result = rules::evaluate(draft, service, integration, event, None);
        if pages(&result) {
            policies.push(result.service.escalation_policy);
            if !pages(&lead) {
                lead = result;
            }
        }
    }
    if policies.len() > 1 || named != Responders::default() {
        let mut seen = BTreeSet::new();
        policies.extend(named.policies);
        policies.retain(|id| seen.insert(*id));
        lead.responders = Responders { policies, users: named.users };
        // A pause of no length also replaces that of the service.
        (lead.paging, lead.dropped_by) = (PagingDecision::Pause(Duration::ZERO), None);
    }
    lead
}

/// Those whom the event names and who still exist.
fn responders(draft: &Draft, event: &Event) -> Responders {
    let mut named = event.options.as_ref().map(|it| it.responders.clone()).unwrap_or_default();
    named.policies.retain(|id| draft.state.policies.contains_key(id));
    named.users.retain(|id| draft.state.users.contains_key(id));
    named
}

/// Pages for a new incident. The first policy is the incident's own; all others are asked to help.
pub(super) fn page(draft: &mut Draft, alert: AlertPosition, by: Agent, named: Responders, event: &Event) {
    let number = alert.number;
    let Some((_, others)) = named.policies.split_first() else {
        draft.emit(Fact::IncidentAssigned { number, by, users: named.users, at: draft.now });
        return draft.page_later(number, Purpose::Triggered);
    };
    escalation::enter_level(draft, number, 1, 0, EscalateReason::Opened, by);
    let mut users = named.users;
    for policy in others.iter().filter_map(|id| draft.state.policies.get(id)) {
        users.extend(escalation::first_level_users(&draft.state, policy, draft.now));
    }
    users.retain(|user| {
        draft.incident(number).is_some_and(|it| it.assignments.iter().all(|it| it.user != *user))
    });
    if users.is_empty() {
        return;
    }
    let request = AlertUpdate::RequestResponders(Responders { policies: Vec::new(), users });
    if let Err(rejection) = alert_update::update_alert(draft, by, alert, &request, event.address) {
        note(draft, number, by, &format!("Additional responders were not paged: {rejection}").into());
    }
}

/// Adds the notes, and keeps the result.
pub(super) fn finish(
    draft: &mut Draft,
    integration: IntegrationId,
    event_options: &EventOptions,
    alert: Applied,
) {
    if let Ok(alert) = alert {
        for text in &event_options.notes {
            note(draft, alert.number, Agent::Integration(integration), text);
        }
    }
    if let Some((id, action)) = event_options.request.clone() {
        let result = RequestResult { id, action, integration, at: draft.now, alert };
        draft.emit(Fact::RequestDecided(Arc::new(result)));
    }
}

/// Senders repeat their notes with each repeat of an alert.
fn note(draft: &mut Draft, number: IncidentNumber, by: Agent, text: &Arc<str>) {
    let is_same =
        |it: &LogEntry| matches!(&it.what, LogEntryKind::Annotated { content, .. } if content == text);
    let is_new = draft.incident(number).is_some_and(|it| !it.timeline.iter().any(is_same));
    if is_new && draft.incident(number).is_some_and(|incident| incident.accepts_notes()) {
        draft.flush_repeats(number);
        draft.emit(Fact::NoteAdded { number, by, content: text.clone(), at: draft.now });
    }
}
