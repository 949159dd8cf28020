//! Helpers for store migration tests. They build an installation with every kind of data that a migration must
//! copy, and read the full contents of stores for comparison.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use crate::archived::{Closed, event};
use bytes::Bytes;
use pd_base::clock::{SharedClock, SystemClock};
use pd_base::config::{StoreUrl, Stores};
use pd_base::ids::SystemIds;
use pd_base::time::Timestamp;
use pd_domain::event::EventAddress;
use pd_domain::incident::{ClosedIncident, StoredEvent};
use pd_store::archive::{Archive, Filter, Sort};
use pd_store::journal::{
    AppendResult, Entry, JournalName, JournalStore, ReadResult, SEGMENT_SLOTS, Seq, Snapshot,
};
use pd_store::postgres::Purpose;
use pd_store::shared::{Database, Namespace};
use pd_store::sqlite::archive::SqliteArchive;
use pd_store::sqlite::journal::{Options, SqliteStore};
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use crate::purge_fixture::Fixture;

/// Number of entries in the longest journal.
pub const LONG: u64 = 2 * SEGMENT_SLOTS + 40;

pub fn stores(url: &str) -> Stores {
    Stores::from_default(url.parse().unwrap())
}

pub fn log(name: &str) -> JournalName {
    name.parse().unwrap()
}

pub fn entry(n: u64) -> Entry {
    Entry {
        id: Uuid::from_u64_pair(5, n),
        writer: Uuid::from_u128(6),
        at: Timestamp::from_millis(1_700_000_000_000 + n.cast_signed()),
        format: 1,
        body: Bytes::from(format!("body {n}")),
    }
}

pub async fn fill(journal: &dyn JournalStore, name: &JournalName, count: u64) {
    // Append concurrently, so that SQLite commits many entries together and a slow disk syncs less often.
    let all: Vec<u64> = (0..count).collect();
    for batch in all.chunks(25) {
        let appending = batch.iter().map(|n| journal.append(name, Seq(*n), entry(*n)));
        for result in futures_util::future::join_all(appending).await {
            assert_eq!(result, Ok(AppendResult::Appended));
        }
    }
}

fn clock() -> SharedClock {
    Arc::new(SystemClock::new())
}

fn open(path: &Path) -> Arc<SqliteStore> {
    Arc::new(SqliteStore::open(path, Options::default(), clock()).unwrap())
}

/// Creates an installation in the files `pd.db`, `pd-doors.db` and `pd-archive.db`. It has open incidents, archived
/// incidents, stored events for both, and a multi-part snapshot. It also has a truncated journal, a closed journal,
/// an empty closed journal, and a dropped journal.
pub async fn create_installation(data: &Path) {
    let intakes = open(&data.join("pd-doors.db"));
    let stages = open(&data.join("pd.db"));
    let mut fixture = Fixture::new(
        Arc::clone(&intakes) as Arc<dyn JournalStore>,
        Arc::clone(&stages) as Arc<dyn JournalStore>,
        &data.join("key"),
    )
    .await;
    fixture.accept("trigger", &["a", "b"]).await;
    fixture.consume().await;
    fixture.notify().await;
    let first = fixture.incidents.state.incidents.values().next().unwrap().alerts[0].first;

    let truncated = log("door/aa/events");
    let closed = log("door/aa/commands");
    let empty = log("door/bb/events");
    let dropped = log("door/bb/commands");
    fill(&*intakes, &truncated, LONG).await;
    assert_eq!(intakes.truncate(&truncated, Seq(2 * SEGMENT_SLOTS)).await, Ok(Seq(2 * SEGMENT_SLOTS)));
    fill(&*intakes, &closed, LONG).await;
    intakes.close(&closed).await.unwrap();
    fill(&*intakes, &empty, SEGMENT_SLOTS).await;
    intakes.close(&empty).await.unwrap();
    intakes.truncate(&empty, Seq(SEGMENT_SLOTS)).await.unwrap();
    fill(&*intakes, &dropped, 3).await;
    intakes.close(&dropped).await.unwrap();
    intakes.drop_closed(&dropped).await.unwrap();
    for at in [500, 530] {
        let parts: Vec<Bytes> = (0..3).map(|n| Bytes::from(vec![n; 100_000])).collect();
        let mut digest = Sha256::new();
        for (number, part) in (0..).zip(&parts) {
            digest.update(part);
            intakes.put_snapshot_part(&truncated, Seq(at), number, part.clone()).await.unwrap();
        }
        let previous = entry(at - 1).id;
        let taken_at = entry(at).at;
        let digest = digest.finalize().into();
        let snapshot = Snapshot { at: Seq(at), previous, parts: 3, digest, taken_at };
        intakes.seal_snapshot(&truncated, snapshot).await.unwrap();
    }

    let archive = SqliteArchive::open(&data.join("pd-archive.db"), clock()).unwrap();
    let closed: Vec<_> = (1000..1100)
        .map(|n| Closed { dedup_key: Some(format!("k{n}")), ..Closed::new(n, 10_000 * n.cast_signed()) })
        .collect();
    archive.put(closed.iter().map(Closed::build).collect()).await.unwrap();
    let mut events: Vec<StoredEvent> = (1000..1010).map(|n| event(7, n, 0, 5_000_000)).collect();
    events.push(StoredEvent { address: first, ..event(7, 1, 0, 6_000_000) });
    archive.put_events(events).await.unwrap();
}

