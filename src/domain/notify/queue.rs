//! Per-contact-method queues. Each queue tracks which notifications are waiting, their order, and how long they are
//! delayed by earlier messages.
//!
//! All notification indexes are updated in this module.

use std::sync::Arc;

use imbl::OrdSet;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::state::{Notification, Progress, State, claim_expires_at};
use crate::id::ContactMethodId;
use crate::notification::id::NotificationId;
use crate::notification::limits::{
    BUNDLE_WINDOW, CALL_WINDOW, CLOCK_SKEW_MAX, CONTACT_CLAIMS_MAX, HOUR, LIMITED_URGENT_WINDOW,
};
use crate::notification::purpose::Purpose;
use crate::notify::legacy::QueueRules;
use crate::user::{Channel, Urgency};

/// The priority class of a notification. Urgent notifications never wait for ordinary ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rank {
    /// Notifications that ask a user to respond to a high-urgency incident, and team channel posts about such an
    /// incident.
    Urgent,
    /// Low-urgency pages, reminders, status updates, tests and events.
    Ordinary,
}

impl Rank {
    pub(super) fn of(purpose: Purpose, urgency: Urgency) -> Self {
        let can_be_urgent = purpose.escalates() || matches!(purpose, Purpose::Responder | Purpose::Post);
        if can_be_urgent && urgency == Urgency::High { Self::Urgent } else { Self::Ordinary }
    }
}

pub(crate) type ContactQueueId = (Channel, ContactMethodId);

/// The notifications queued for one contact method.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ContactQueue {
    pub urgent: RankQueue,
    pub ordinary: RankQueue,
    /// Number of claimed notifications.
    pub claimed: u32,
    /// The hourly message count. Set only on channels with an hourly limit.
    pub hour: Option<Hour>,
}

/// A contact method's queued notifications of one rank.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct RankQueue {
    /// Notifications that are sent immediately and unbundled.
    pub alone: OrdSet<(Timestamp, NotificationId)>,
    /// All other notifications. They are bundled if the channel supports it.
    pub waiting: OrdSet<(Timestamp, NotificationId)>,
    /// The end of the bundling window. Until then, only the notifications in `alone` are sent.
    pub window_end: Option<Timestamp>,
    /// This queue's entry in [`State::ready`].
    pub ready: Option<Timestamp>,
}

/// Counts the messages to a contact method within one hour.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Hour {
    /// The end of the hour. The hour begins with the first message.
    pub end: Timestamp,
    /// Number of messages that were accepted, or may have been.
    pub sent: u32,
    /// Messages that are being sent, each identified by its first notification.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sending: Vec<NotificationId>,
    /// How many of the messages in `sent` and `sending` are a service's first page. `None` before format 8, which
    /// does not count them separately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_pages: Option<u32>,
}

impl Hour {
    fn starting_at(start: Timestamp) -> Self {
        Self { end: start.plus(HOUR), sent: 0, sending: Vec::new(), first_pages: None }
    }

    fn has_reached(&self, max: u32) -> bool {
        u32::try_from(self.sending.len()).unwrap_or(u32::MAX).saturating_add(self.sent) >= max
    }
}

impl ContactQueue {
    pub fn of(&self, rank: Rank) -> &RankQueue {
        match rank {
            Rank::Urgent => &self.urgent,
            Rank::Ordinary => &self.ordinary,
        }
    }

    fn of_mut(&mut self, rank: Rank) -> &mut RankQueue {
        match rank {
            Rank::Urgent => &mut self.urgent,
            Rank::Ordinary => &mut self.ordinary,
        }
    }

    pub(super) fn is_limited(&self, channel: Channel, now: Timestamp) -> bool {
        let hour = self.hour.as_ref().filter(|hour| hour.end > now);
        hour.zip(channel.spec().hourly_max).is_some_and(|(hour, max)| hour.has_reached(max))
    }

    /// Whether the hourly limit also applies to a service's first page. Bundles do not count here, or a flood from
    /// one service would delay the pages of all others.
    pub(super) fn limits_first_pages(&self, channel: Channel, now: Timestamp) -> bool {
        let first_pages = self.hour.as_ref().and_then(|hour| hour.first_pages);
        let has_room = first_pages.zip(channel.spec().hourly_max).is_some_and(|(count, max)| count < max);
        self.is_limited(channel, now) && !has_room
    }

    /// Whether the urgent bundling window ends further in the future than any window can last. If so, the clock was
    /// set back after the window began.
    pub(super) fn has_window_from_future(&self, channel: Channel, now: Timestamp) -> bool {
        let longest = if self.is_limited(channel, now) { LIMITED_URGENT_WINDOW } else { CALL_WINDOW };
        self.urgent.window_end > Some(now.plus(longest + CLOCK_SKEW_MAX))
    }

    /// Whether the contact method has reached its claim limit. If so, nothing more can be claimed until the
    /// receiver responds.
    pub(super) fn is_full(&self, channel: Channel) -> bool {
        !channel.spec().bundles && self.claimed >= CONTACT_CLAIMS_MAX
    }

