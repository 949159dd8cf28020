//! Commands that create and change incidents.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::notes::{NOTE_MAX, NOTES_MAX};
use crate::access::actor::Agent;
use crate::command::{CommandOutput, IncidentChange, NewIncident, Rejection, StatusChange};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::decide::events;
use crate::decide::incidents::{acknowledgement, urgency};
use crate::decide::paging::{escalation, manual_page};
use crate::event::ellipsis;
use crate::fact::Fact;
use crate::id::{IncidentNumber, PolicyId, UserId};
use crate::incident::opening::{Cause, IncidentOpened};
use crate::incident::{EscalateReason, Incident, ResolveReason, UnacknowledgeReason};
use crate::notification::purpose::Purpose;
use crate::on_call::policy::EscalationPolicy;
use crate::service::Service;
use crate::user::User;

const TITLE_MAX: usize = 1024;
const DETAILS_CHARS_MAX: usize = 1024;
const ASSIGNEES_MAX: usize = 100;
const KEY_MAX: usize = 255;
/// Maximum number of incidents per command. The limit keeps the resulting facts within one journal entry.
pub(super) const CHANGES_MAX: usize = 500;
/// Maximum number of incidents that deleting a service can resolve. The limit keeps the resulting facts within one
/// journal entry.
const RESOLVED_MAX: u64 = 1_000;

pub(crate) fn create(draft: &mut Draft, by: Agent, new: &NewIncident) -> Result<CommandOutput, Rejection> {
    let number = open(draft, by, new)?;
    page_first(draft, by, number, new);
    Ok(CommandOutput::Incident(number))
}

pub(crate) fn send_page(draft: &mut Draft, by: Agent, new: &NewIncident) -> Result<CommandOutput, Rejection> {
    let number = open(draft, by, new)?;
    draft.emit(Fact::ManualPageOpened { number, at: draft.now });
    page_first(draft, by, number, new);
    Ok(CommandOutput::Incident(number))
}

fn open(draft: &mut Draft, by: Agent, new: &NewIncident) -> Result<IncidentNumber, Rejection> {
    let service = check::find::<Service>(draft, new.service)?;
    let mut errors = Errors::default();
    errors.required_text("title", &new.title, TITLE_MAX);
    errors.unless(!service.disabled, || {
        format!("service `{}` is disabled: enable it before opening an incident", service.name)
    });
    errors.unless(new.assignees.is_empty() || new.policy.is_none(), || {
        "specify either assignments or an escalation policy, not both".to_owned()
    });
    if let Some(key) = &new.incident_key {
        errors.required_text("incident_key", key.as_str(), KEY_MAX);
        if let Some(open) = draft.state.open_keys.get(&(new.service, key.clone())) {
            errors.add(format!(
                "Open incident with matching dedup key already exists on this service: incident #{open}"
            ));
        }
    }
    check_assignees(draft, &new.assignees, &mut errors);
    if let Some(bridge) = &new.conference_bridge {
        bridge.check(&mut errors);
    }
    errors.into_invalid()?;
    let policy = check::find::<EscalationPolicy>(draft, new.policy.unwrap_or(service.escalation_policy))?.id;
    let number = draft.next_incident_number();
    let at = draft.now;
    let urgency = new.urgency.unwrap_or_else(|| service.urgency(None, at));
    let cause = Cause::Request {
        by,
        title: events::one_line(&new.title),
        details: new.details.as_deref().map(|text| ellipsis(text, DETAILS_CHARS_MAX)),
        incident_key: new.incident_key.clone(),
        priority: new.priority,
    };
    let opened = IncidentOpened { policy, ..events::new_incident(draft, &service, urgency, cause) };
    draft.emit(Fact::IncidentOpened(Box::new(opened)));
    if new.conference_bridge.is_some() {
        draft.emit(Fact::ConferenceBridgeChanged { number, by, bridge: new.conference_bridge.clone(), at });
    }
    Ok(number)
}

fn page_first(draft: &mut Draft, by: Agent, number: IncidentNumber, new: &NewIncident) {
    if new.assignees.is_empty() {
        escalation::enter_level(draft, number, 1, 0, EscalateReason::Opened, Agent::Service(new.service));
    } else {
        assign(draft, by, number, &new.assignees);
    }
}

fn check_assignees(draft: &Draft, users: &[UserId], errors: &mut Errors) {
    errors.unless(users.len() <= ASSIGNEES_MAX, || {
        format!("too many assignees: {} (maximum {ASSIGNEES_MAX})", users.len())
    });
    for user in users {
        errors.exists::<User>(draft, "assignments", *user);
    }
}

