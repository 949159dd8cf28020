//! Claims: due notifications go to the process that has capacity for them.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;
use uuid::Uuid;

use super::Draft;
use crate::id::ContactMethodId;
use crate::notify::limits::{BUNDLE_MAX, CLAIM_DEADLINE};
use crate::notify::queue::{Rank, RankQueue};
use crate::notify::state::FirstSend;
use crate::notify::{Fact, NotificationId};
use crate::user::Channel;

impl Draft {
    /// Claims what is due, urgent notifications first and then the oldest, up to the capacity and except for `leaves`.
    pub(super) fn claim(
        &mut self,
        process: Uuid,
        channels: &[(Channel, usize)],
        leaves: &BTreeSet<NotificationId>,
    ) {
        for (channel, room) in channels {
            let mut room = *room;
            while room > 0
                && let Some(next) =
                    self.state.next_claim(*channel, leaves, self.now).filter(|next| next.at <= self.now)
            {
                let bundles = self.next_of(*channel, next, room, leaves);
                if bundles.is_empty() {
                    break;
                }
                for ids in bundles {
                    room -= 1;
                    self.claim_one(process, ids);
                }
            }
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
        for contact in contacts {
            let due = |rank| {
                let (at, id) = self.state.queues.get(&(channel, *contact))?.of(rank).first()?;
                (at <= self.now && !leaves.contains(&id)).then_some(FirstSend {
                    at,
                    rank,
                    contact: *contact,
                    id,
                })
            };
            let Some(next) = due(Rank::Urgent).or_else(|| due(Rank::Ordinary)) else { continue };
            for ids in self.next_of(channel, next, 1, leaves) {
                self.claim_one(process, ids);
            }
        }
    }

    fn claim_one(&mut self, process: Uuid, ids: Vec<NotificationId>) {
        let deadline = self.now.plus(CLAIM_DEADLINE);
        self.emit(Fact::NotificationsClaimed { ids: ids.clone(), process, deadline, at: self.now });
        self.note_claim(&ids);
    }

    /// The next messages to a contact method, at most `room`: one that goes alone; or else the next one or, where the
    /// channel bundles, all that is due, in bundles (several only if more than [`BUNDLE_MAX`] wait). Whatever earlier
    /// messages hold back comes with it, the urgent first.
    fn next_of(
        &self,
        channel: Channel,
        next: FirstSend,
        room: usize,
        leaves: &BTreeSet<NotificationId>,
    ) -> Vec<Vec<NotificationId>> {
        let Some(queue) = self.state.queues.get(&(channel, next.contact)) else { return Vec::new() };
        let alone = queue.of(next.rank).alone.get_min().copied();
        if let Some((_, id)) = alone.filter(|(due, id)| *due <= self.now && !leaves.contains(id)) {
            return vec![vec![id]];
        }
        let due = |rank| due(queue.of(rank), self.now, leaves);
        if !channel.spec().bundles {
            return due(next.rank).take(1).map(|id| vec![id]).collect();
        }
        let all = due(Rank::Urgent).chain(due(Rank::Ordinary));
        let all: Vec<_> = all.take(room.saturating_mul(BUNDLE_MAX)).collect();
        all.chunks(BUNDLE_MAX).map(<[_]>::to_vec).collect()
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
