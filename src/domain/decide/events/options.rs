//! Applies event options, through which an alert source requests behavior that Events API v2 does not offer.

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

/// The alert that an event was applied to, or the reason why it was not applied.
pub(super) type Applied = Result<AlertPosition, Arc<str>>;

/// If the event asks to join an existing incident, returns the service's newest incident that its alert can join.
pub(super) fn incident_to_join(draft: &Draft, service: ServiceId, event: &Event) -> Option<IncidentNumber> {
    event.options.as_ref().filter(|options| options.joins_open)?;
    // Anyone can open an incident and assign it to themselves. It must not absorb a protected team's alerts.
    let may_join_manual = !draft.state.is_protected_service(service);
    let mut open = draft
        .state
        .incidents
        .values()
        .rev()
        .filter(|incident| incident.service == service && incident.is_open())
        .filter(|incident| may_join_manual || !incident.alerts.is_empty());
    open.find(|incident| incident.hold.is_none() && incident.alerts.len() < group::ALERTS_MAX)
        .map(|incident| incident.number)
}

/// Evaluates the rules of each service that the event names. If the event names no services, evaluates the rules of
/// `own`.
///
/// The incident is opened on the first service whose rules allow a page, and the other such services are added as
/// responders. One service's rules cannot silence or delay a page for another service or responder.
pub(super) fn evaluate(
    draft: &mut Draft,
    own: &Arc<Service>,
    integration: IntegrationId,
    event: &Event,
    trace: Option<&mut Vec<RuleStep>>,
) -> RulesResult {
    let named = responders(draft, event);
    let ids = event.options.iter().flat_map(|event_options| &event_options.services);
    let services: Vec<_> = ids
        .filter_map(|id| draft.state.services.get(id))
        .filter(|named_service| !draft.state.is_disabled_for(named_service, event))
        .cloned()
        .collect();
    let mut lead = rules::evaluate(draft, services.first().unwrap_or(own), integration, event, trace);
    lead.responders = named.clone();
    if services.is_empty() {
        return lead;
    }
    let pages = |draft: &Draft, result: &RulesResult| {
        result.dropped_by.is_none()
            && result.paging != PagingDecision::Suppress
            && !draft.state.is_disabled_for(&result.service, event)
    };
    let mut policies = Vec::from_iter(pages(draft, &lead).then_some(lead.service.escalation_policy));
    for service in &services[1..] {
        let result = rules::evaluate(draft, service, integration, event, None);
        if pages(draft, &result) {
            policies.push(result.service.escalation_policy);
            if !pages(draft, &lead) {
                lead = result;
            }
        }
    }
    if policies.len() > 1 || named != Responders::default() {
        let mut seen = BTreeSet::new();
        policies.extend(named.policies);
        policies.retain(|id| seen.insert(*id));
        lead.responders = Responders { policies, users: named.users };
        // A zero-length pause also overrides the service's own pause.
        lead.paging = PagingDecision::Pause(Duration::ZERO);
        lead.dropped_by = None;
    }
    lead
}

/// Returns the responders that the event names, skipping any that no longer exist.
fn responders(draft: &Draft, event: &Event) -> Responders {
    let mut named = event.options.as_ref().map(|options| options.responders.clone()).unwrap_or_default();
    named.policies.retain(|id| draft.state.policies.contains_key(id));
    named.users.retain(|id| draft.state.users.contains_key(id));
    named
}

/// Sends the first pages for a new incident. The first policy in `named` becomes the incident's policy, and all
/// other targets are added as responders.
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
        draft
            .incident(number)
            .is_some_and(|incident| incident.assignments.iter().all(|assignment| assignment.user != *user))
    });
    if users.is_empty() {
        return;
    }
    let request = AlertUpdate::RequestResponders(Responders { policies: Vec::new(), users });
    if let Err(rejection) = alert_update::update_alert(draft, by, alert, &request, event.address) {
        note(draft, number, by, &format!("Additional responders were not paged: {rejection}").into());
    }
}

/// Adds the event's notes, and records the result of the source's request.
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

/// Adds a note unless the incident already has it, because sources resend their notes with every repeat of an
/// alert.
fn note(draft: &mut Draft, number: IncidentNumber, by: Agent, text: &Arc<str>) {
    let is_same =
        |entry: &LogEntry| matches!(&entry.what, LogEntryKind::Annotated { content, .. } if content == text);
    let is_new = draft.incident(number).is_some_and(|incident| !incident.timeline.iter().any(is_same));
    if is_new && draft.incident(number).is_some_and(|incident| incident.accepts_notes()) {
        draft.flush_repeats(number);
        draft.emit(Fact::NoteAdded { number, by, content: text.clone(), at: draft.now });
    }
}
