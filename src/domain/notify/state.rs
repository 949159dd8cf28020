//! Open notifications, and when each contact method can get the next one: one value, cheap to clone.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::queue::{ContactQueue, ContactQueueId, Rank};
use crate::id::{ContactMethodId, IncidentNumber, PageSourceId, RecipientId, UserId, zero_if_none};
use crate::incident::PageId;
use crate::notification::id::NotificationId;
use crate::notification::limits::{CLOCK_SKEW_MAX, DEDUPLICATED_RESPONSE_TIMEOUT, PROVIDER_TIMEOUT_MAX};
use crate::notification::page::PageContact;
use crate::notification::purpose::Purpose;
use crate::user::{Channel, Urgency};

/// The state of the notify stage. It does not keep notifications that have ended.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct State {
    /// The format that the installation has switched to; 0: the first.
    pub format: u16,
    /// Number of restores from a backup.
    pub epoch: u32,
    /// Pages with an open notification, or that are not settled.
    pub pages: OrdMap<PageId, Arc<Page>>,
    /// Planned or claimed.
    pub notifications: OrdMap<NotificationId, Arc<Notification>>,
    /// Index of `pages`.
    pub by_incident: OrdSet<(Option<IncidentNumber>, PageId)>,
    /// Queues that are not idle.
    pub queues: OrdMap<ContactQueueId, ContactQueue>,
    /// When each contact method of a channel may get its next notification of a rank. Those that may get none are left
    /// out.
    pub ready: OrdMap<(Channel, Rank), OrdSet<(Timestamp, ContactMethodId)>>,
    /// Open claims, by the time at which they expire.
    pub claims: OrdSet<(Timestamp, NotificationId)>,
    /// Bundling windows, by their end.
    pub bundle_windows: OrdSet<(Timestamp, ContactQueueId, Rank)>,
    /// Queues whose messages are counted, by the end of their hour.
    pub hours: OrdSet<(Timestamp, ContactQueueId)>,
    /// When a recipient was last paged for a source.
    pub last_paged: OrdMap<(PageSourceId, RecipientId), Timestamp>,
    /// The same by time, for removing old entries.
    pub last_paged_order: OrdSet<(Timestamp, PageSourceId, RecipientId)>,
    /// Pages that await a delivery report, by the time when that ends.
    pub awaited_reports: OrdSet<(Timestamp, PageId)>,
    /// Pages by [`Page::check_at`].
    pub page_checks: OrdSet<(Timestamp, PageId)>,
    /// The number of the latest note about a message.
    pub message_notes: u64,
    /// Totals since the installation was created.
    pub counts: Counts,
}

/// A request to a user to respond to an incident.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Page {
    /// `None`: a test, or a message about a shift.
    #[serde(with = "zero_if_none")]
    pub number: Option<IncidentNumber>,
    #[serde(rename = "service")]
    pub source: PageSourceId,
    #[serde(rename = "user")]
    pub recipient: RecipientId,
    /// Of the incident at that time. Without one it is high, unless the message only brings a code.
    pub urgency: Urgency,
    #[serde(default, skip_serializing_if = "Purpose::is_triggered")]
    pub purpose: Purpose,
    pub at: Timestamp,
    /// Whether the user may know already: a message of this or another page has an unknown outcome.
    pub may_repeat: bool,
    /// Numbers of its open notifications, ascending.
    pub open: Vec<u32>,
    /// Number of the next notification.
    pub next: u32,
    /// Unused contact methods, for when the outcome of a message is unknown.
    pub spare: Vec<PageContact>,
    /// Contact methods whose notification has ended.
    pub tried: Vec<ContactMethodId>,
    /// Whether a provider accepted a message.
    pub reached: bool,
    /// Whether a message has an unknown outcome.
    pub unknown: bool,
    /// Whether the incidents stage was given the result.
    pub settled: bool,
    /// Accepted messages that the provider may still report as not delivered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub awaiting: Vec<AwaitedReport>,
    /// Whether a message was accepted that nobody will report as not delivered.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub delivered: bool,
    /// When it is checked for a provider that keeps it waiting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_at: Option<Timestamp>,
}

