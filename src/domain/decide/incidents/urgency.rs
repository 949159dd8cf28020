//! Changes the urgency of open incidents, whether manually, because of support hours, or after a more severe event.

use std::sync::Arc;

use super::acknowledgement;
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::paging::{escalation, hold};
use crate::event::Severity;
use crate::event::rule::AmendedFields;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::{
    Alert, CancelReason, EscalateReason, HoldReason, Incident, LogEntryKind, ReleaseReason, Status,
    UnacknowledgeReason,
};
use crate::notification::purpose::Purpose;
use crate::service::Service;
use crate::user::Urgency;

/// Changes an incident's urgency. Raising the urgency of an unacknowledged incident that has already paged its
/// assignees cancels the pending notifications, and pages the assignees again using their high-urgency rules.
/// Lowering the urgency does not affect existing pages.
pub(super) fn change(draft: &mut Draft, number: IncidentNumber, by: Agent, urgency: Urgency) {
    let Some(incident) = draft.open_incident(number).filter(|incident| incident.urgency != urgency).cloned()
    else {
        return;
    };
    draft.emit(Fact::UrgencyChanged { number, by, urgency, at: draft.now });
    if urgency == Urgency::High {
        page_again(draft, &incident);
    }
}

/// Pages the assignees again, if they were paged and nobody has acknowledged.
pub(super) fn page_again(draft: &mut Draft, incident: &Incident) {
    let number = incident.number;
    let at = draft.now;
    let paged = !incident.escalation.pages.is_empty() && !incident.assignments.is_empty();
    if escalation::is_triggered(incident) && paged {
        draft.emit(Fact::PagesRecalled { number, reason: CancelReason::UrgencyRaised, at });
        draft.page_later(number, Purpose::Escalated);
    }
}

/// Applies the urgency change that is scheduled for the start or end of support hours.
pub(crate) fn apply_scheduled(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    let Some(due) = incident.urgency_change else { return };
    // Low urgency stops the escalation, which another team's support hours must not do to a protected team.
    if due.to == Urgency::High || !draft.state.has_foreign_service(&incident) {
        change(draft, number, Agent::Service(incident.service), due.to);
    }
    let service = draft.state.services.get(&incident.service);
    let next = service.and_then(|service| service.next_urgency_change(due.to, draft.now));
    draft.emit(Fact::UrgencyScheduled { number, change: next, at: draft.now });
}

/// Returns the highest severity among the incident's alerts, or `None` if it has no alerts.
pub(crate) fn max_severity(incident: &Incident) -> Option<Severity> {
    incident.alerts.iter().filter(|alert| alert.moved.is_none()).map(Alert::severity).min()
}

/// Whether a repeated trigger is more severe than the alert that it repeats. A suppressed trigger counts only if
/// the incident is also suppressed. Otherwise it would raise the alert's severity, and a later unsuppressed trigger
/// would no longer count as more severe.
pub(crate) fn is_more_severe(
    draft: &Draft,
    number: IncidentNumber,
    alert: u32,
    severity: Severity,
    suppressed: bool,
) -> bool {
    let Some(incident) = draft.open_incident(number) else { return false };
    let is_incident_suppressed =
        incident.hold.as_ref().is_some_and(|hold| hold.reason == HoldReason::Suppressed);
    let existing = incident.alerts.get(alert as usize);
    existing.is_some_and(|alert| severity < alert.severity()) && (is_incident_suppressed || !suppressed)
}

/// Records the new severity of an alert, if it is higher than before.
pub(crate) fn record_severity(draft: &mut Draft, number: IncidentNumber, alert: u32, severity: Severity) {
    let Some(incident) = draft.incident(number).cloned() else { return };
    let Some(existing) =
        incident.alerts.get(alert as usize).filter(|existing| severity < existing.severity())
    else {
        return;
    };
    let before = existing.amended.as_deref().cloned().unwrap_or_default();
    let amended = Box::new(AmendedFields { severity: Some(severity), ..before });
    draft.emit(Fact::AlertAmended { number, alert, amended, at: draft.now });
    // `AlertAmended` also reapplies any title that a rule set. If that overwrote a title that a user chose, restore
    // the user's title.
    if draft.incident(number).is_some_and(|amended_incident| amended_incident.title != incident.title) {
        let by = Agent::Service(incident.service);
        let title = incident.title.clone();
        draft.emit(Fact::TitleChanged { number, by, title, at: draft.now });
    }
}

