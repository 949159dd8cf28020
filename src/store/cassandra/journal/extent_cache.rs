//! Caches what a handle has learned about each journal's extent. The cached bounds only ever increase.

use std::collections::BTreeMap;

use pd_base::mutex::Mutex;

use super::JournalName;

#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct Bounds {
    pub(super) registered: bool,
    /// All slots below this one are truncated.
    pub(super) first: u64,
    /// All slots below this one are written.
    pub(super) next: u64,
    /// Total size of the bodies below `next`, counted from some slot at or before `first`.
    pub(super) total: u64,
    /// If the journal is closed, the first slot that will never be written.
    pub(super) tail: Option<u64>,
    /// Approximate size of a body in bytes, or 0 if unknown. This is the larger of the stored and decompressed
    /// sizes.
    pub(super) body: u64,
}

#[derive(Debug, Default)]
pub(super) struct ExtentCache(Mutex<BTreeMap<JournalName, Bounds>>);

impl ExtentCache {
    pub(super) fn bounds(&self, log: &JournalName) -> Bounds {
        self.0.lock().get(log).copied().unwrap_or_default()
    }

    fn update(&self, log: &JournalName, change: impl FnOnce(&mut Bounds)) {
        let mut known = self.0.lock();
        change(known.entry(log.clone()).or_default());
    }

    pub(super) fn registered(&self, log: &JournalName) {
        self.update(log, |bounds| bounds.registered = true);
    }

    /// Records that all slots below `next` are written, and that their bodies add up to `total` bytes.
    pub(super) fn written(&self, log: &JournalName, next: u64, total: u64) {
        self.update(log, |bounds| {
            if next > bounds.next {
                bounds.next = next;
                bounds.total = total;
            }
        });
    }

    /// Records that all slots below `first` are truncated, which implies that they were written.
    pub(super) fn truncated(&self, log: &JournalName, first: u64) {
        self.update(log, |bounds| bounds.first = bounds.first.max(first));
    }

    pub(super) fn closed(&self, log: &JournalName, tail: u64) {
        self.update(log, |bounds| bounds.tail = Some(tail));
    }

    /// Updates the average body size from a run of entries that was just read.
    pub(super) fn sized(&self, log: &JournalName, bodies: usize, bytes: usize) {
        if let Some(average) = bytes.checked_div(bodies) {
            self.update(log, |bounds| bounds.body = average as u64);
        }
    }

    pub(super) fn forget(&self, log: &JournalName) {
        self.0.lock().remove(log);
    }
}