    /// Whether the queue holds no state and can be removed.
    fn is_idle(&self) -> bool {
        let is_idle = |queue: &RankQueue| {
            queue.alone.is_empty() && queue.waiting.is_empty() && queue.window_end.is_none()
        };
        is_idle(&self.urgent) && is_idle(&self.ordinary) && self.claimed == 0 && self.hour.is_none()
    }
}

impl RankQueue {
    /// Returns the next notification to send, and the earliest time at which it may be sent.
    pub(super) fn first(&self) -> Option<(Timestamp, NotificationId)> {
        let alone = self.alone.get_min().copied();
        let waiting =
            self.waiting.get_min().map(|(due, id)| (self.window_end.map_or(*due, |end| end.max(*due)), *id));
        alone.into_iter().chain(waiting).min_by_key(|(at, _)| *at)
    }

    fn set(&mut self, alone: bool) -> &mut OrdSet<(Timestamp, NotificationId)> {
        if alone { &mut self.alone } else { &mut self.waiting }
    }
}

/// Adds a notification. Its page must already be in the state.
pub(super) fn insert(state: &mut State, id: NotificationId, message: Notification) {
    if let Progress::Claimed { deadline, .. } = message.progress {
        state.claims.insert((claim_expires_at(deadline, message.contact.channel), id));
    }
    let rank = state.rank(id);
    update(state, message.queue_id(), |queue| match message.progress {
        Progress::Claimed { .. } => queue.claimed += 1,
        Progress::Planned => {
            queue.of_mut(rank).set(message.alone).insert((message.due, id));
        }
    });
    state.notifications.insert(id, Arc::new(message));
}

pub(super) fn remove(state: &mut State, id: NotificationId) -> Option<Notification> {
    let message = Arc::unwrap_or_clone(state.notifications.remove(&id)?);
    if let Progress::Claimed { deadline, .. } = message.progress {
        state.claims.remove(&(claim_expires_at(deadline, message.contact.channel), id));
    }
    let rank = state.rank(id);
    update(state, message.queue_id(), |queue| match message.progress {
        Progress::Claimed { .. } => queue.claimed = queue.claimed.saturating_sub(1),
        Progress::Planned => {
            queue.of_mut(rank).set(message.alone).remove(&(message.due, id));
        }
    });
    Some(message)
}

/// Starts a bundling window when a message is claimed, so that later notifications are bundled.
pub(super) fn message_claimed(state: &mut State, ids: &[NotificationId], at: Timestamp) {
    let known = |id: &NotificationId| Some((state.rank(*id), state.notifications.get(id)?.queue_id(), *id));
    let Some((rank, queue, _)) = ids.iter().filter_map(known).min() else { return };
    let spec = queue.0.spec();
    // Notices do not count toward the bundling window or the hourly limit. Anyone can cause a notice, for example
    // by requesting a sign-in code, and that must not delay or block pages.
    let is_notice = |id: &NotificationId| {
        state.pages.get(&id.page()).is_some_and(|page| matches!(page.purpose, Purpose::Notice(_)))
    };
    if !spec.bundles || ids.iter().all(is_notice) {
        return;
    }
    let rules = QueueRules::of(state);
    let window = if spec.rings { rules.call_window } else { BUNDLE_WINDOW };
    let first = ids.first().and_then(|id| state.notifications.get(id));
    let is_first_page = first.is_some_and(|message| is_first_page(message, rank));
    let hour_end = ids
        .first()
        .filter(|_| rules.has_hourly_limits)
        .and_then(|message_id| count_message(state, rules, queue, *message_id, is_first_page, at));
    let limits_first_pages = state.limits_first_pages(queue, at);
    if limits_first_pages {
        bundle_first_pages(state, queue);
    }
    for held in held_back(state, rank) {
        // A first page takes no other urgent pages with it, so it must not restart their wait.
        let keeps_window = *held == Rank::Urgent && is_first_page && !limits_first_pages;
        match hour_end.filter(|_| !keeps_window) {
            None => start_window(state, queue, *held, at.plus(window)),
            Some(hour_end) => {
                let end = match held {
                    Rank::Urgent => hour_end.min(at.plus(LIMITED_URGENT_WINDOW)),
                    Rank::Ordinary => hour_end,
                };
                end_window(state, queue, *held);
                start_window(state, queue, *held, end.max(at.plus(window)));
            }
        }
    }
}

/// Whether a notification on a channel that bundles is a service's first page.
fn is_first_page(message: &Notification, rank: Rank) -> bool {
    message.alone && rank == Rank::Urgent
}

/// Returns the ranks that a message of this rank delays: its own rank and any less urgent one.
fn held_back(state: &State, rank: Rank) -> &'static [Rank] {
    match rank {
        Rank::Ordinary if QueueRules::of(state).has_ranks => &[Rank::Ordinary],
        Rank::Ordinary | Rank::Urgent => &[Rank::Urgent, Rank::Ordinary],
    }
}

