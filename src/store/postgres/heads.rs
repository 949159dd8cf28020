//! The heads of journals that are known to be replicated, and whether a later head continues them.

use std::collections::{BTreeMap, VecDeque};

use pd_base::mutex::Mutex;
use uuid::Uuid;

use crate::journal::{Entry, Extent, JournalName, ReadResult, Seq};

/// How much of what a process has just appended to a journal is kept for its own stages, which read it next.
const RECENT_BYTES_MAX: usize = 1 << 20;
const RECENT_ENTRIES_MAX: usize = 64;

/// The default is that of a journal which was never written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Head {
    pub(super) first: Seq,
    pub(super) next: Seq,
    /// The id of the entry before `next`; nil if there never was one.
    pub(super) last: Uuid,
    pub(super) closed: bool,
}

impl Head {
    /// What is lost, if a later head does not continue this one. `in_last_slot` is the id that the slot of this head's
    /// last entry has now.
    pub(super) fn loss(&self, later: &Self, in_last_slot: Option<Uuid>) -> Option<String> {
        if later.next < self.next {
            return Some(format!("had reached entry {} but now ends at {}", self.next, later.next));
        }
        let found = if later.next == self.next { Some(later.last) } else { in_last_slot };
        if found.is_some_and(|id| id != self.last) {
            return Some(format!("now has different entries before {}", self.next));
        }
        (self.closed && (!later.closed || later.next != self.next))
            .then(|| "was closed but is open again".to_owned())
    }
}

/// A look at a head without a fence.
#[derive(Clone, Copy)]
pub(super) struct Peek {
    pub(super) proven_before: Head,
    pub(super) observed: Head,
}

#[derive(Debug, Default)]
pub(super) struct ProvenHeads(Mutex<BTreeMap<JournalName, Proven>>);

#[derive(Debug, Default)]
struct Proven {
    head: Head,
    /// The entries just before `head.next`.
    recent: VecDeque<Entry>,
}

impl ProvenHeads {
    pub(super) fn of(&self, log: &JournalName) -> Head {
        self.0.lock().get(log).map(|proven| proven.head).unwrap_or_default()
    }

    /// Answers a read from memory, if the entries are here, and the database has just shown the head that was proven when
    /// it was asked, or the one that is proven now.
    pub(super) fn recall(
        &self,
        log: &JournalName,
        peek: Peek,
        from: Seq,
        bytes_max: usize,
    ) -> Option<ReadResult> {
        let (heads, unwritten) = (self.0.lock(), Proven::default());
        let Proven { head, recent } = heads.get(log).unwrap_or(&unwritten);
        if ![peek.proven_before, *head].contains(&peek.observed) || from < head.first {
            return None;
        }
        let skipped = recent.len().checked_sub(usize::try_from(head.next.0.checked_sub(from.0)?).ok()?)?;
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for entry in recent.range(skipped..) {
            bytes += entry.body.len();
            if !entries.is_empty() && bytes > bytes_max {
                break;
            }
            entries.push(entry.clone());
        }
        Some(Extent { first: head.first, next: head.next, bytes: 0, closed: head.closed }.run(from, entries))
    }

    /// Records that this process has appended an entry in this slot.
    pub(super) fn appended(&self, log: &JournalName, at: Seq, entry: Entry) {
        let mut heads = self.0.lock();
        let Proven { head, recent } = heads.entry(log.clone()).or_default();
        // Otherwise a read has seen it first.
        if head.next == at {
            (head.next, head.last) = (at.next(), entry.id);
            recent.push_back(entry);
            while recent.len() > RECENT_ENTRIES_MAX
                || recent.iter().map(|entry| entry.body.len()).sum::<usize>() > RECENT_BYTES_MAX
            {
                recent.pop_front();
            }
        }
    }

    /// Answers may arrive out of order, so a head only moves on.
    pub(super) fn advance(&self, log: &JournalName, head: Head) {
        if head == Head::default() {
            return;
        }
        let mut heads = self.0.lock();
        // A dropped journal needs no watching, and there is one more for each door.
        if head.closed && head.first == head.next {
            heads.remove(log);
            return;
        }
        let Proven { head: known, recent } = heads.entry(log.clone()).or_default();
        if head.next > known.next {
            (known.next, known.last) = (head.next, head.last);
            recent.clear();
        }
        known.first = known.first.max(head.first);
        known.closed |= head.closed;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ids_and_a_shorter_journal_prove_a_loss() {
        let id = Uuid::from_u128;
        let head = |next, last, closed| Head { first: Seq::FIRST, next: Seq(next), last: id(last), closed };
        for (proven, later, in_last_slot, is_lost) in [
            (Head::default(), head(3, 3, false), None, false),
            (head(5, 5, false), head(5, 5, true), Some(id(5)), false),
            (head(5, 5, false), head(9, 9, false), Some(id(5)), false),
            // Truncated while this process was suspended.
            (head(5, 5, false), head(900, 9, false), None, false),
            (head(5, 5, false), Head::default(), None, true),
            (head(5, 5, false), head(4, 4, false), None, true),
            (head(5, 5, false), head(5, 50, false), Some(id(50)), true),
            (head(5, 5, false), head(9, 9, false), Some(id(50)), true),
            (head(5, 5, true), head(5, 5, false), Some(id(5)), true),
            (head(5, 5, true), head(6, 6, true), Some(id(5)), true),
        ] {
            assert_eq!(proven.loss(&later, in_last_slot).is_some(), is_lost, "{proven:?} {later:?}");
        }
    }
}