/// Whether an event with this severity raises the incident's urgency. `before` is the highest earlier severity.
/// The service's urgency must currently depend on severity.
pub(crate) fn raises_urgency(
    draft: &Draft,
    incident: &Incident,
    before: Option<Severity>,
    severity: Severity,
) -> bool {
    let Some(service) = draft.state.services.get(&incident.service) else { return false };
    let is_urgent = |severity| service.urgency(Some(severity), draft.now) == Urgency::High;
    if !incident.is_open() || !service.urgency_rule.follows_severity() || !is_urgent(severity) {
        return false;
    }
    let has_format_8 = draft.state.has_format_8();
    match incident.urgency {
        Urgency::Low => {
            // A severe alert that was merged in without raising the urgency must not hide later ones.
            before.is_none_or(|before| severity < before)
                || (has_format_8 && has_merge_since_urgency_was_set(incident))
        }
        // Raising the urgency manually does not end a snooze, so the first urgent event still has to.
        Urgency::High => {
            has_format_8
                && before.is_some_and(|before| !is_urgent(before))
                && was_urgency_set_manually(incident)
        }
    }
}

fn was_urgency_set_manually(incident: &Incident) -> bool {
    let latest =
        incident.timeline.iter().rfind(|entry| matches!(entry.what, LogEntryKind::UrgencyChanged { .. }));
    latest.is_some_and(|entry| matches!(entry.agent, Agent::User(_) | Agent::Account))
}

fn has_merge_since_urgency_was_set(incident: &Incident) -> bool {
    let mut since_merge = incident
        .timeline
        .iter()
        .rev()
        .take_while(|entry| !matches!(entry.what, LogEntryKind::MergedFrom { .. }));
    !incident.merged.is_empty()
        && !since_merge.any(|entry| matches!(entry.what, LogEntryKind::UrgencyChanged { .. }))
}

/// Raises the urgency if an event is more severe than all earlier ones, and returns whether it did.
///
/// The assignees are then paged again. If the incident is acknowledged, the users who acknowledged it get a single
/// reminder instead. Any snooze is ended. A held incident stays held, and pages with the new urgency once it is
/// released.
pub(crate) fn raise(
    draft: &mut Draft,
    number: IncidentNumber,
    before: Option<Severity>,
    severity: Severity,
    by: Agent,
) -> bool {
    let raised = |incident: &&Arc<Incident>| raises_urgency(draft, incident, before, severity);
    let Some(incident) = draft.open_incident(number).filter(raised).cloned() else { return false };
    set_high(draft, &incident, by);
    notify_of_higher_severity(draft, &incident, by);
    true
}

/// Returns a protected team's incident to its first level if outsiders have handled it, and returns whether it did.
/// Call this when one of the `service`'s alerts gets worse and is urgent. An incident on another team's policy stays there.
pub(crate) fn return_to_team(
    draft: &mut Draft,
    number: IncidentNumber,
    service: &Service,
    by: Agent,
) -> bool {
    let Some(incident) = draft.open_incident(number).cloned() else { return false };
    let state = &draft.state;
    if state.may_receive_alerts(number, service)
        || !state.is_trusted_by(incident.policy, &state.service_teams(service.id))
    {
        return false;
    }
    let at = draft.now;
    if incident.urgency == Urgency::Low {
        set_high(draft, &incident, by);
    }
    if incident.hold.is_some() {
        draft.emit(Fact::IncidentReleased { number, reason: ReleaseReason::Joined, at });
    } else if !acknowledgement::end_acknowledgement(draft, number, by, UnacknowledgeReason::UrgencyRaised) {
        draft.emit(Fact::PagesRecalled { number, reason: CancelReason::UrgencyRaised, at });
    }
    escalation::enter_level(draft, number, 1, 0, EscalateReason::Requested, by);
    true
}