/// Counts a claimed message toward the hourly limit. If the message reaches the limit, returns the end of the hour.
fn count_message(
    state: &mut State,
    rules: QueueRules,
    id: ContactQueueId,
    message_id: NotificationId,
    is_first_page: bool,
    at: Timestamp,
) -> Option<Timestamp> {
    let max = id.0.spec().hourly_max?;
    let known = state.queues.get(&id).and_then(|queue| queue.hour.clone());
    let mut hour = known.unwrap_or_else(|| Hour::starting_at(at));
    hour.sending.push(message_id);
    if rules.counts_first_pages {
        hour.first_pages = Some(hour.first_pages.unwrap_or(0) + u32::from(is_first_page));
    }
    let end = hour.has_reached(max).then_some(hour.end);
    set_hour(state, id, hour);
    end
}

/// Moves the urgent notifications that would have been sent unbundled to the bundled queue.
fn bundle_first_pages(state: &mut State, id: ContactQueueId) {
    let queue = state.queues.get(&id).into_iter();
    let alone: Vec<_> = queue.flat_map(|queue| queue.urgent.alone.iter()).map(|(_, id)| *id).collect();
    for id in alone {
        if let Some(message) = remove(state, id) {
            insert(state, id, Notification { alone: false, ..message });
        }
    }
}

/// Updates the hourly count once a message's outcome is known. The message counts toward the limit only if it may
/// have arrived. Does nothing unless `message_id` identifies a message that is being sent.
pub(super) fn message_ended(
    state: &mut State,
    message_id: NotificationId,
    message: &Notification,
    arrived: bool,
) {
    let id = message.queue_id();
    let known = state.queues.get(&id).and_then(|queue| queue.hour.clone());
    if let Some(mut hour) = known.filter(|hour| hour.sending.contains(&message_id)) {
        hour.sending.retain(|known| *known != message_id);
        if arrived {
            hour.sent += 1;
        } else if is_first_page(message, state.rank(message_id)) {
            hour.first_pages = hour.first_pages.map(|count| count.saturating_sub(1));
        }
        set_hour(state, id, hour);
    }
}

pub(super) fn discount_message(state: &mut State, id: ContactQueueId) {
    if let Some(hour) = state.queues.get(&id).and_then(|queue| queue.hour.clone()) {
        set_hour(state, id, Hour { sent: hour.sent.saturating_sub(1), ..hour });
    }
    end_windows(state, id);
}

pub(super) fn set_hour(state: &mut State, id: ContactQueueId, hour: Hour) {
    state.hours.insert((hour.end, id));
    update(state, id, |queue| queue.hour = Some(hour));
}

/// Handles a message that was not sent by ending the bundling windows that a message of this rank starts. This
/// releases the notifications that those windows were delaying.
pub(super) fn message_failed(state: &mut State, id: ContactQueueId, rank: Rank) {
    for held in held_back(state, rank) {
        end_window(state, id, *held);
    }
}

pub(super) fn end_windows(state: &mut State, id: ContactQueueId) {
    end_window(state, id, Rank::Urgent);
    end_window(state, id, Rank::Ordinary);
}

fn end_window(state: &mut State, id: ContactQueueId, rank: Rank) {
    if let Some(end) = state.queues.get(&id).and_then(|queue| queue.of(rank).window_end) {
        state.bundle_windows.remove(&(end, id, rank));
        update(state, id, |queue| queue.of_mut(rank).window_end = None);
    }
}

/// Starts a bundling window, unless the queue already has one.
pub(super) fn start_window(state: &mut State, id: ContactQueueId, rank: Rank, end: Timestamp) {
    if state.queues.get(&id).is_none_or(|queue| queue.of(rank).window_end.is_none()) {
        state.bundle_windows.insert((end, id, rank));
        update(state, id, |queue| queue.of_mut(rank).window_end = Some(end));
    }
}

/// Ends the bundling windows and hourly counts that have expired by `at`.
pub(super) fn end_expired(state: &mut State, at: Timestamp) {
    while let Some((_, id, rank)) = state.bundle_windows.get_min().filter(|(end, ..)| *end <= at).copied() {
        end_window(state, id, rank);
    }
    while let Some((end, id)) = state.hours.get_min().filter(|(end, _)| *end <= at).copied() {
        state.hours.remove(&(end, id));
        update(state, id, |queue| queue.hour = None);
    }
}

/// Changes a queue, updates [`State::ready`], and removes the queue if it is idle.
fn update(state: &mut State, id: ContactQueueId, change: impl FnOnce(&mut ContactQueue)) {
    let (channel, contact) = id;
    let queue = state.queues.entry(id).or_default();
    change(queue);
    let is_full = queue.is_full(channel);
    for rank in [Rank::Urgent, Rank::Ordinary] {
        let rank_queue = queue.of_mut(rank);
        let after = rank_queue.first().filter(|_| !is_full).map(|(at, _)| at);
        let before = std::mem::replace(&mut rank_queue.ready, after);
        if before != after {
            let ready = state.ready.entry((channel, rank)).or_default();
            if let Some(at) = before {
                ready.remove(&(at, contact));
            }
            if let Some(at) = after {
                ready.insert((at, contact));
            }
            if ready.is_empty() {
                state.ready.remove(&(channel, rank));
            }
        }
    }
    if queue.is_idle() {
        state.queues.remove(&id);
    }
}
