//! The notify stage's state: the open notifications, and when each contact method can receive its next one. The
//! state is a single value that is cheap to clone.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::queue::{ContactQueue, ContactQueueId, Rank};
use crate::id::{ContactMethodId, IncidentNumber, PageSourceId, RecipientId, UserId};
use crate::incident::PageId;
use crate::notification::id::NotificationId;
use crate::notification::limits::{CLOCK_SKEW_MAX, DEDUPLICATED_RESPONSE_TIMEOUT, PROVIDER_TIMEOUT_MAX};
pub use crate::notification::progress::{AwaitedReport, Notification, Page, Progress};
use crate::user::Channel;

/// The state of the notify stage.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct State {
    /// The enabled storage format. It is 0 for the first format.
    pub format: u16,
    /// Number of restores from a backup.
    pub epoch: u32,
    /// Pages that have an open notification or are not settled yet.
    pub pages: OrdMap<PageId, Arc<Page>>,
    /// Notifications that are planned or claimed.
    pub notifications: OrdMap<NotificationId, Arc<Notification>>,
    /// Index of `pages` by incident.
    pub by_incident: OrdSet<(Option<IncidentNumber>, PageId)>,
    /// Queues that are not idle.
    pub queues: OrdMap<ContactQueueId, ContactQueue>,
    /// For each channel and rank, the time at which each contact method may receive its next notification. A
    /// contact method is omitted if it has nothing queued or has reached its claim limit.
    pub ready: OrdMap<(Channel, Rank), OrdSet<(Timestamp, ContactMethodId)>>,
    /// Open claims, by the time at which they expire.
    pub claims: OrdSet<(Timestamp, NotificationId)>,
    /// Bundling windows, ordered by end time.
    pub bundle_windows: OrdSet<(Timestamp, ContactQueueId, Rank)>,
    /// Queues with an hourly message count, ordered by the end of their hour.
    pub hours: OrdSet<(Timestamp, ContactQueueId)>,
    /// When each source last paged each recipient.
    pub last_paged: OrdMap<(PageSourceId, RecipientId), Timestamp>,
    /// The entries of `last_paged` ordered by time, so that old ones can be removed.
    pub last_paged_order: OrdSet<(Timestamp, PageSourceId, RecipientId)>,
    /// Pages that are waiting for a delivery report, ordered by when the wait ends.
    pub awaited_reports: OrdSet<(Timestamp, PageId)>,
    /// Pages with a planned check, ordered by [`Page::check_at`].
    pub page_checks: OrdSet<(Timestamp, PageId)>,
    /// The latest messages on channels that cannot deduplicate, oldest first. A server that was cut off may bring back
    /// an unsent copy of one. Since format 8.
    pub recently_sent: Vector<SentNotification>,
    /// The latest finished pages that reached their users, oldest first. The database may fail before the incidents
    /// stage has read their results. Since format 8.
    pub recently_reached: Vector<PageId>,
    /// The sequence number of the latest message note.
    pub message_notes: u64,
    /// Totals since the installation was created.
    pub counts: Counts,
}

/// A notification that a provider has, or may have, accepted.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SentNotification {
    /// The ID from before any renumbering.
    pub id: NotificationId,
    pub contact: ContactMethodId,
    /// The provider's message ID, or `None` if the outcome is unknown or the delivery failed.
    pub receipt: Option<Arc<str>>,
    pub at: Timestamp,
}

/// The next notification to send on a channel.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FirstSend {
    pub at: Timestamp,
    pub rank: Rank,
    pub contact: ContactMethodId,
    pub id: NotificationId,
}

/// A notification that a process is sending.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpenClaim {
    pub id: NotificationId,
    pub process: Uuid,
    pub deadline: Timestamp,
    pub channel: Channel,
}

/// Totals since the installation was created.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Counts {
    /// Pages received from the incidents stage.
    pub pages: u64,
    pub planned: u64,
    /// Notification claims, including repeated claims of the same notification.
    pub claimed: u64,
    /// Notification retries, including repeated retries of the same notification.
    pub postponed: u64,
    /// Notifications that a provider accepted.
    pub sent: u64,
    /// Notifications that failed permanently.
    pub failed: u64,
    /// Notifications with an unknown outcome.
    pub unknown: u64,
    /// Notifications that were no longer needed.
    pub cancelled: u64,
    /// Pages that reached nobody.
    pub unreached: u64,
}