/// A message whose delivery report is awaited.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AwaitedReport {
    /// The provider's id of the message.
    pub receipt: Arc<str>,
    /// Without a report by then, it counts as delivered.
    pub until: Timestamp,
}

/// An open notification: one planned message to one contact method.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Notification {
    pub contact: PageContact,
    /// Sent at once and unbundled, as a service's first page is.
    pub alone: bool,
    /// Whether the user may know already, from a message with an unknown outcome.
    pub may_repeat: bool,
    pub due: Timestamp,
    /// Number of attempts to send it, including one in progress.
    pub attempts: u32,
    /// When it was first claimed.
    pub first_tried: Option<Timestamp>,
    /// Why the latest attempt failed or, if there has been none, why it was postponed. Older releases drop it from
    /// snapshots, which at worst costs one more retry of a superseded page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<Arc<str>>,
    pub progress: Progress,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Progress {
    /// Waits until it is due.
    Planned,
    /// A process is sending it.
    Claimed {
        process: Uuid,
        /// Sending must begin before this.
        deadline: Timestamp,
    },
}

/// The next notification of a channel.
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
    pub channel: Channel,
}

/// Totals since the installation was created.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Counts {
    /// Pages received from the incidents stage.
    pub pages: u64,
    pub planned: u64,
    /// Each claim of a notification counts.
    pub claimed: u64,
    /// Each retry of a notification counts.
    pub postponed: u64,
    /// Notifications that a provider accepted.
    pub sent: u64,
    /// Notifications that were given up.
    pub failed: u64,
    /// Notifications with an unknown outcome.
    pub unknown: u64,
    /// Notifications that were no longer needed.
    pub cancelled: u64,
    /// Pages that reached nobody.
    pub unreached: u64,
}

impl State {
    /// When the next claim expires, or a page is checked: that has to be decided without any input.
    pub fn next_due(&self) -> Option<Timestamp> {
        let claim = self.claims.get_min().map(|(overdue, _)| *overdue);
        let check = self.page_checks.get_min().map(|(at, _)| *at);
        // These are due immediately, whatever the clock said before the restore.
        let restored = self.earlier_epoch_notifications().next().map(|_| Timestamp::EPOCH);
        [claim, check, restored].into_iter().flatten().min()
    }

    /// Whether every server runs 0.5.0 or later, so that the facts of that release may be written.
    pub(crate) fn has_format_8(&self) -> bool {
        self.format >= crate::format::FORMAT_8
    }

    /// Notifications from before the latest restore that have not been ended yet.
    pub(crate) fn earlier_epoch_notifications(&self) -> impl Iterator<Item = NotificationId> {
        self.notifications.keys().copied().take_while(|id| id.page().epoch() < self.epoch)
    }

    /// The claims of a failed process that others may take over. It may only be suspended and still send them, so this is
    /// limited to idempotent channels.
    pub fn releasable_claims(&self, failed_process: Uuid) -> impl Iterator<Item = NotificationId> {
        let releasable =
            move |claim: &OpenClaim| claim.process == failed_process && claim.channel.is_idempotent();
        self.open_claims().filter(releasable).map(|claim| claim.id)
    }

    /// In order of expiry.
    pub fn open_claims(&self) -> impl Iterator<Item = OpenClaim> {
        self.claims.iter().filter_map(|(_, id)| {
            let notification = self.notifications.get(id)?;
            let Progress::Claimed { process, .. } = notification.progress else { return None };
            Some(OpenClaim { id: *id, process, channel: notification.contact.channel })
        })
    }

    /// When a process with this capacity, per channel, can next send something. In the past if something waits.
    pub(crate) fn next_send(&self, channels: &[(Channel, usize)]) -> Option<Timestamp> {
        let with_room = channels.iter().filter(|(_, room)| *room > 0);
        let none = BTreeSet::new();
        with_room.filter_map(|(channel, _)| self.first_send(*channel, &none)).map(|first| first.at).min()
    }

    /// The earliest notification of this channel, except for contact methods whose next one is among `leaves`. Checks
    /// few more contact methods than `leaves` has entries.
    pub fn first_send(&self, channel: Channel, leaves: &BTreeSet<NotificationId>) -> Option<FirstSend> {
        let ranks = [Rank::Urgent, Rank::Ordinary].into_iter();
        ranks.filter_map(|rank| self.sends(channel, rank, leaves).next()).min_by_key(|first| first.at)
    }

