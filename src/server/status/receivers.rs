//! Reports notifications that are held up by a slow or failing receiver, or by its hourly limit. They do not affect
//! readiness, because the server still pages everyone else.

use std::collections::BTreeMap;
use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::event::DedupKey;
use pd_domain::id::UserId;
use pd_domain::notification::recipient::Recipient;
use pd_domain::notify::{FailingReceiver, ReceiverBacklog, merge_failures};
use pd_domain::service::OWN_SERVICE;
use pd_domain::state::State;
use pd_domain::user::channel::Channel;
use pd_pipeline::self_monitor::rules::{RECEIVER_KEY_PREFIX, ReceiverHealth};
use pd_wire::status::BACKLOG_AGE;

use super::{StatusSources, internal_service};

/// Maximum number of receivers listed for each kind of problem.
const LISTED_MAX: usize = 5;

impl StatusSources {
    /// Returns each receiver's backlog, oldest first.
    pub(super) fn receiver_backlogs(&self, now: Timestamp) -> Vec<ReceiverBacklog> {
        let state = Arc::clone(&self.notify.state.borrow());
        let mut backlogs: Vec<_> = state.receiver_backlogs(now).collect();
        backlogs.sort_by_key(|backlog| backlog.oldest_due);
        backlogs
    }

    /// Returns the failing receivers, starting with the one that has been failing the longest.
    fn failing_receivers(&self) -> Vec<FailingReceiver> {
        let notify = Arc::clone(&self.notify.state.borrow());
        let incidents = Arc::clone(&self.incidents.state.borrow());
        merge_failures(
            incidents.failing_receivers().into_iter().chain(notify.failing_receivers()),
            usize::max,
        )
    }

    pub(super) fn receiver_hints(&self, backlogs: &[ReceiverBacklog], now: Timestamp) -> Vec<String> {
        let failing = self.failing_receivers();
        let mut failing = failing.iter().filter(|receiver| now.since(receiver.since) >= BACKLOG_AGE);
        let mut hints: Vec<_> =
            failing.by_ref().take(LISTED_MAX).map(|receiver| self.describe_failure(receiver)).collect();
        let more = failing.count();
        if more > 0 {
            hints.push(format!("more receivers are failing: {more}"));
        }
        let slow = backlogs.iter().filter(|backlog| now.since(backlog.oldest_due) >= BACKLOG_AGE);
        for backlog in slow.take(LISTED_MAX) {
            let name = self.receiver_name(backlog.recipient, backlog.channel);
            hints.push(format!("{name} is not keeping up (notifications queued: {})", backlog.notifications));
        }
        let notify = Arc::clone(&self.notify.state.borrow());
        for backlog in notify.hourly_limit_backlogs(now).take(LISTED_MAX) {
            let name = self.receiver_name(backlog.recipient, backlog.channel);
            hints.push(format!(
                "{name} has reached its hourly limit (high-urgency pages waiting for the next bundle: {})",
                backlog.notifications
            ));
        }
        hints
    }

    /// Returns receiver health for two groups of users: those with an open incident about their receivers, and
    /// those whose receivers have been failing the longest. The second group is capped, so that an outage of a
    /// shared gateway does not open an incident for every user.
    pub(super) fn receiver_health(&self, state: &State, now: Timestamp) -> Vec<ReceiverHealth> {
        let mut failures: BTreeMap<_, _> = reported_users(state).map(|user| (user, None)).collect();
        let failing = self.failing_receivers();
        let user_receivers =
            failing.iter().filter_map(|receiver| Some((receiver.recipient.user()?, receiver)));
        for (rank, (user, receiver)) in user_receivers.enumerate() {
            if rank < LISTED_MAX || failures.contains_key(&user) {
                let failure = failures.entry(user).or_default();
                failure.get_or_insert_with(|| (now.since(receiver.since), self.describe_failure(receiver)));
            }
        }
        failures.into_iter().map(|(user, failure)| ReceiverHealth { user, failure }).collect()
    }

    fn describe_failure(&self, receiver: &FailingReceiver) -> String {
        let name = self.receiver_name(receiver.recipient, receiver.channel);
        let FailingReceiver { notifications: waiting, error, .. } = receiver;
        format!("{name} has undelivered pages (waiting: {waiting}; last error: {error})")
    }

    fn receiver_name(&self, recipient: Recipient, channel: Channel) -> String {
        match recipient {
            Recipient::User(id) => {
                let state = self.incidents.state.borrow();
                let name = state.users.get(&id).map_or_else(|| id.to_string(), |user| user.name.to_string());
                format!("the {} of user {name}", channel.name())
            }
            Recipient::TeamChannel(id) => format!("team channel {id}"),
            Recipient::Subscription(id) => format!("subscription {id}"),
        }
    }
}

/// Returns the users for whom the `pd` service has an open alert about a failing receiver.
fn reported_users(state: &State) -> impl Iterator<Item = UserId> {
    internal_service::find_integration(state, OWN_SERVICE).into_iter().flat_map(|integration| {
        let alerts = state.open_alerts.range((integration.id, DedupKey::new(RECEIVER_KEY_PREFIX))..);
        alerts
            .take_while(|((integration_id, _), _)| *integration_id == integration.id)
            .map_while(|((_, key), _)| key.as_str().strip_prefix(RECEIVER_KEY_PREFIX))
            .filter_map(|user| user.parse().ok())
    })
}