impl State {
    /// Returns when the next claim expires or the next page check is due. The stage must run a decision at that
    /// time, even if there is no input.
    pub fn next_due(&self) -> Option<Timestamp> {
        let claim = self.claims.get_min().map(|(overdue, _)| *overdue);
        let check = self.page_checks.get_min().map(|(at, _)| *at);
        // Notifications from before a restore must be ended immediately, regardless of their due times.
        let restored = self.earlier_epoch_notifications().next().map(|_| Timestamp::EPOCH);
        [claim, check, restored].into_iter().flatten().min()
    }

    /// Whether format 8 is enabled. If so, every server runs 0.5.0 or later, and the facts introduced in that
    /// release may be written.
    pub(crate) fn has_format_8(&self) -> bool {
        self.format >= crate::format::FORMAT_8
    }

    /// Returns the notifications from before the latest restore that have not been ended yet.
    pub(crate) fn earlier_epoch_notifications(&self) -> impl Iterator<Item = NotificationId> {
        self.notifications.keys().copied().take_while(|id| id.page().epoch() < self.epoch)
    }

    /// Returns the claims that other processes may take over from a failed process. Only claims on idempotent
    /// channels qualify, because the failed process may merely be suspended and could still send its messages.
    pub fn releasable_claims(&self, failed_process: Uuid) -> impl Iterator<Item = NotificationId> {
        let releasable =
            move |claim: &OpenClaim| claim.process == failed_process && claim.channel.is_idempotent();
        self.open_claims().filter(releasable).map(|claim| claim.id)
    }

    /// Returns the open claims in order of expiry.
    pub fn open_claims(&self) -> impl Iterator<Item = OpenClaim> {
        self.claims.iter().filter_map(|(_, id)| {
            let notification = self.notifications.get(id)?;
            let Progress::Claimed { process, deadline } = notification.progress else { return None };
            Some(OpenClaim { id: *id, process, deadline, channel: notification.contact.channel })
        })
    }

    /// Returns the next time at which a process can send a notification, given its capacity on each channel. The
    /// time is in the past if a notification is already due.
    pub(crate) fn next_send(&self, channels: &[(Channel, usize)]) -> Option<Timestamp> {
        let with_room = channels.iter().filter(|(_, room)| *room > 0);
        let none = BTreeSet::new();
        with_room.filter_map(|(channel, _)| self.first_send(*channel, &none)).map(|first| first.at).min()
    }

    /// Returns the earliest notification on this channel, skipping contact methods whose next notification is in
    /// `excluded`. The number of contact methods examined is only slightly larger than the size of `excluded`.
    pub fn first_send(&self, channel: Channel, excluded: &BTreeSet<NotificationId>) -> Option<FirstSend> {
        let ranks = [Rank::Urgent, Rank::Ordinary].into_iter();
        ranks.filter_map(|rank| self.sends(channel, rank, excluded).next()).min_by_key(|first| first.at)
    }

    /// Like `first_send`, but in sending order: among the notifications that are due at `now`, urgent ones come
    /// first.
    pub fn next_claim(
        &self,
        channel: Channel,
        excluded: &BTreeSet<NotificationId>,
        now: Timestamp,
    ) -> Option<FirstSend> {
        self.next_claim_where(channel, excluded, now, |_| true)
    }

    /// Like `next_claim`, but only considers notifications for which `has_room` is true.
    pub fn next_claim_where(
        &self,
        channel: Channel,
        excluded: &BTreeSet<NotificationId>,
        now: Timestamp,
        has_room: impl Fn(&FirstSend) -> bool,
    ) -> Option<FirstSend> {
        let first = |rank| self.sends(channel, rank, excluded).find(&has_room);
        let urgent = first(Rank::Urgent);
        let earliest = || urgent.into_iter().chain(first(Rank::Ordinary)).min_by_key(|first| first.at);
        urgent.filter(|first| first.at <= now).or_else(earliest)
    }

    /// Returns the next due notification for each contact method and rank, in sending order.
    pub fn due_sends(
        &self,
        channel: Channel,
        excluded: &BTreeSet<NotificationId>,
        now: Timestamp,
    ) -> impl Iterator<Item = FirstSend> {
        let due = move |rank| self.sends(channel, rank, excluded).take_while(move |send| send.at <= now);
        due(Rank::Urgent).chain(due(Rank::Ordinary))
    }

