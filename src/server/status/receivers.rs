//! Notifications that are held up by a slow or failing receiver. They do not affect readiness, because the server still
//! pages everyone else.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::channel::Channel;
use pd_domain::notify::{FailingReceiver, ReceiverBacklog};
use pd_domain::recipient::Recipient;
use pd_wire::status::BACKLOG_AGE;

use super::StatusSources;

/// Maximum number of receivers that are named for each kind of problem.
const NAMED_MAX: usize = 5;

impl StatusSources {
    /// The oldest first.
    pub(super) fn receiver_backlogs(&self, now: Timestamp) -> Vec<ReceiverBacklog> {
        let state = Arc::clone(&self.notify.state.borrow());
        let mut backlogs: Vec<_> = state.receiver_backlogs(now).collect();
        backlogs.sort_by_key(|backlog| backlog.oldest_due);
        backlogs
    }

    /// The longest failing first.
    fn failing_receivers(&self) -> Vec<FailingReceiver> {
        let state = Arc::clone(&self.notify.state.borrow());
        state.failing_receivers()
    }

    pub(super) fn receiver_hints(&self, backlogs: &[ReceiverBacklog], now: Timestamp) -> Vec<String> {
        let failing = self.failing_receivers();
        let failing = failing.iter().filter(|receiver| now.since(receiver.since) >= BACKLOG_AGE);
        let mut hints: Vec<_> =
            failing.take(NAMED_MAX).map(|receiver| self.describe_failure(receiver)).collect();
        let slow = backlogs.iter().filter(|backlog| now.since(backlog.oldest_due) >= BACKLOG_AGE);
        for backlog in slow.take(NAMED_MAX) {
            let name = self.receiver_name(backlog.recipient, backlog.channel);
            hints.push(format!("{name} is not keeping up (notifications queued: {})", backlog.notifications));
        }
        hints
    }

    /// For how long the pages of some user have been failing, and a description of the affected users' receivers.
    pub(super) fn failing_user_receivers(&self, now: Timestamp) -> Option<(Duration, String)> {
        let mut failing = self.failing_receivers();
        failing.retain(|receiver| receiver.recipient.user().is_some());
        let age = now.since(failing.first()?.since);
        let mut descriptions: Vec<_> =
            failing.iter().take(NAMED_MAX).map(|receiver| self.describe_failure(receiver)).collect();
        if failing.len() > NAMED_MAX {
            descriptions.push(format!("and {} more", failing.len() - NAMED_MAX));
        }
        Some((age, descriptions.join("; ")))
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
