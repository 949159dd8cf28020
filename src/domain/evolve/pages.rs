//! Updates an incident with its pages, their outcomes, and the replies from users.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::incident;
use super::index_keys::change;
use super::timeline::{write, write_as_service};
use crate::access::actor::Agent;
use crate::fact::PublishedEvent;
use crate::id::{ContactMethodId, IncidentNumber, ObjectId, UserId};
use crate::incident::outage_page::OutagePage;
use crate::incident::{CancelReason, LogEntryKind, NotifyOutcome, PageId, PageState};
use crate::notification::purpose::Audience;
use crate::state::State;
use crate::user::Channel;

pub(super) fn record_outage_page(
    state: &mut State,
    number: IncidentNumber,
    page: &Arc<OutagePage>,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        write_as_service(incident, at, LogEntryKind::OutagePaged(Arc::clone(page)));
    });
}

pub(super) fn count_published(state: &mut State, to: &[ObjectId], events: &[PublishedEvent], first: PageId) {
    let messages = (to.len() * events.len()) as u64;
    state.pages_total = state.pages_total.max((first.n() + messages).saturating_sub(1));
}

pub(super) fn settle(state: &mut State, number: IncidentNumber, page: PageId, reached: bool, at: Timestamp) {
    change(state, number, at, |incident| {
        incident.escalation.reached |= reached;
        if let Some(known) = incident.escalation.pages.iter_mut().find(|known| known.id == page) {
            known.state = if reached { PageState::Reached } else { PageState::Unreached };
        }
    });
}

pub(super) fn record_notification(
    state: &mut State,
    number: IncidentNumber,
    user: UserId,
    channel: Channel,
    contact_method: ContactMethodId,
    outcome: &NotifyOutcome,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        incident::record_outcome(incident, user, outcome);
        let outcome = outcome.clone();
        write_as_service(incident, at, LogEntryKind::Notified { user, channel, contact_method, outcome });
    });
}

pub(super) fn record_failed_attempt(
    state: &mut State,
    number: IncidentNumber,
    user: UserId,
    channel: Channel,
    reason: &Arc<str>,
    at: Timestamp,
) {
    let kind = LogEntryKind::AttemptFailed { user, channel, reason: Arc::clone(reason) };
    change(state, number, at, |incident| write_as_service(incident, at, kind));
}

pub(super) fn record_information(
    state: &mut State,
    number: IncidentNumber,
    to: &Audience,
    channel: Channel,
    outcome: &NotifyOutcome,
    at: Timestamp,
) {
    let kind = LogEntryKind::Informed { to: to.clone(), channel, outcome: outcome.clone().into() };
    change(state, number, at, |incident| write_as_service(incident, at, kind));
}

pub(super) fn record_reply(
    state: &mut State,
    number: IncidentNumber,
    user: UserId,
    channel: Channel,
    contact_method: ContactMethodId,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        write(incident, at, Agent::User(user), LogEntryKind::Answered { channel, contact_method });
    });
}

pub(super) fn record_cancellation(
    state: &mut State,
    number: IncidentNumber,
    user: UserId,
    count: u32,
    reason: CancelReason,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        write_as_service(incident, at, LogEntryKind::NotificationsCancelled { user, count, reason });
    });
}
