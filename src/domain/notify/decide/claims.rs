//! Claims: due notifications go to the process that has capacity for them.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;
use uuid::Uuid;

use super::Draft;
use crate::id::ContactMethodId;
use crate::notification::id::NotificationId;
use crate::notification::limits::CLAIM_DEADLINE;
use crate::notify::Fact;
use crate::notify::queue::{Rank, RankQueue};
use crate::notify::state::FirstSend;
use crate::user::Channel;

impl Draft {
    /// Claims what is due, urgent notifications first and then the oldest, up to the capacity and except for `leaves`.
    pub(super) fn claim(
        &mut self,
        process: Uuid,
        channels: &[(Channel, usize)],
        leaves: &BTreeSet<NotificationId>,
    ) {
        for &(channel, mut room) in channels {
            // The first bundle starts a window, which would hold back the others, so they are chosen together.
            let mut chosen = Vec::new().into_iter();
            self.budget.repeat(self, |draft| {
                if chosen.len() == 0 && room > 0 {
                    let next = draft.state.next_claim(channel, leaves, draft.now);
                    let Some(next) = next.filter(|next| next.at <= draft.now) else { return false };
                    chosen = draft.next_messages(channel, next, room, leaves).into_iter();
                }
                let Some(ids) = chosen.next() else { return false };
                room -= 1;
                draft.claim_one(process, ids);
                true
            });
        }
    }

    /// Claims the next message of each of these contact methods, if one is due.
    pub(super) fn claim_for(
        &mut self,
        process: Uuid,
        channel: Channel,
        contacts: &[ContactMethodId],
        leaves: &BTreeSet<NotificationId>,
    ) {
        self.budget.for_each(self, contacts.iter().copied(), |draft, contact| {
            let due = |rank| {
                let (at, id) = draft.state.queues.get(&(channel, contact))?.of(rank).first()?;
                (at <= draft.now && !leaves.contains(&id)).then_some(FirstSend { at, rank, contact, id })
            };
            let Some(next) = due(Rank::Urgent).or_else(|| due(Rank::Ordinary)) else { return };
            for ids in draft.next_messages(channel, next, 1, leaves) {
                draft.claim_one(process, ids);
            }
        });
    }

    fn claim_one(&mut self, process: Uuid, ids: Vec<NotificationId>) {
        let deadline = self.now.plus(CLAIM_DEADLINE);
        self.emit(Fact::NotificationsClaimed { ids: ids.clone(), process, deadline, at: self.now });
        self.note_claim(&ids);
    }

    /// The next messages to a contact method, at most `room`: one that goes alone; or else the next one or, where the
    /// channel bundles, all that is due, in bundles (several only if one is too small). Whatever earlier
    /// messages hold back comes with it, the urgent first.
    fn next_messages(
        &self,
        channel: Channel,
        next: FirstSend,
        room: usize,
        leaves: &BTreeSet<NotificationId>,
    ) -> Vec<Vec<NotificationId>> {
        let Some(queue) = self.state.queues.get(&(channel, next.contact)) else { return Vec::new() };
        let of_rank = queue.of(next.rank);
        let mut messages = Vec::new();
        let alone = of_rank.alone.get_min().filter(|(due, id)| *due <= self.now && !leaves.contains(id));
        if let Some(&(alone_due, id)) = alone {
            messages.push(vec![id]);
            // It starts a window, which must not hold back older notifications that have just waited for one.
            let is_released = of_rank.window_end.is_none_or(|end| end <= self.now);
            let has_older = of_rank.waiting.get_min().is_some_and(|(due, _)| *due < alone_due);
            if !(channel.spec().bundles && is_released && has_older) {
                return messages;
            }
        }
        let due = |rank| due(queue.of(rank), self.now, leaves);
        if !channel.spec().bundles {
            return due(next.rank).take(1).map(|id| vec![id]).collect();
        }
        let all = due(Rank::Urgent).chain(due(Rank::Ordinary));
        let room = room.saturating_sub(messages.len());
        let all: Vec<_> = all.take(room.saturating_mul(self.budget.bundle_max)).collect();
        messages.extend(all.chunks(self.budget.bundle_max).map(<[_]>::to_vec));
        messages
    }
}

/// What waits and is due, the oldest first.
fn due(
    queue: &RankQueue,
    now: Timestamp,
    leaves: &BTreeSet<NotificationId>,
) -> impl Iterator<Item = NotificationId> {
    let due = queue.waiting.iter().take_while(move |(due, _)| *due <= now);
    due.map(|(_, id)| *id).filter(|id| !leaves.contains(id))
}