pub(crate) fn assign(draft: &mut Draft, by: Agent, number: IncidentNumber, users: &[UserId]) {
    let mut seen = BTreeSet::new();
    let users: Vec<_> = users.iter().copied().filter(|user| seen.insert(*user)).collect();
    draft.emit(Fact::IncidentAssigned { number, by, users, at: draft.now });
    manual_page::start(draft, number);
    draft.page_later(number, Purpose::Reassigned);
}

/// Applies the changes atomically, relying on the caller to roll back after a rejection.
pub(crate) fn update(
    draft: &mut Draft,
    by: Agent,
    changes: &[IncidentChange],
) -> Result<CommandOutput, Rejection> {
    if changes.len() > CHANGES_MAX {
        let count = changes.len();
        return Err(check::invalid(format!(
            "too many incidents in one request: {count} (maximum {CHANGES_MAX})"
        )));
    }
    for change in changes {
        let incident = check::incident(draft, change.number)?;
        if !incident.is_open() {
            // Resolving an incident that is already resolved is not an error.
            if change.if_open || only_resolves(change) {
                continue;
            }
            return Err(Rejection::AlreadyResolved { number: change.number });
        }
        if let Some(field) = overwritten_field(&incident, change) {
            return Err(check::invalid(format!(
                "someone else has just changed the {field} of #{}",
                change.number
            )));
        }
        validate(draft, &incident, change)?;
        change_fields(draft, by, &incident, change);
        if let Some(lead) = change.lead {
            super::lead::set(draft, by, change.number, lead)?;
        }
        reassign(draft, by, &incident, change);
        change_status(draft, by, change);
    }
    Ok(CommandOutput::Changed)
}

pub(crate) fn only_resolves(change: &IncidentChange) -> bool {
    let IncidentChange { number, status, resolution, if_open, .. } = change.clone();
    status == Some(StatusChange::Resolved)
        && *change == IncidentChange { status, resolution, if_open, ..IncidentChange::of(number) }
}

/// Names a field whose value the change would replace, although its author has not seen that value.
fn overwritten_field(incident: &Incident, change: &IncidentChange) -> Option<&'static str> {
    fn overwrites<T: PartialEq>(current: &T, expected: &T, new: Option<&T>) -> bool {
        current != expected && new.is_some_and(|new| new != current)
    }
    let expected = change.expected.as_ref()?;
    let fields = [
        ("title", overwrites(&incident.title, &expected.title, change.title.as_ref())),
        ("priority", overwrites(&incident.priority, &expected.priority, change.priority.as_ref())),
        ("lead", overwrites(&incident.lead, &expected.lead, change.lead.as_ref())),
        (
            "bridge",
            overwrites(
                &incident.conference_bridge,
                &expected.conference_bridge,
                change.conference_bridge.as_ref(),
            ),
        ),
    ];
    fields.into_iter().find(|(_, is_overwritten)| *is_overwritten).map(|(name, _)| name)
}

fn validate(draft: &Draft, incident: &Incident, change: &IncidentChange) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    if let Some(title) = &change.title {
        errors.required_text("title", title, TITLE_MAX);
    }
    if let Some(Some(bridge)) = &change.conference_bridge {
        bridge.check(&mut errors);
    }
    if let Some(assignees) = &change.assignees {
        errors.unless(!assignees.is_empty(), || {
            "assignments cannot be empty: an open incident needs at least one assignee".to_owned()
        });
        errors.unless(change.policy.is_none() && change.escalation_level.is_none(), || {
            "assignments cannot be combined with an escalation policy or an escalation level".to_owned()
        });
        check_assignees(draft, assignees, &mut errors);
    }
    if let Some(resolution) = &change.resolution {
        errors.unless(change.status == Some(StatusChange::Resolved), || {
            "a resolution note can only be added when the status is `resolved`".to_owned()
        });
        errors.text("resolution", resolution, NOTE_MAX);
        errors.unless(incident.accepts_notes(), || {
            format!("incident #{} already has {NOTES_MAX} notes: resolve it without a note", incident.number)
        });
    }
    errors.into_invalid()?;
    let policy = check::find::<EscalationPolicy>(draft, change.policy.unwrap_or(incident.policy))?;
    if let Some(level) = change.escalation_level
        && !(1..=policy.rules.len()).contains(&usize::from(level))
    {
        let name = &policy.name;
        let levels = policy.rules.len();
        let is_at_last =
            policy.id == incident.policy && usize::from(draft.state.escalation_level(incident)) == levels;
        if is_at_last && usize::from(level) == levels + 1 {
            return Err(check::invalid(format!(
                "incident #{} is already at the last level of escalation policy `{name}`; escalate to level 1 \
                 to start over",
                incident.number
            )));
        }
        return Err(check::invalid(format!(
            "invalid escalation_level {level}: escalation policy `{name}` has levels 1 to {levels}"
        )));
    }
    Ok(())
}

