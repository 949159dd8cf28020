//! Tracks each journal's proven head, which is the latest head known to be replicated, and checks that later heads
//! are consistent with it.

use std::collections::{BTreeMap, VecDeque};

use pd_base::mutex::Mutex;
use uuid::Uuid;

use crate::journal::{Entry, Extent, JournalName, ReadResult, Seq};

/// Maximum size, in bytes, of each journal's cache of recently appended entries. The cache exists because this
/// process's stages read those entries right after they are appended.
const RECENT_BYTES_MAX: usize = 1 << 20;
const RECENT_ENTRIES_MAX: usize = 64;

/// The head of a journal. The default value describes a journal that was never written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Head {
    pub(super) first: Seq,
    pub(super) next: Seq,
    /// The ID of the entry before `next`, or nil if there never was one.
    pub(super) last: Uuid,
    pub(super) closed: bool,
}

impl Head {
    /// Returns a description of the data loss if `later` is not a continuation of this head. `in_last_slot` is the
    /// ID of the entry that is currently in this head's last slot.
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

/// The result of reading a head without a fence.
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

    /// Serves a read from the cache, or returns `None` if that is not possible. The requested entries must be
    /// cached. In addition, the head that `peek` observed in the database must equal either the current proven head
    /// or the proven head from before the peek.
    pub(super) fn recall(
        &self,
        log: &JournalName,
        peek: Peek,
        from: Seq,
        bytes_max: usize,
    ) -> Option<ReadResult> {
        let heads = self.0.lock();
        let unwritten = Proven::default();
        let Proven { head, recent } = heads.get(log).unwrap_or(&unwritten);
        if ![peek.proven_before, *head].contains(&peek.observed) || from < head.first {
            return None;
        }
        let skipped = recent.len().checked_sub(usize::try_from(head.next.0.checked_sub(from.0)?).ok()?)?;
        let mut entries = Vec::new();
        let mut bytes = 0;
        for entry in recent.range(skipped..) {
            bytes += entry.body.len();
            if !entries.is_empty() && bytes > bytes_max {
                break;
            }
            entries.push(entry.clone());
        }
        Some(Extent { first: head.first, next: head.next, bytes: 0, closed: head.closed }.run(from, entries))
    }

    /// Records that this process appended `entry` at slot `at`.
    pub(super) fn appended(&self, log: &JournalName, at: Seq, entry: Entry) {
        let mut heads = self.0.lock();
        let Proven { head, recent } = heads.entry(log.clone()).or_default();
        // If the head has already advanced, a read saw this entry first and there is nothing to record.
        if head.next == at {
            head.next = at.next();
            head.last = entry.id;
            recent.push_back(entry);
            while recent.len() > RECENT_ENTRIES_MAX
                || recent.iter().map(|entry| entry.body.len()).sum::<usize>() > RECENT_BYTES_MAX
            {
                recent.pop_front();
            }
        }
    }

    /// Records a proven head. Responses may arrive out of order, so the head only ever moves forward.
    pub(super) fn advance(&self, log: &JournalName, head: Head) {
        if head == Head::default() {
            return;
        }
        let mut heads = self.0.lock();
        // Forget dropped journals, which need no tracking. Every intake eventually leaves dropped journals behind,
        // so they would otherwise accumulate.
        if head.closed && head.first == head.next {
            heads.remove(log);
            return;
        }
        let Proven { head: known, recent } = heads.entry(log.clone()).or_default();
        if head.next > known.next {
            known.next = head.next;
            known.last = head.last;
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
    fn data_loss_is_detected_when_head_regresses_or_entry_id_changes() {
        let id = Uuid::from_u128;
        let head = |next, last, closed| Head { first: Seq::FIRST, next: Seq(next), last: id(last), closed };
        for (proven, later, in_last_slot, is_lost) in [
            (Head::default(), head(3, 3, false), None, false),
            (head(5, 5, false), head(5, 5, true), Some(id(5)), false),
            (head(5, 5, false), head(9, 9, false), Some(id(5)), false),
            // The journal was truncated while this process was suspended.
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