    /// Returns each contact method's next notification of this rank, earliest first.
    fn sends(
        &self,
        channel: Channel,
        rank: Rank,
        excluded: &BTreeSet<NotificationId>,
    ) -> impl Iterator<Item = FirstSend> {
        self.ready.get(&(channel, rank)).into_iter().flatten().filter_map(move |(at, contact)| {
            let (_, id) = self.queues.get(&(channel, *contact))?.of(rank).first()?;
            (!excluded.contains(&id)).then_some(FirstSend { at: *at, rank, contact: *contact, id })
        })
    }

    /// Returns an incident's pages in the order they were created, or the pages without an incident if `number` is
    /// `None`.
    pub(crate) fn pages_of(&self, number: Option<IncidentNumber>) -> impl Iterator<Item = PageId> {
        let pages = self.by_incident.range((number, PageId::new(0, 0))..);
        pages.take_while(move |(incident, _)| *incident == number).map(|(_, page)| *page)
    }

    /// Returns the ID under which receivers and other servers know an open notification.
    pub fn original_id(&self, id: NotificationId) -> NotificationId {
        self.pages.get(&id.page()).and_then(|page| page.original_id_of(id)).unwrap_or(id)
    }

    pub fn rank(&self, id: NotificationId) -> Rank {
        self.pages.get(&id.page()).map_or(Rank::Ordinary, |page| page.rank())
    }

    /// Returns the time until which a planned notification is delayed by earlier messages to the same contact
    /// method.
    pub(crate) fn held_until(&self, id: NotificationId) -> Option<Timestamp> {
        let message = self
            .notifications
            .get(&id)
            .filter(|notification| notification.is_planned() && !notification.alone)?;
        let queue = self.queues.get(&message.queue_id())?;
        queue.of(self.rank(id)).window_end.filter(|end| *end > message.due)
    }

    /// Whether a contact method has reached its hourly message limit.
    pub(crate) fn is_limited(&self, id: ContactQueueId, now: Timestamp) -> bool {
        self.queues.get(&id).is_some_and(|queue| queue.is_limited(id.0, now))
    }

    /// See [`ContactQueue::limits_first_pages`].
    pub(super) fn limits_first_pages(&self, id: ContactQueueId, now: Timestamp) -> bool {
        self.queues.get(&id).is_some_and(|queue| queue.limits_first_pages(id.0, now))
    }
}

impl Notification {
    pub(crate) fn queue_id(&self) -> ContactQueueId {
        (self.contact.channel, self.contact.id)
    }

    /// Whether the notification is waiting to be claimed.
    pub fn is_planned(&self) -> bool {
        self.progress == Progress::Planned
    }
}

impl Page {
    pub fn is_for(&self, user: UserId) -> bool {
        self.recipient == user.into()
    }

    pub fn rank(&self) -> Rank {
        Rank::of(self.purpose, self.urgency)
    }

    pub fn is_urgent(&self) -> bool {
        self.rank() == Rank::Urgent
    }

    /// Returns the ID that one of the page's notifications had before the page was renumbered, if it was.
    pub fn original_id_of(&self, id: NotificationId) -> Option<NotificationId> {
        self.original_id.map(|page| NotificationId::new(page, id.n()))
    }

    /// Returns the IDs of the page's open notifications.
    pub(crate) fn open_ids(&self, page: PageId) -> impl Iterator<Item = NotificationId> {
        self.open.iter().map(move |n| NotificationId::new(page, *n))
    }
}

/// Returns when a claim with this deadline expires. If the receiver does not deduplicate, the expiry is late enough
/// that the claiming process must have received a response or timed out, even with clock skew. If the receiver
/// deduplicates, a resend is harmless, so the claim expires earlier.
pub fn claim_expires_at(deadline: Timestamp, channel: Channel) -> Timestamp {
    let response_timeout =
        if channel.spec().deduplicates { DEDUPLICATED_RESPONSE_TIMEOUT } else { PROVIDER_TIMEOUT_MAX };
    deadline.plus(response_timeout).plus(CLOCK_SKEW_MAX)
}
