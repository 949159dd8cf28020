//! Changes to an incident's lead, conference bridge, responders, subscribers and manual pages.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::index_keys::change;
use super::timeline::{write, write_as_service};
use crate::access::actor::Agent;
use crate::fact::Fact;
use crate::id::{IncidentNumber, UserId};
use crate::incident::conference_bridge::ConferenceBridge;
use crate::incident::responder::{Responder, ResponderReply};
use crate::incident::status_update::{LATE_UPDATES_MAX, LateUpdate};
use crate::incident::{EscalateReason, Incident, LogEntryKind, Status};
use crate::state::State;
use crate::user::Urgency;

/// Keeps [`Incident::handled_by`] up to date.
pub(super) fn track_handlers(state: &mut State, fact: &Fact) {
    let (number, by) = match *fact {
        Fact::IncidentAcknowledged { number, by, .. }
        | Fact::IncidentSnoozed { number, by, .. }
        | Fact::IncidentAssigned { number, by, .. }
        | Fact::LevelEntered { number, by, .. }
        | Fact::PolicyChanged { number, by, .. }
        | Fact::UrgencyChanged { number, by, .. }
        | Fact::AlertsMoved { to: number, by, .. } => (number, by),
        Fact::IncidentRestored { number, by, .. } => (number, Agent::User(by)),
        _ => return,
    };
    if !state.has_format_8() {
        return;
    }
    let Some(incident) = state.incidents.get_mut(&number).map(Arc::make_mut) else { return };
    if supersedes_handlers(incident, fact) {
        incident.handled_by.clear();
    }
    if let Some(user) = by.user() {
        incident.add_handler(user);
    }
}

/// Whether earlier changes stop mattering, because a user takes over an urgent incident or an event restarts it.
fn supersedes_handlers(incident: &Incident, fact: &Fact) -> bool {
    let starts_over = matches!(
        fact,
        Fact::IncidentAcknowledged { by: Agent::User(_), .. }
            | Fact::LevelEntered {
                level: 1,
                reason: EscalateReason::Requested,
                by: Agent::Integration(_),
                ..
            }
    );
    starts_over && incident.status == Status::Triggered && incident.urgency == Urgency::High
}

pub(super) fn set_lead(
    state: &mut State,
    number: IncidentNumber,
    by: Agent,
    lead: Option<UserId>,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        incident.lead = lead;
        write(incident, at, by, LogEntryKind::LeadChanged { lead });
    });
}

pub(super) fn set_bridge(
    incident: &mut Incident,
    by: Agent,
    bridge: Option<Arc<ConferenceBridge>>,
    at: Timestamp,
) {
    incident.conference_bridge.clone_from(&bridge);
    write(incident, at, by, LogEntryKind::BridgeChanged { bridge });
}

pub(super) fn request(
    incident: &mut Incident,
    by: Agent,
    users: &[UserId],
    message: &Arc<str>,
    at: Timestamp,
) {
    incident.responders.retain(|known| !users.contains(&known.user));
    incident.responders.extend(users.iter().map(|user| Responder {
        user: *user,
        requested_by: by,
        requested_at: at,
        message: message.clone(),
        reply: ResponderReply::Pending,
        updated_at: at,
    }));
    write(
        incident,
        at,
        by,
        LogEntryKind::RespondersRequested { users: users.to_vec(), message: message.clone() },
    );
}

pub(super) fn reply(incident: &mut Incident, by: Agent, user: UserId, reply: ResponderReply, at: Timestamp) {
    if let Some(responder) = incident.responders.iter_mut().find(|known| known.user == user) {
        responder.reply = reply;
        responder.updated_at = at;
    }
    write(incident, at, by, LogEntryKind::ResponderReplied { user, reply });
}

pub(super) fn change_subscribers(
    incident: &mut Incident,
    by: Agent,
    added: &[UserId],
    removed: &[UserId],
    at: Timestamp,
) {
    incident.subscribers.retain(|user| !removed.contains(user));
    incident.subscribers.extend(added);
    write(
        incident,
        at,
        by,
        LogEntryKind::SubscribersChanged { added: added.to_vec(), removed: removed.to_vec() },
    );
}

pub(super) fn keep_late_update(state: &mut State, id: u64, update: &Arc<LateUpdate>) {
    state.late_updates.insert(id, Arc::clone(update));
    if state.late_updates.len() > LATE_UPDATES_MAX {
        state.late_updates = state.late_updates.without_min().1;
    }
}

pub(super) fn mark_manual_page(state: &mut State, number: IncidentNumber, at: Timestamp) {
    change(state, number, at, |incident| incident.is_manual_page = true);
}

pub(super) fn attempt_page(incident: &mut Incident, attempt: u8, at: Timestamp, next_at: Timestamp) {
    incident.escalation.attempts = attempt;
    incident.escalation.next_at = Some(next_at);
    incident.escalation.pages.clear();
    if attempt > 1 {
        write_as_service(incident, at, LogEntryKind::PageRepeated { attempt });
    }
}
