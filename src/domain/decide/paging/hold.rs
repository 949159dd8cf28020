//! Places and releases holds. A hold temporarily keeps an incident from paging.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;

use super::escalation;
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::events::rules::PagingDecision;
use crate::event::expression::Fields;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::{Alert, EscalateReason, Hold, HoldReason, Incident, ReleaseReason};
use crate::service::Service;
use crate::service::maintenance::MaintenanceWindow;
use crate::state::State;

/// Returns the hold for a new incident, if any. `since` is when the incident's event was accepted.
pub(crate) fn hold_for_new(
    state: &State,
    service: &Service,
    paging: PagingDecision,
    since: Timestamp,
    now: Timestamp,
    fields: impl FnOnce() -> Fields,
) -> Option<Hold> {
    let pause = match paging {
        PagingDecision::Suppress => return Some(Hold { reason: HoldReason::Suppressed, until: None }),
        PagingDecision::Pause(wait) => Some(wait),
        PagingDecision::Page => service.auto_pause,
    };
    let until = pause.map(|wait| since.plus(wait)).filter(|until| *until > now);
    if let Some(until) = until {
        return Some(Hold { reason: HoldReason::Paused, until: Some(until) });
    }
    maintenance_hold(state, service, now, fields)
}

/// Returns a hold for the active maintenance window that covers the event. If several windows cover it, uses the
/// window that ends last.
pub(crate) fn maintenance_hold(
    state: &State,
    service: &Service,
    now: Timestamp,
    fields: impl FnOnce() -> Fields,
) -> Option<Hold> {
    let mut fields = Some(fields);
    let mut cached: Option<Fields> = None;
    let mut covers = |window: &MaintenanceWindow| {
        let Some(condition) = &window.condition else { return true };
        let fields = match (&cached, fields.take()) {
            (None, Some(make)) => cached.insert(make()),
            _ => cached.get_or_insert_default(),
        };
        // If the condition cannot be evaluated, the window does not apply. When in doubt, page.
        condition.holds(fields).unwrap_or(false)
    };
    let open = state.window_ends.range((now, crate::id::MaintenanceWindowId::from(FIRST))..);
    let mut windows: Vec<_> = open.filter_map(|(_, id)| state.windows.get(id)).collect();
    windows.retain(|window| window.is_running(now) && state.window_covers(window, service.id));
    let window = windows.into_iter().rev().find(|window| covers(window))?;
    Some(Hold { reason: HoldReason::Maintenance(window.id), until: Some(window.end) })
}

const FIRST: crate::id::ObjectId = crate::id::ObjectId::FIRST;

/// Pages the first level of a new incident, or holds it.
pub(crate) fn enter_or_hold(
    draft: &mut Draft,
    number: IncidentNumber,
    hold: Option<Hold>,
    reason: EscalateReason,
    by: Agent,
) {
    match hold {
        Some(hold) => draft.emit(Fact::IncidentHeld { number, hold, at: draft.now }),
        None => escalation::enter_level(draft, number, 1, 0, reason, by),
    }
}

/// Releases an incident whose hold has ended, unless a maintenance window covers it.
pub(crate) fn end(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    let Some(hold) = &incident.hold else { return };
    let reason = match hold.reason {
        HoldReason::Suppressed => ReleaseReason::NotSuppressed,
        HoldReason::Paused => ReleaseReason::StillFiring,
        HoldReason::Maintenance(_) => ReleaseReason::MaintenanceEnded,
    };
    release(draft, &incident, reason);
}

/// Releases a held incident and pages for it, unless maintenance windows cover all of its open alerts.
pub(crate) fn release(draft: &mut Draft, incident: &Incident, reason: ReleaseReason) {
    let number = incident.number;
    let at = draft.now;
    match hold_for_open(&draft.state, incident, at) {
        Some(hold) if incident.hold.as_ref() == Some(&hold) => {}
        Some(hold) => draft.emit(Fact::IncidentHeld { number, hold, at }),
        None => release_and_page(draft, incident, reason),
    }
}

