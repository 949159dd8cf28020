//! The latest version of everything that has changed during an outage. The disk, each peer and finally the store
//! read it from their own positions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_domain::decide::outage::{Change, ChangeKey};
use pd_domain::incident::Incident;
use uuid::Uuid;

use super::checkpoints::Base;
use crate::peers::{Cursors, SyncRequest};

/// How far a state may lag behind the database, including the difference between two clocks.
const LAG_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct ChangeLog {
    /// Identifies this log. Versions from another log mean nothing here.
    pub(super) id: Uuid,
    /// The events that the changes account for.
    pub(super) cursors: Cursors,
    /// The state that the changes apply to.
    base: Option<Base>,
    /// The number of pages that this server has sent.
    pub(super) pages_sent: u64,
    by_version: BTreeMap<u64, Change>,
    versions: BTreeMap<ChangeKey, u64>,
}

impl ChangeLog {
    pub(super) fn new(id: Uuid, base: Base) -> Self {
        Self { id, base: Some(base), ..Self::default() }
    }

    /// Adds the incidents from before the outage that a peer with an older state has missed.
    pub(super) fn add_missed_incidents(&mut self, peer: &SyncRequest) {
        let Some(base) = self.base.as_ref().filter(|base| base.position > peer.position) else { return };
        let is_missed = |incident: &&Arc<Incident>| {
            let has_changed = incident.updated_at.plus(LAG_MAX) >= peer.since
                && !mutants::is(Mutant::MissedIncidentsNotShared);
            (has_changed || (peer.position == 0 && incident.is_open()))
                && !self.versions.contains_key(&ChangeKey::Incident(incident.number))
        };
        let missed = base.state.incidents.incidents.values().filter(is_missed);
        let copies: Vec<_> = missed.filter_map(|incident| base.state.copy_of(incident.number)).collect();
        self.extend(copies);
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
            let cursor = self.cursors.entry(log).or_default();
            *cursor = next.max(*cursor);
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