fn change_fields(draft: &mut Draft, by: Agent, incident: &Incident, change: &IncidentChange) {
    let number = incident.number;
    let at = draft.now;
    if let Some(title) = change.title.as_ref().map(events::one_line).filter(|title| *title != incident.title)
    {
        draft.emit(Fact::TitleChanged { number, by, title, at });
    }
    if let Some(bridge) =
        change.conference_bridge.clone().filter(|bridge| *bridge != incident.conference_bridge)
    {
        draft.emit(Fact::ConferenceBridgeChanged { number, by, bridge, at });
    }
    if let Some(new) = change.urgency {
        urgency::change(draft, number, by, new);
    }
    if let Some(priority) = change.priority.filter(|priority| *priority != incident.priority) {
        draft.emit(Fact::PriorityChanged { number, by, priority, at });
    }
}

/// Reassigns an incident. This ends the acknowledgment, so that the new assignees are paged.
fn reassign(draft: &mut Draft, by: Agent, incident: &Incident, change: &IncidentChange) {
    let number = incident.number;
    let at = draft.now;
    let policy: Option<PolicyId> = change.policy.filter(|policy| *policy != incident.policy);
    if let Some(policy) = policy {
        draft.emit(Fact::PolicyChanged { number, by, policy, at });
    }
    let level = change.escalation_level.or(policy.map(|_| 1));
    if level.is_some() || change.assignees.is_some() {
        acknowledgement::end_acknowledgement(draft, number, by, UnacknowledgeReason::Requested);
    }
    if let Some(level) = level {
        escalation::enter_level(draft, number, level, 0, EscalateReason::Requested, by);
    }
    if let Some(assignees) = &change.assignees {
        assign(draft, by, number, assignees);
    }
}

fn change_status(draft: &mut Draft, by: Agent, change: &IncidentChange) {
    let number = change.number;
    match change.status {
        None => {}
        Some(StatusChange::Triggered) => {
            acknowledgement::unacknowledge(draft, number, by, UnacknowledgeReason::Requested);
        }
        Some(StatusChange::Acknowledged) => {
            acknowledgement::acknowledge(draft, number, by);
            // A repeated acknowledgment changes nothing else, but the user may have been asked to help in between.
            acknowledgement::accept_pending_request(draft, number, by);
        }
        Some(StatusChange::Resolved) => {
            if let Some(content) = change.resolution.clone().filter(|text| !text.trim().is_empty()) {
                draft.emit(Fact::NoteAdded { number, by, content, at: draft.written_at });
            }
            events::resolve(draft, number, by, ResolveReason::Requested);
        }
    }
}

pub(crate) fn resolve_alerts(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    alerts: &[u32],
) -> Result<CommandOutput, Rejection> {
    let incident = check::incident(draft, number)?;
    for index in alerts {
        let Some(alert) = incident.alerts.get(*index as usize) else {
            return Err(check::not_found("alert", format!("{index} of incident #{number}")));
        };
        // It is not an error if an alert is listed twice or is already resolved.
        let open = |incident: &Arc<Incident>| {
            incident.alerts.get(*index as usize).is_some_and(|alert| alert.is_open())
        };
        if let Some(place) = alert.moved {
            return Err(check::invalid(format!(
                "alert {index} of incident #{number} was merged into incident #{}",
                place.number
            )));
        }
        if alert.is_open() && draft.open_incident(number).is_some_and(open) {
            events::resolve_alert(draft, number, *index, by, None);
        }
    }
    Ok(CommandOutput::Changed)
}

/// Resolves all open incidents of a service.
pub(crate) fn resolve_all(draft: &mut Draft, by: Agent, service: &Service) -> Result<(), Rejection> {
    let count = draft.state.open_counts.get(&service.id).copied().unwrap_or_default();
    let count = count.triggered + count.acknowledged + count.held;
    let mut errors = Errors::default();
    errors.unless(count <= RESOLVED_MAX, || {
        let name = &service.name;
        format!(
            "service `{name}` has {count} open incidents: resolve some first, so that at most {RESOLVED_MAX} remain"
        )
    });
    errors.into_in_use()?;
    if count == 0 {
        return Ok(());
    }
    let open = draft
        .state
        .incidents
        .values()
        .filter(|incident| incident.service == service.id && incident.is_open());
    for number in open.map(|incident| incident.number).collect::<Vec<_>>() {
        events::resolve(draft, number, by, ResolveReason::Requested);
    }
    Ok(())
}