/// Releases a held incident and pages for it, even if a maintenance window covers it.
pub(crate) fn release_and_page(draft: &mut Draft, incident: &Incident, reason: ReleaseReason) {
    let number = incident.number;
    let at = draft.now;
    let by = Agent::Service(incident.service);
    draft.emit(Fact::IncidentReleased { number, reason, at });
    escalation::enter_level(draft, number, 1, 0, EscalateReason::Opened, by);
}

/// Shortens an incident's hold after an alert was added or changed, so that it lasts no longer than `alert_hold`.
/// `alert_hold` is the hold that the alert would get if it had its own incident.
pub(crate) fn shorten(
    draft: &mut Draft,
    number: IncidentNumber,
    alert_hold: Option<Hold>,
    reason: ReleaseReason,
) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    let Some(hold) = &incident.hold else { return };
    match alert_hold {
        None => release_and_page(draft, &incident, reason),
        Some(sooner) if is_sooner(&sooner, hold) => {
            draft.emit(Fact::IncidentHeld { number, hold: sooner, at: draft.now });
        }
        Some(_) => {}
    }
}

fn is_sooner(one: &Hold, other: &Hold) -> bool {
    one.until.unwrap_or(Timestamp::MAX) < other.until.unwrap_or(Timestamp::MAX)
}

/// Rechecks a hold that an undo restored, because its maintenance window may have moved or ended.
pub(crate) fn recheck(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    let window = |id| draft.state.windows.get(&id).filter(|window| window.is_running(draft.now));
    match &incident.hold {
        Some(Hold { reason: HoldReason::Maintenance(id), until })
            if window(*id).map(|window| window.end) != *until =>
        {
            end(draft, number);
        }
        _ => {}
    }
}

/// Returns a maintenance hold if windows cover every open alert, and `None` otherwise. The hold lasts until the first
/// of those windows ends.
fn hold_for_open(state: &State, incident: &Incident, now: Timestamp) -> Option<Hold> {
    /// An incident with more combinations of a service and an alert pages without being checked.
    const CHECKS_MAX: usize = 10_000;
    // A merged alert does not record which service it came from, so it must be covered on all of them.
    let services: BTreeSet<_> = incident.scopes().map(|(service, _)| service).collect();
    if services.len() * incident.alerts.len() > CHECKS_MAX {
        return None;
    }
    let holds: Option<Vec<Hold>> =
        services.iter().map(|id| hold_on_service(state, incident, state.services.get(id)?, now)).collect();
    holds?.into_iter().min_by_key(|hold| hold.until)
}

fn hold_on_service(state: &State, incident: &Incident, service: &Service, now: Timestamp) -> Option<Hold> {
    let alerts: Vec<_> = incident.alerts.iter().filter(|alert| alert.is_open()).collect();
    if alerts.is_empty() {
        return maintenance_hold(state, service, now, || alert_fields(incident, None, service));
    }
    let holds = alerts
        .into_iter()
        .map(|alert| maintenance_hold(state, service, now, || alert_fields(incident, Some(alert), service)));
    let holds: Option<Vec<Hold>> = holds.collect();
    holds?.into_iter().min_by_key(|hold| hold.until)
}

/// Returns the fields of an alert, or those of the incident if there is no alert.
fn alert_fields(incident: &Incident, alert: Option<&Alert>, service: &Service) -> Fields {
    let mut fields = alert.map_or_else(Fields::default, |alert| Fields::of_excerpt(&alert.digest));
    fields.set("service", &service.name);
    match alert {
        Some(alert) => {
            fields.set("dedup_key", alert.dedup_key.as_str());
            fields.amend(alert.amended.as_deref());
        }
        None => fields.set("summary", &incident.title),
    }
    fields
}
