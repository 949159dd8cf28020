//! Changes to a single field of an incident.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::incident::record_actor;
use super::index_keys::change;
use super::timeline::write;
use crate::access::actor::Agent;
use crate::id::{IncidentNumber, PolicyId, PriorityId, UserId};
use crate::incident::LogEntryKind;
use crate::state::State;
use crate::user::Urgency;

pub(super) fn remove_assignee(state: &mut State, number: IncidentNumber, user: UserId, at: Timestamp) {
    change(state, number, at, |incident| incident.assignments.retain(|assignment| assignment.user != user));
}

pub(super) fn set_title(
    state: &mut State,
    number: IncidentNumber,
    by: Agent,
    title: &Arc<str>,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        incident.title = title.clone();
        write(incident, at, by, LogEntryKind::TitleChanged { title: title.clone() });
    });
}

pub(super) fn set_urgency(
    state: &mut State,
    number: IncidentNumber,
    by: Agent,
    urgency: Urgency,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        incident.urgency = urgency;
        write(incident, at, by, LogEntryKind::UrgencyChanged { urgency });
    });
}

pub(super) fn set_priority(
    state: &mut State,
    number: IncidentNumber,
    by: Agent,
    priority: Option<PriorityId>,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        incident.priority = priority;
        write(incident, at, by, LogEntryKind::PriorityChanged { priority });
    });
}

pub(super) fn set_policy(
    state: &mut State,
    number: IncidentNumber,
    by: Agent,
    policy: PolicyId,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        incident.policy = policy;
        record_actor(incident, by, at);
        write(incident, at, by, LogEntryKind::PolicyChanged { policy });
    });
}
