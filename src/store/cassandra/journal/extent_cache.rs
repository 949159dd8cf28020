//! What a handle knows of each journal without a query: bounds that only grow.

use std::collections::BTreeMap;

use pd_base::mutex::Mutex;

use super::JournalName;

#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct Bounds {
    pub(super) registered: bool,
    /// All slots below are truncated.
    pub(super) first: u64,
    /// All slots below are written.
    pub(super) next: u64,
    /// Total size of the bodies below `next`, counted from some slot that is not later than `first`.
    pub(super) total: u64,
    /// The slot that will never be written.
    pub(super) tail: Option<u64>,
    /// Approximate size of a body, as stored or unpacked, whichever is larger; 0: unknown.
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
        self.update(log, |of| of.registered = true);
    }

    /// All slots below `next` are written; their bodies have `total` bytes.
    pub(super) fn written(&self, log: &JournalName, next: u64, total: u64) {
        self.update(log, |of| {
            if next > of.next {
                (of.next, of.total) = (next, total);
            }
        });
    }

    /// All slots below `first` are truncated, so they were written.
    pub(super) fn truncated(&self, log: &JournalName, first: u64) {
        self.update(log, |of| of.first = of.first.max(first));
    }

    pub(super) fn closed(&self, log: &JournalName, tail: u64) {
        self.update(log, |of| of.tail = Some(tail));
    }

    /// Updates the average size of a body from those of a run.
    pub(super) fn sized(&self, log: &JournalName, bodies: usize, bytes: usize) {
        if let Some(average) = bytes.checked_div(bodies) {
            self.update(log, |of| of.body = average as u64);
        }
    }

    pub(super) fn forget(&self, log: &JournalName) {
        self.0.lock().remove(log);
    }
}
