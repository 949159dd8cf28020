//! Notifications that are queued behind a slow receiver. They count as backlog, but do not affect readiness, because the
//! server still pages everyone else.

use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::notify::ReceiverBacklog;
use pd_domain::recipient::Recipient;
use pd_wire::status::BACKLOG_AGE;

use super::StatusSources;

const HINTS_MAX: usize = 5;

impl StatusSources {
    /// The oldest first.
    pub(super) fn receiver_backlogs(&self, now: Timestamp) -> Vec<ReceiverBacklog> {
        let state = Arc::clone(&self.notify.state.borrow());
        let mut backlogs: Vec<_> = state.receiver_backlogs(now).collect();
        backlogs.sort_by_key(|backlog| backlog.oldest_due);
        backlogs
    }

    pub(super) fn slow_receiver_hints(&self, backlogs: &[ReceiverBacklog], now: Timestamp) -> Vec<String> {
        let state = self.incidents.state.borrow();
        let hint = |backlog: &ReceiverBacklog| {
            let receiver = match backlog.recipient {
                Recipient::User(id) => {
                    let name =
                        state.users.get(&id).map_or_else(|| id.to_string(), |user| user.name.to_string());
                    format!("the {} of user {name}", backlog.channel.name())
                }
                Recipient::TeamChannel(id) => format!("team channel {id}"),
                Recipient::Subscription(id) => format!("subscription {id}"),
            };
            format!("{receiver} is not keeping up (notifications queued: {})", backlog.notifications)
        };
        let lasting = backlogs.iter().filter(|backlog| now.since(backlog.oldest_due) >= BACKLOG_AGE);
        lasting.take(HINTS_MAX).map(hint).collect()
    }
}
