//! The latest version of everything that has changed during an outage. The disk, each peer and finally the store
//! read it from their own positions.

use std::collections::BTreeMap;

use pd_domain::decide::outage::{Change, ChangeKey, LocalState, SyncPoint};
use pd_store::journal::Seq;
use uuid::Uuid;

use crate::peers::Cursors;

#[derive(Default)]
pub(super) struct ChangeLog {
    /// Identifies this log. Versions from another log mean nothing here.
    pub(super) id: Uuid,
    /// The events that the changes account for.
    pub(super) cursors: Cursors,
    /// The state that the changes apply to.
    base: Option<LocalState>,
    /// The number of pages that this server has sent.
    pub(super) pages_sent: u64,
    by_version: BTreeMap<u64, Change>,
    versions: BTreeMap<ChangeKey, u64>,
}

impl ChangeLog {
    pub(super) fn new(id: Uuid, base: LocalState) -> Self {
        Self { id, base: Some(base), ..Self::default() }
    }

    /// Adds what a peer with an older state has missed before the outage.
    pub(super) fn add_missed_by(&mut self, peer: SyncPoint) {
        let Some(base) = &self.base else { return };
        let mut missed = base.missed_by(peer);
        missed.retain(|change| !self.versions.contains_key(&change.key()));
        self.extend(missed);
    }

    pub(super) fn version(&self) -> u64 {
        self.by_version.last_key_value().map_or(0, |(version, _)| *version)
    }

    pub(super) fn len(&self) -> usize {
        self.versions.len()
    }

    pub(super) fn extend(&mut self, changes: impl IntoIterator<Item = Change>) {
        for change in changes {
            let next = self.version() + 1;
            let version = self.versions.entry(change.key()).or_default();
            // Peers send back what they have learned here, which must not start another exchange.
            if self.by_version.get(version) != Some(&change) {
                self.by_version.remove(version);
                self.by_version.insert(next, change);
                *version = next;
            }
        }
    }

    pub(super) fn advance(&mut self, cursors: Cursors) {
        for (log, next) in cursors {
            advance_cursor(&mut self.cursors, log, next);
        }
    }

    /// Returns up to `max` changes after a version, and the version of the last one.
    pub(super) fn since(&self, mut version: u64, max: usize) -> (Vec<Change>, u64) {
        let mut changes = Vec::new();
        for (later, change) in self.by_version.range(version + 1..).take(max) {
            changes.push(change.clone());
            version = *later;
        }
        (changes, version)
    }
}

pub(super) fn advance_cursor(cursors: &mut Cursors, log: Uuid, next: Seq) {
    let cursor = cursors.entry(log).or_default();
    *cursor = next.max(*cursor);
}