/// Pages for an alert that got worse and is urgent on its own `service`, if its incident no longer follows that service:
/// the alert was merged into another service's incident, or a protected team's incident was reassigned to another team.
pub(crate) fn raise_for_moved_alert(
    draft: &mut Draft,
    number: IncidentNumber,
    service: &Service,
    previous: Option<Severity>,
    by: Agent,
) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    if !draft.state.has_format_8() || !incident.scopes().any(|(id, _)| id == service.id) {
        return;
    }
    let is_low = incident.urgency == Urgency::Low;
    // Another team's snooze or hold must not silence the alert, even if their incident was urgent all along.
    let has_left_team = !draft.state.may_receive_alerts(number, service);
    let is_silenced = is_low || incident.snoozed || incident.hold.is_some();
    let is_newly_urgent = service.urgency(previous, draft.now) == Urgency::Low;
    let must_page = if has_left_team {
        is_newly_urgent || is_silenced
    } else {
        is_newly_urgent && is_low && incident.service != service.id
    };
    if !must_page {
        return;
    }
    if is_low || was_urgency_set_manually(&incident) {
        set_high(draft, &incident, by);
    }
    if has_left_team && incident.hold.is_some() {
        hold::release_and_page(draft, &incident, ReleaseReason::Joined);
    } else {
        notify_of_higher_severity(draft, &incident, by);
    }
}

fn set_high(draft: &mut Draft, incident: &Incident, by: Agent) {
    let number = incident.number;
    let at = draft.now;
    draft.emit(Fact::UrgencyChanged { number, by, urgency: Urgency::High, at });
    // As with a new incident, the urgency may be lowered again when support hours end.
    let service = draft.state.services.get(&incident.service);
    let next = service.and_then(|service| service.next_urgency_change(Urgency::High, at));
    if next != incident.urgency_change {
        draft.emit(Fact::UrgencyScheduled { number, change: next, at });
    }
}

fn notify_of_higher_severity(draft: &mut Draft, incident: &Incident, by: Agent) {
    if incident.hold.is_some() {
        return;
    }
    let number = incident.number;
    let at = draft.now;
    if incident.snoozed && draft.state.has_format_8() {
        // A user who snoozed a warning must still be paged for a critical alert.
        acknowledgement::unacknowledge(draft, number, by, UnacknowledgeReason::UrgencyRaised);
    } else if incident.status == Status::Acknowledged {
        acknowledgement::remind(draft, number);
    } else if incident.escalation.is_out_of_levels() {
        // All levels have been paged already, so the policy starts over.
        draft.emit(Fact::PagesRecalled { number, reason: CancelReason::UrgencyRaised, at });
        escalation::enter_level(draft, number, 1, 0, EscalateReason::Requested, by);
    } else {
        page_again(draft, incident);
    }
}

/// Handles a reminder that could not be delivered. If the incident's urgency has been raised since it was
/// acknowledged, the incident triggers again, because the responder may not know that the problem got worse.
pub(crate) fn reminder_failed(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number) else { return };
    if was_raised_since_acknowledgment(incident) && draft.state.has_format_8() {
        let by = Agent::Service(incident.service);
        draft.flush_repeats(number);
        acknowledgement::unacknowledge(draft, number, by, UnacknowledgeReason::UrgencyRaised);
    }
}

/// Whether the incident is acknowledged and an event has raised its urgency since then.
pub(crate) fn was_raised_since_acknowledgment(incident: &Incident) -> bool {
    if incident.status != Status::Acknowledged {
        return false;
    }
    for entry in incident.timeline.iter().rev() {
        match entry.what {
            LogEntryKind::UrgencyChanged { urgency } => {
                return urgency == Urgency::High && matches!(entry.agent, Agent::Integration(_));
            }
            LogEntryKind::Acknowledged | LogEntryKind::Snoozed { .. } => return false,
            _ => {}
        }
    }
    false
}