/// A journal's full contents: its first slot, its next slot, whether it is closed, its entries and its snapshots.
type JournalContent = (u64, u64, bool, Vec<Entry>, Vec<(Snapshot, Vec<Bytes>)>);

/// The full contents of an installation's stores, except for store markers.
#[derive(PartialEq, Debug)]
pub struct Content {
    pub logs: BTreeMap<JournalName, JournalContent>,
    incidents: Vec<ClosedIncident>,
    events: Vec<StoredEvent>,
}

async fn read_journal(journal: &dyn JournalStore, log: &JournalName) -> JournalContent {
    let extent = journal.extent(log).await.unwrap();
    let mut entries: Vec<Entry> = Vec::new();
    loop {
        let at = Seq(extent.first.0 + entries.len() as u64);
        let ReadResult::Run { entries: more, .. } = journal.read(log, at, 1 << 20).await.unwrap() else {
            panic!("{log} is truncated at {at}")
        };
        if more.is_empty() {
            break;
        }
        entries.extend(more);
    }
    let mut snapshots = Vec::new();
    for snapshot in journal.snapshots(log).await.unwrap() {
        let mut parts = Vec::new();
        for part in 0..snapshot.parts {
            parts.push(journal.snapshot_part(log, snapshot.at, part).await.unwrap().unwrap());
        }
        snapshots.push((snapshot, parts));
    }
    (extent.first.0, extent.next.0, extent.closed, entries, snapshots)
}

async fn read_stores(journals: &[Arc<dyn JournalStore>], archive: &dyn Archive) -> Content {
    let mut content = Content { logs: BTreeMap::new(), incidents: Vec::new(), events: Vec::new() };
    let mut addresses: Vec<EventAddress> = Vec::new();
    for journal in journals {
        for log in journal.journals().await.unwrap() {
            if ["moved", "copying"].contains(&log.as_str()) {
                continue;
            }
            let journal_content = read_journal(&**journal, &log).await;
            // Events from the fixture's intakes may also be in the archive.
            if let Some(intake) =
                log.as_str().strip_prefix("door/").and_then(|rest| rest.strip_suffix("/events"))
                && let Ok(intake) = intake.parse()
            {
                addresses.extend(
                    (0..journal_content.1)
                        .flat_map(|seq| [0, 1].map(|index| EventAddress { intake, seq, index })),
                );
            }
            content.logs.insert(log, journal_content);
        }
    }
    let rows = archive.rows(&Filter::default(), Sort::default(), usize::MAX).await.unwrap();
    for row in rows {
        let closed = archive.get(row.number).await.unwrap().unwrap();
        addresses.extend(closed.incident.alerts.iter().map(|alert| alert.first));
        content.incidents.push(closed);
    }
    for address in addresses {
        content.events.extend(archive.event(address).await.unwrap());
    }
    content
}

/// Reads the contents of the SQLite files in the directory `data`. The `default` argument is the files' base name,
/// such as `pd`.
pub async fn in_files(data: &Path, default: &str) -> Content {
    let file = |suffix: &str| data.join(format!("{default}{suffix}.db"));
    let journals = [open(&file("-doors")) as Arc<dyn JournalStore>, open(&file("")) as Arc<dyn JournalStore>];
    let archive = SqliteArchive::open(&file("-archive"), clock()).unwrap();
    read_stores(&journals, &archive).await
}

pub async fn on_cluster(url: &StoreUrl) -> Content {
    let database = Database::open(
        url,
        &Stores::from_default(url.clone()),
        Purpose::Serving,
        clock(),
        Arc::new(SystemIds),
    )
    .await
    .unwrap();
    let journals = database.journals(Namespace::JOURNALS).await.unwrap();
    read_stores(&[journals as Arc<dyn JournalStore>], &database.archive(Namespace::ARCHIVE).await.unwrap())
        .await
}

impl Content {
    /// Returns the contents with every journal closed, which is the state of a source store after a migration.
    pub fn sealed(mut self) -> Self {
        self.logs.values_mut().for_each(|journal_content| journal_content.2 = true);
        self
    }

    pub fn counts(&self) -> (usize, usize, usize) {
        (self.logs.len(), self.incidents.len(), self.events.len())
    }
}
