//! Doors, archiving, restores and quarantined inputs.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use uuid::Uuid;

use super::draft::Draft;
use super::{escalation, event};
use crate::command::{CommandResult, Rejection};
use crate::event::{DedupKey, ellipsis};
use crate::id::{IncidentNumber, UserId};
use crate::incident::{Agent, EscalateReason};
use crate::incidents::fact::{Cause, Fact};
use crate::incidents::input::Poison;
use crate::purpose::Purpose;
use crate::service::Service;

/// Incident key for quarantined inputs, so that each service has at most one open incident about them.
const POISON_KEY: &str = "pd/quarantine";
const REASON_CHARS_MAX: usize = 1024;

pub(super) fn register(draft: &mut Draft, door: Uuid, process: Uuid, at: Timestamp) {
    if !draft.state.doors.contains_key(&door) {
        draft.emit(Fact::DoorOpened { door, process, at });
    }
}

pub(super) fn close(draft: &mut Draft, door: Uuid) {
    if draft.state.doors.contains_key(&door) {
        draft.emit(Fact::DoorClosed { door });
    }
}

/// An incident that changed after it was archived stays until its latest revision is archived.
pub(super) fn remove_archived(draft: &mut Draft, number: IncidentNumber, revision: u32) {
    let current = draft.incident(number).is_some_and(|i| !i.is_open() && i.revision == revision);
    if current {
        draft.emit(Fact::IncidentArchived { number, revision });
    }
}

pub(super) fn start_epoch(draft: &mut Draft) {
    if let Some(account) = &draft.state.account {
        let epoch = account.epoch + 1;
        draft.emit(Fact::EpochStarted { epoch, at: draft.now });
        // Links name incidents by numbers, which are given out again. Later than the last revocation, whatever the clock says.
        let at = draft.now.max(draft.state.links_revoked_at.plus(Duration::from_secs(1)));
        draft.emit(Fact::LinksRevoked { at });
    }
}

/// Quarantines an input and opens an incident about it: on the service of its routing key, escalated by its policy;
/// else on the oldest service, assigned to the fallback user. Without any service only the quarantine shows it.
pub(super) fn quarantine(draft: &mut Draft, poison: &Poison) {
    draft.flush();
    let (at, reason) = (draft.now, ellipsis(&poison.reason, REASON_CHARS_MAX));
    let (address, command) = (poison.address, poison.command_id.is_some());
    draft.emit(Fact::InputQuarantined { address, command, reason: reason.clone(), at });
    if let Some(id) = poison.command_id
        && !draft.state.command_results.contains_key(&id)
    {
        let verdict = CommandResult::Rejected(Rejection::Quarantined { reason: reason.clone() });
        draft.emit(Fact::CommandJudged { id, at, idempotency_key: None, verdict });
    }
    let (own, service) = match routed_service(draft, poison) {
        Some(service) => (true, Some(service)),
        None => (false, oldest_service(draft)),
    };
    if let Some(service) = service {
        let fallback = if own { None } else { fallback_user(draft) };
        open_incident(draft, &service, &quarantine_details(poison, &reason), fallback);
    }
}

fn quarantine_details(poison: &Poison, reason: &str) -> Arc<str> {
    let kind = if poison.command_id.is_some() { "command" } else { "event" };
    ellipsis(&format!("the {kind} at {} was put into quarantine: {reason}", poison.address), REASON_CHARS_MAX)
}

fn routed_service(draft: &Draft, poison: &Poison) -> Option<Arc<Service>> {
    let (service, _) = draft.state.routing_keys.get(poison.routing_key.as_ref()?)?;
    draft.state.services.get(service).cloned()
}

fn oldest_service(draft: &Draft) -> Option<Arc<Service>> {
    draft.state.services.values().min_by_key(|s| (s.disabled, s.created_at, s.id)).cloned()
}

fn fallback_user(draft: &Draft) -> Option<UserId> {
    let user = draft.state.last_resort()?;
    draft.state.users.contains_key(&user).then_some(user)
}

fn open_incident(draft: &mut Draft, service: &Service, details: &Arc<str>, fallback: Option<UserId>) {
    let key = DedupKey::new(POISON_KEY);
    if draft.state.open_keys.contains_key(&(service.id, key.clone())) {
        return;
    }
    let (number, at) = (draft.next_incident_number(), draft.now);
    let cause = Cause::Request {
        by: Agent::Service(service.id),
        title: "pd could not process an input and put it into quarantine".into(),
        details: Some(details.clone()),
        incident_key: Some(key),
        priority: None,
    };
    let opened = event::new_incident(draft, service, service.urgency(None, at), cause);
    draft.emit(Fact::IncidentOpened(Box::new(opened)));
    let by = Agent::Service(service.id);
    match fallback {
        Some(user) => {
            draft.emit(Fact::IncidentAssigned { number, by, users: vec![user], at });
            draft.page_later(number, Purpose::Triggered);
        }
        None => escalation::enter_level(draft, number, 1, 0, EscalateReason::Opened, by),
    }
}
