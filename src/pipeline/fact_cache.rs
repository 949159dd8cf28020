//! Passes facts from one stage to the other within a process, so that the reader need not parse what the writer has
//! just serialized.
//!
//! The journal still decides what is read, and when. Facts are found by the ID of an entry that the store returned, so
//! those of a failed append are never used. An entry that is not in the cache is parsed.

use std::sync::Arc;

use pd_base::mutex::Mutex;
use pd_base::recent::Recent;
use pd_domain::{fact as incidents, notify};
use pd_store::journal::{Entry, JournalName, Seq};
use uuid::Uuid;

use crate::stage::{Error, filter_facts};

/// Maximum total size of the cached entries of one stage, measured in their serialized form.
const BYTES_MAX: usize = 2 << 20;

/// The facts of an entry, with `None` in place of each fact that does not concern the reader.
type Filtered<F> = Vec<Option<F>>;

/// Clones share the cache.
#[derive(Clone, Debug)]
pub struct FactCache {
    incidents: Arc<Mutex<Recent<Uuid, Filtered<incidents::Fact>>>>,
    notify: Arc<Mutex<Recent<Uuid, Filtered<notify::Fact>>>>,
}

impl Default for FactCache {
    fn default() -> Self {
        Self {
            incidents: Arc::new(Mutex::new(Recent::new(BYTES_MAX))),
            notify: Arc::new(Mutex::new(Recent::new(BYTES_MAX))),
        }
    }
}

impl FactCache {
    pub(crate) fn insert_incidents_entry(&self, entry: &Entry, facts: &[incidents::Fact]) {
        let filtered = facts
            .iter()
            .map(|fact| incidents::FactName::from(fact).concerns_notify().then(|| fact.clone()))
            .collect();
        self.incidents.lock().insert(entry.id, filtered, entry.body.len());
    }

    pub(crate) fn insert_notify_entry(&self, entry: &Entry, facts: &[notify::Fact]) {
        let filtered = facts
            .iter()
            .map(|fact| notify::FactName::from(fact).concerns_incidents().then(|| fact.clone()))
            .collect();
        self.notify.lock().insert(entry.id, filtered, entry.body.len());
    }

    /// Returns the facts of an incidents stage entry that concern the notify stage.
    pub(crate) fn read_incidents_entry(
        &self,
        seq: Seq,
        entry: &Entry,
    ) -> Result<Filtered<incidents::Fact>, Error> {
        if let Some(facts) = self.incidents.lock().take(&entry.id) {
            return Ok(facts);
        }
        filter_facts(&JournalName::incidents(), seq, entry, incidents::FactName::concerns_notify)
    }

    /// Returns the facts of a notify stage entry that concern the incidents stage.
    pub(crate) fn read_notify_entry(&self, seq: Seq, entry: &Entry) -> Result<Filtered<notify::Fact>, Error> {
        if let Some(facts) = self.notify.lock().take(&entry.id) {
            return Ok(facts);
        }
        filter_facts(&JournalName::notify(), seq, entry, notify::FactName::concerns_incidents)
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use bytes::Bytes;
    use pd_base::time::Timestamp;

    use super::*;
    use crate::stage::{Body, FORMAT};

    const AT: Timestamp = Timestamp::EPOCH;

    /// Returns an entry and its facts, of which only the second concerns the notify stage.
    fn entry_starting_epoch(epoch: u32) -> (Entry, Vec<incidents::Fact>) {
        let facts =
            vec![incidents::Fact::LinksRevoked { at: AT }, incidents::Fact::EpochStarted { epoch, at: AT }];
        let body = Body { cursors: Vec::new(), dropped: Vec::new(), facts };
        let id = Uuid::from_u128(epoch.into());
        (Entry { id, writer: Uuid::nil(), at: AT, format: FORMAT, body: body.encode() }, body.facts)
    }

    #[test]
    fn cached_entry_is_not_parsed_and_has_the_same_facts() {
        let (entry, facts) = entry_starting_epoch(1);
        let cache = FactCache::default();
        let parsed = cache.read_incidents_entry(Seq::FIRST, &entry).unwrap();
        assert_eq!(parsed, [None, Some(facts[1].clone())]);

        cache.insert_incidents_entry(&entry, &facts);
        let unparsable = Entry { body: Bytes::new(), ..entry };
        assert_eq!(cache.read_incidents_entry(Seq::FIRST, &unparsable).unwrap(), parsed);
    }

    #[test]
    fn facts_of_a_failed_append_are_not_used() {
        let (lost, lost_facts) = entry_starting_epoch(1);
        let (stored, stored_facts) = entry_starting_epoch(2);
        let cache = FactCache::default();
        cache.insert_incidents_entry(&lost, &lost_facts);
        let read = cache.read_incidents_entry(Seq::FIRST, &stored).unwrap();
        assert_eq!(read, [None, Some(stored_facts[1].clone())]);
    }
}
