//! Assigns due notifications to a process that has the capacity to send them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_base::time::Timestamp;
use uuid::Uuid;

use super::Draft;
use crate::id::ContactMethodId;
use crate::notification::id::NotificationId;
use crate::notification::limits::{CLAIM_DEADLINE, SEPARATE_POSTS_MAX};
use crate::notification::purpose::Purpose;
use crate::notification::recipient::Recipient;
use crate::notify::Fact;
use crate::notify::queue::{Rank, RankQueue};
use crate::notify::state::{FirstSend, Page};
use crate::user::Channel;

impl Draft {
    /// Claims as many due notifications as the capacity allows, urgent ones first and then oldest first.
    /// Notifications in `excluded` are skipped.
    pub(super) fn claim(
        &mut self,
        process: Uuid,
        channels: &[(Channel, usize)],
        excluded: &BTreeSet<NotificationId>,
    ) {
        for &(channel, mut room) in channels {
            // All of a contact method's bundles are chosen up front, because claiming the first one starts a
            // bundling window that would delay the others.
            let mut chosen = Vec::new().into_iter();
            self.budget.repeat(self, |draft| {
                if chosen.len() == 0 && room > 0 {
                    let next = draft.state.next_claim(channel, excluded, draft.now);
                    let Some(next) = next.filter(|next| next.at <= draft.now) else { return false };
                    chosen = draft.next_messages(channel, next, room, excluded).into_iter();
                }
                let Some(ids) = chosen.next() else { return false };
                room -= 1;
                draft.claim_one(process, ids);
                true
            });
        }
    }

    /// Claims the next message for each of these contact methods, if one is due.
    pub(super) fn claim_for(
        &mut self,
        process: Uuid,
        channel: Channel,
        contacts: &[ContactMethodId],
        excluded: &BTreeSet<NotificationId>,
    ) {
        self.budget.for_each(self, contacts.iter().copied(), |draft, contact| {
            let due = |rank| {
                let (at, id) = draft.state.queues.get(&(channel, contact))?.of(rank).first()?;
                (at <= draft.now && !excluded.contains(&id)).then_some(FirstSend { at, rank, contact, id })
            };
            let Some(next) = due(Rank::Urgent).or_else(|| due(Rank::Ordinary)) else { return };
            for ids in draft.next_messages(channel, next, 1, excluded) {
                draft.claim_one(process, ids);
            }
        });
    }

    fn claim_one(&mut self, process: Uuid, ids: Vec<NotificationId>) {
        let deadline = self.now.plus(CLAIM_DEADLINE);
        self.emit(Fact::NotificationsClaimed { ids: ids.clone(), process, deadline, at: self.now });
        self.note_claim(&ids);
        if ids.len() == self.budget.bundle_max {
            self.release_overflow(ids[0]);
        }
    }

    /// Ends the bundling window that a full bundle has started, if urgent notifications did not fit in it. They have
    /// already waited for one window. Calls and the hourly limit keep their pace.
    fn release_overflow(&mut self, claimed: NotificationId) {
        let Some(id) = self.state.notifications.get(&claimed).map(|message| message.queue_id()) else {
            return;
        };
        let Some(queue) = self.state.queues.get(&id) else { return };
        let (channel, contact) = id;
        let has_overflow = queue.urgent.waiting.get_min().is_some_and(|(due, _)| *due <= self.now);
        let is_paced = channel.spec().rings || queue.is_limited(channel, self.now);
        if has_overflow && !is_paced && self.state.has_format_8() {
            self.emit(Fact::WindowsEnded { channel, contact });
        }
    }

    /// Chooses up to `room` messages to send to a contact method next.
    ///
    /// A notification that must be sent unbundled takes priority. Otherwise, on a channel that does not bundle, the
    /// result is the next notification. On a channel that bundles, the result contains all due notifications, with
    /// urgent ones first. This includes notifications that earlier messages were delaying. The notifications are
    /// split into several bundles only if they do not fit in one.
    fn next_messages(
        &self,
        channel: Channel,
        next: FirstSend,
        room: usize,
        excluded: &BTreeSet<NotificationId>,
    ) -> Vec<Vec<NotificationId>> {
        let Some(queue) = self.state.queues.get(&(channel, next.contact)) else { return Vec::new() };
        let rank_queue = queue.of(next.rank);
        let mut messages = Vec::new();
        let alone = rank_queue.alone.get_min().filter(|(due, id)| *due <= self.now && !excluded.contains(id));
        if let Some(&(alone_due, id)) = alone {
            messages.push(vec![id]);
            // Claiming this message starts a new bundling window. If older notifications have just waited out the
            // previous window, send them now as well, so that they are not delayed again.
            let is_released = rank_queue.window_end.is_none_or(|end| end <= self.now);
            let has_older = rank_queue.waiting.get_min().is_some_and(|(due, _)| *due < alone_due);
            if !(channel.spec().bundles && is_released && has_older) {
                return messages;
            }
        }
        let due = |rank| due(queue.of(rank), self.now, excluded);
        if !channel.spec().bundles {
            return due(next.rank).take(1).map(|id| vec![id]).collect();
        }
        let all = due(Rank::Urgent).chain(due(Rank::Ordinary));
        let room = room.saturating_sub(messages.len());
        let mut all: Vec<_> = all.take(room.saturating_mul(self.budget.bundle_max)).collect();
        let limit = messages.len() + room;
        if self.is_threaded(channel, next) {
            messages.extend(self.take_separate_posts(&mut all, room));
        }
        messages.extend(all.chunks(self.budget.bundle_max).map(<[_]>::to_vec));
        messages.truncate(limit);
        messages
    }

    fn is_threaded(&self, channel: Channel, next: FirstSend) -> bool {
        let is_team_channel = |page: &Arc<Page>| {
            matches!(Recipient::of(page.recipient, channel, next.contact), Recipient::TeamChannel(_))
        };
        channel.spec().threads && self.state.pages.get(&next.id.page()).is_some_and(is_team_channel)
    }

    /// Removes from `due` the notifications that get one message per incident, and returns those messages. A few
    /// incidents all do. Of many, only those with a status update do, so that the update reaches its thread.
    fn take_separate_posts(&self, due: &mut Vec<NotificationId>, room: usize) -> Vec<Vec<NotificationId>> {
        let page = |id: &NotificationId| self.state.pages.get(&id.page());
        let mut by_incident: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for id in due.iter() {
            by_incident.entry(page(id).and_then(|page| page.number)).or_default().push(*id);
        }
        let mut posts: Vec<_> = by_incident.into_values().collect();
        if posts.len() > SEPARATE_POSTS_MAX.min(room) {
            let is_update = |id: &NotificationId| {
                page(id).is_some_and(|page| matches!(page.purpose, Purpose::StatusUpdate { .. }))
            };
            posts.retain(|ids| ids.iter().any(is_update));
            // One message is left for the other incidents.
            posts.truncate(SEPARATE_POSTS_MAX.min(room.saturating_sub(1)));
        }
        posts.retain(|ids| ids.len() <= self.budget.bundle_max);
        due.retain(|id| !posts.iter().any(|ids| ids.contains(id)));
        posts
    }
}

/// Returns the waiting notifications that are due, oldest first.
fn due(
    queue: &RankQueue,
    now: Timestamp,
    excluded: &BTreeSet<NotificationId>,
) -> impl Iterator<Item = NotificationId> {
    let due = queue.waiting.iter().take_while(move |(due, _)| *due <= now);
    due.map(|(_, id)| *id).filter(|id| !excluded.contains(id))
}
