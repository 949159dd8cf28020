//! Keeps a stage's latest entries in memory, for a reader that needs them after the store has failed.

use std::collections::BTreeMap;
use std::ops::Range;

use pd_store::journal::{Entry, Seq};

/// The oldest entries are dropped beyond this size.
const BYTES_MAX: usize = 8 << 20;

#[derive(Default)]
pub struct RecentEntries {
    /// The first entry that the reader needs. Nothing is kept without a reader.
    needed_from: Option<Seq>,
    entries: BTreeMap<Seq, Entry>,
    bytes: usize,
}

impl RecentEntries {
    pub(crate) fn keep_from(&mut self, first: Seq) {
        self.needed_from = Some(first);
        while let Some(oldest) = self.entries.first_entry()
            && (*oldest.key() < first || self.bytes > BYTES_MAX)
        {
            self.bytes -= oldest.remove().body.len();
        }
    }

    pub(crate) fn insert(&mut self, seq: Seq, entry: &Entry) {
        let Some(first) = self.needed_from else { return };
        if self.entries.insert(seq, entry.clone()).is_none() {
            self.bytes += entry.body.len();
        }
        self.keep_from(first);
    }

    /// Returns the last entries of the range, in order and without gaps, up to a total size.
    pub(crate) fn tail(&self, range: Range<Seq>, bytes_max: usize) -> Vec<(Seq, Entry)> {
        let mut tail = Vec::new();
        let mut bytes = 0;
        for seq in (range.start.0..range.end.0).rev().map(Seq) {
            let Some(entry) = self.entries.get(&seq) else { break };
            bytes += entry.body.len();
            if bytes > bytes_max {
                break;
            }
            tail.push((seq, entry.clone()));
        }
        tail.reverse();
        tail
    }
}
