//! Finds receivers that are slow or failing. The server's status and self-monitoring both use the results.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdSet;
use pd_base::time::Timestamp;

use super::queue::ContactQueueId;
use super::state::State;
use crate::incident::{Incident, LogEntryKind, NotifyOutcome};
use crate::notification::id::NotificationId;
use crate::notification::recipient::Recipient;
use crate::state::State as IncidentsState;
use crate::user::Channel;
use crate::user::channel::Provider;

/// Notifications that are due but blocked, because their contact method has too many in flight or has reached its
/// hourly limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReceiverBacklog {
    pub recipient: Recipient,
    pub channel: Channel,
    pub notifications: usize,
    pub oldest_due: Timestamp,
}

/// A URL receiver whose urgent notifications are being retried. A notification counts only if its page has not
/// reached the user through another contact method.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FailingReceiver {
    pub recipient: Recipient,
    pub channel: Channel,
    pub notifications: usize,
    /// When the oldest of these notifications was first tried.
    pub since: Timestamp,
    /// The latest error of the newest notification.
    pub error: Arc<str>,
}

impl State {
    /// Returns the backlogs of slow receivers. These backlogs do not appear in [`State::ready`]. The cost is
    /// proportional to their size.
    pub fn receiver_backlogs(&self, now: Timestamp) -> impl Iterator<Item = ReceiverBacklog> {
        let full_queues = self.queues.iter().filter(|((channel, _), queue)| queue.is_full(*channel));
        full_queues.filter_map(move |(id, queue)| {
            let planned =
                [&queue.urgent.alone, &queue.urgent.waiting, &queue.ordinary.alone, &queue.ordinary.waiting];
            self.backlog(*id, &planned, now)
        })
    }

    /// Returns the urgent notifications that wait for a bundle at each contact method that has reached its hourly
    /// limit.
    pub fn hourly_limit_backlogs(&self, now: Timestamp) -> impl Iterator<Item = ReceiverBacklog> {
        let limited = self.queues.iter().filter(move |((channel, _), queue)| queue.is_limited(*channel, now));
        limited.filter_map(move |(id, queue)| self.backlog(*id, &[&queue.urgent.waiting], now))
    }

    fn backlog(
        &self,
        (channel, contact): ContactQueueId,
        planned: &[&OrdSet<(Timestamp, NotificationId)>],
        now: Timestamp,
    ) -> Option<ReceiverBacklog> {
        let (oldest_due, oldest) = *planned.iter().filter_map(|set| set.get_min()).min()?;
        let due = planned.iter().flat_map(|set| set.iter().take_while(|(due, _)| *due <= now));
        let recipient = Recipient::of(self.pages.get(&oldest.page())?.recipient, channel, contact);
        let notifications = due.count();
        (notifications > 0).then_some(ReceiverBacklog { recipient, channel, notifications, oldest_due })
    }

    /// Returns the failing receivers, longest-failing first. Channels with a shared provider are omitted, because
    /// the provider is monitored as a whole. The cost grows with the number of open notifications.
    pub fn failing_receivers(&self) -> Vec<FailingReceiver> {
        let failures = self.notifications.iter().filter_map(|(id, notification)| {
            let error = notification.last_error.as_ref()?;
            let since = notification.first_tried?;
            let page = self.pages.get(&id.page())?;
            let (channel, contact) = notification.queue_id();
            if channel.spec().provider != Provider::PerAddress || !page.is_urgent() || page.reached {
                return None;
            }
            let recipient = Recipient::of(page.recipient, channel, contact);
            Some(FailingReceiver { recipient, channel, notifications: 1, since, error: Arc::clone(error) })
        });
        merge_failures(failures, |known, new| known + new)
    }
}

/// Maximum number of unreached incidents to search, oldest first. The search is limited because the server's status
/// is computed every second.
const UNREACHED_SEARCHED: usize = 200;

impl IncidentsState {
    /// Returns the URL receivers that failed to accept the pages of unreached incidents. These failures are read
    /// from the timelines, because the notify stage discards the notifications after each attempt.
    pub fn failing_receivers(&self) -> Vec<FailingReceiver> {
        let oldest = self.reached_nobody.iter().take(UNREACHED_SEARCHED);
        let incidents = oldest.filter_map(|number| self.incidents.get(number));
        merge_failures(incidents.flat_map(|incident| failures_of(incident)), |known, new| known + new)
    }
}

fn failures_of(incident: &Incident) -> Vec<FailingReceiver> {
    let entries = incident.timeline.iter().filter(|entry| entry.at >= incident.status_changed_at);
    let failures = entries.filter_map(|entry| match &entry.what {
        LogEntryKind::AttemptFailed { user, channel, reason }
        | LogEntryKind::Notified {
            user,
            channel,
            outcome: NotifyOutcome::Failed { reason } | NotifyOutcome::Unknown { reason },
            ..
        } if channel.spec().provider == Provider::PerAddress => Some(FailingReceiver {
            recipient: Recipient::User(*user),
            channel: *channel,
            notifications: 1,
            since: entry.at,
            error: Arc::clone(reason),
        }),
        _ => None,
    });
    merge_failures(failures, usize::max)
}

/// Merges failures into one entry per recipient and channel, longest-failing first. `count` combines their
/// notification counts.
pub fn merge_failures(
    failures: impl Iterator<Item = FailingReceiver>,
    count: fn(usize, usize) -> usize,
) -> Vec<FailingReceiver> {
    let mut merged: BTreeMap<_, FailingReceiver> = BTreeMap::new();
    for failure in failures {
        let key = (failure.recipient.id(), failure.channel);
        let combined = match merged.remove(&key) {
            Some(known) => FailingReceiver {
                notifications: count(known.notifications, failure.notifications),
                since: known.since.min(failure.since),
                ..failure
            },
            None => failure,
        };
        merged.insert(key, combined);
    }
    let mut receivers: Vec<_> = merged.into_values().collect();
    receivers.sort_by_key(|receiver| receiver.since);
    receivers
}
