//! Acknowledgements, snoozes and reminders.

use pd_base::time::Timestamp;

use super::incident::{self, end_acknowledgement, record_actor, set_status};
use super::index_keys::change;
use super::timeline::{write, write_as_service};
use crate::access::actor::Agent;
use crate::id::{IncidentNumber, UserId};
use crate::incident::{LogEntryKind, Status, UnacknowledgeReason};
use crate::state::State;

pub(super) fn acknowledge(
    state: &mut State,
    number: IncidentNumber,
    by: Agent,
    at: Timestamp,
    unacknowledge_at: Option<Timestamp>,
    remind_at: Option<Timestamp>,
    hand_over_at: Option<Timestamp>,
) {
    change(state, number, at, |incident| {
        incident::acknowledge(incident, by, at);
        incident.unacknowledge_at = unacknowledge_at;
        incident.remind_at = remind_at;
        incident.hand_over_at = hand_over_at;
    });
}

pub(super) fn snooze(state: &mut State, number: IncidentNumber, by: Agent, until: Timestamp, at: Timestamp) {
    change(state, number, at, |incident| {
        incident.unacknowledge_at = Some(until);
        incident.snoozed = true;
        incident.remind_at = None;
        record_actor(incident, by, at);
        write(incident, at, by, LogEntryKind::Snoozed { until, resumed_for: None });
    });
}

pub(super) fn remind(
    state: &mut State,
    number: IncidentNumber,
    users: &[UserId],
    at: Timestamp,
    next_at: Option<Timestamp>,
) {
    change(state, number, at, |incident| {
        incident.remind_at = next_at;
        write_as_service(incident, at, LogEntryKind::Reminded { users: users.to_vec() });
    });
}

pub(super) fn unacknowledge(
    state: &mut State,
    number: IncidentNumber,
    by: Agent,
    reason: UnacknowledgeReason,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        set_status(incident, Status::Triggered, by, at);
        end_acknowledgement(incident);
        record_actor(incident, by, at);
        incident.escalation.pages.clear();
        write(incident, at, by, LogEntryKind::Unacknowledged { reason });
    });
}
