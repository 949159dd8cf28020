//! Reads the routing keys from the incidents journal, in a fraction of the time that loading the whole state takes.

use pd_domain::evolve::evolve;
use pd_domain::evolve::snapshot::{self, Record};
use pd_domain::fact::Fact;
use pd_domain::format;
use pd_domain::state::State;
use pd_store::journal::{Entry, JournalName, JournalStore, ReadResult, Seq, Snapshot};

use crate::stage::filter_facts;

/// The records and facts that determine whether an event is accepted, and how it is stored.
const RECORDS: [&str; 2] = ["Format", "Service"];
const FACTS: [&str; 6] = [
    "FormatEnabled",
    "ServiceCreated",
    "ServiceUpdated",
    "ServiceDeleted",
    "IntegrationSet",
    "IntegrationRemoved",
];
/// The record type at which reading a snapshot can stop. All of the `RECORDS` come before the first record of this
/// type.
const LATER_RECORD: &str = "Incident";

/// Number of bytes to read from the journal at a time.
const READ_BYTES: usize = 4 << 20;

/// Loads a partial state that contains only the format, the services and their integrations.
///
/// Returns `None` if anything cannot be read. The cause is reported when the whole state is loaded.
pub async fn load_keys(store: &dyn JournalStore) -> Option<State> {
    let log = JournalName::incidents();
    let (mut state, mut next) = match store.snapshots(&log).await.ok()?.first() {
        Some(snapshot) => (from_snapshot(store, &log, snapshot).await?, snapshot.at),
        None => (State::default(), Seq::FIRST),
    };
    loop {
        let ReadResult::Run { entries, .. } = store.read(&log, next, READ_BYTES).await.ok()? else {
            return None;
        };
        if entries.is_empty() {
            return (state.format <= format::NEWEST).then_some(state);
        }
        for entry in entries {
            if may_concern_keys(&entry) {
                let facts =
                    filter_facts::<Fact, String>(&log, next, &entry, |name| FACTS.contains(&name.as_str()));
                facts.ok()?.iter().flatten().for_each(|fact| evolve(&mut state, fact));
            }
            next = next.next();
        }
    }
}

/// Whether the entry may affect routing keys, based on a substring search. Searching is many times faster than
/// parsing, and few entries change the configuration.
fn may_concern_keys(entry: &Entry) -> bool {
    FACTS.iter().any(|name| memchr::memmem::find(&entry.body, name.as_bytes()).is_some())
}

async fn from_snapshot(store: &dyn JournalStore, log: &JournalName, snapshot: &Snapshot) -> Option<State> {
    let mut records: Vec<Record> = Vec::new();
    'parts: for part in 0..snapshot.parts {
        let bytes = store.snapshot_part(log, snapshot.at, part).await.ok()??;
        for line in bytes.split(|byte| *byte == b'\n') {
            let name = line.split(|byte| *byte == b'"').nth(1).unwrap_or_default();
            if name == LATER_RECORD.as_bytes() {
                break 'parts;
            }
            if RECORDS.iter().any(|record_name| record_name.as_bytes() == name) {
                records.push(serde_json::from_slice(line).ok()?);
            }
        }
    }
    Some(snapshot::restore(records.into_iter()))
}