    /// The same in the order of sending: of what is due at `now`, urgent notifications come first.
    pub fn next_claim(
        &self,
        channel: Channel,
        leaves: &BTreeSet<NotificationId>,
        now: Timestamp,
    ) -> Option<FirstSend> {
        self.next_claim_where(channel, leaves, now, |_| true)
    }

    /// The same among those for which there is room.
    pub fn next_claim_where(
        &self,
        channel: Channel,
        leaves: &BTreeSet<NotificationId>,
        now: Timestamp,
        has_room: impl Fn(&FirstSend) -> bool,
    ) -> Option<FirstSend> {
        let first = |rank| self.sends(channel, rank, leaves).find(&has_room);
        let urgent = first(Rank::Urgent);
        let earliest = || urgent.into_iter().chain(first(Rank::Ordinary)).min_by_key(|first| first.at);
        urgent.filter(|first| first.at <= now).or_else(earliest)
    }

    /// The next notification of each contact method and rank that is due, in the order of sending.
    pub fn due_sends(
        &self,
        channel: Channel,
        leaves: &BTreeSet<NotificationId>,
        now: Timestamp,
    ) -> impl Iterator<Item = FirstSend> {
        let due = move |rank| self.sends(channel, rank, leaves).take_while(move |send| send.at <= now);
        due(Rank::Urgent).chain(due(Rank::Ordinary))
    }

    /// The next notification of this rank of each contact method, the earliest first.
    fn sends(
        &self,
        channel: Channel,
        rank: Rank,
        leaves: &BTreeSet<NotificationId>,
    ) -> impl Iterator<Item = FirstSend> {
        self.ready.get(&(channel, rank)).into_iter().flatten().filter_map(move |(at, contact)| {
            let (_, id) = self.queues.get(&(channel, *contact))?.of(rank).first()?;
            (!leaves.contains(&id)).then_some(FirstSend { at: *at, rank, contact: *contact, id })
        })
    }

    /// Pages about an incident, or those about none, in order of paging.
    pub(crate) fn pages_of(&self, number: Option<IncidentNumber>) -> impl Iterator<Item = PageId> {
        let pages = self.by_incident.range((number, PageId::new(0, 0))..);
        pages.take_while(move |(of, _)| *of == number).map(|(_, page)| *page)
    }

    pub fn rank(&self, id: NotificationId) -> Rank {
        self.pages.get(&id.page()).map_or(Rank::Ordinary, |page| page.rank())
    }

    /// Until when earlier messages to the same contact method hold back a planned notification.
    pub(crate) fn held_until(&self, id: NotificationId) -> Option<Timestamp> {
        let message = self.notifications.get(&id).filter(|it| it.is_planned() && !it.alone)?;
        let queue = self.queues.get(&message.queue_id())?;
        queue.of(self.rank(id)).window_end.filter(|end| *end > message.due)
    }

    /// Whether a contact method has got as many messages as it may get within an hour.
    pub(crate) fn is_limited(&self, id: ContactQueueId, now: Timestamp) -> bool {
        self.queues.get(&id).is_some_and(|queue| queue.is_limited(id.0, now))
    }
}

impl Notification {
    pub(crate) fn queue_id(&self) -> ContactQueueId {
        (self.contact.channel, self.contact.id)
    }

    /// Whether no process is sending it.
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

    /// Ids of its open notifications.
    pub(crate) fn open_ids(&self, page: PageId) -> impl Iterator<Item = NotificationId> {
        self.open.iter().map(move |n| NotificationId::new(page, *n))
    }
}

/// When a claim with this deadline expires. Where the receiver does not recognise repeats, the claiming process has an
/// answer by then, whatever its clock shows. Where it does, an earlier time is good enough.
pub fn claim_expires_at(deadline: Timestamp, channel: Channel) -> Timestamp {
    let response_timeout =
        if channel.spec().deduplicates { DEDUPLICATED_RESPONSE_TIMEOUT } else { PROVIDER_TIMEOUT_MAX };
    deadline.plus(response_timeout).plus(CLOCK_SKEW_MAX)
}
