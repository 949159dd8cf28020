//! An on-disk queue of events that the server could not accept yet.
//!
//! Each event is a file, and the file names sort in arrival order. A file is written under a temporary name, synced
//! and then renamed, so that no event is ever partially written. An event is deleted only after the server has
//! responded with 202, or when the user drops it. Rejected events are moved to a separate directory, along with the
//! reason for the rejection, so that they do not hold up the others.

mod flush;
mod lock;
mod lookup;
mod overtaking;
mod retry;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use flush::{FlushResult, flush};
pub use lock::Lock;
pub use lookup::PendingLookup;
pub use overtaking::SkippedResolves;
pub use retry::{BACKOFF, BackgroundLock, Progress, SenderId};

use pd_base::clock::Clock;
use pd_base::time::Timestamp;

use super::events::{Destination, SERVICE_FIELD};
use super::private_file;

/// Maximum number of events in the spool, including rejected ones.
pub(crate) const EVENTS_MAX: usize = 10_000;
/// The age at which an event is no longer sent automatically. Paging someone about yesterday's problem may do harm,
/// so the user must ask for older events to be sent.
pub(crate) const STALE_AFTER: Duration = Duration::from_secs(24 * 60 * 60);
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{}: {reason}", path.display())]
    Disk { path: PathBuf, reason: io::Error },
    #[error("the spool is full ({EVENTS_MAX} events)")]
    Full,
    #[error("the spool is locked by another process")]
    Busy,
}

/// A spooled event.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// Version of the file format.
    pub format: u32,
    /// The context that the event was sent with, if any.
    pub context: Option<String>,
    /// The endpoints of the server that the event is for.
    pub urls: Vec<String>,
    /// When the command began to send the event, which is before any retries.
    pub spooled_at: Timestamp,
    /// The event as it will be sent, in Events API v2 format, with its dedup key and original timestamp.
    pub event: Value,
    /// The reason that the server rejected the event, if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejected: Option<String>,
    /// Whether the event is retried although it was rejected. A server that does not know its routing key, service
    /// or heartbeat may only have been started on the wrong data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_retried: bool,
    /// For a resolve, the destinations of the triggers with its dedup key that were sent ahead of it.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overtaken_by: BTreeSet<Destination>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending_lookup: Option<PendingLookup>,
}

impl Entry {
    pub const FORMAT: u32 = 1;

    /// Whether the event is too old to be sent automatically.
    pub fn is_stale(&self, now: Timestamp) -> bool {
        now.since(self.spooled_at) > STALE_AFTER
    }

    /// Whether the event is addressed to at least one of these endpoints.
    pub fn is_for(&self, urls: &[String]) -> bool {
        // Both spellings are common on the server's own machine, and their events must stay in one order.
        let normalize = |url: &String| url.replacen("://localhost:", "://127.0.0.1:", 1);
        self.urls.iter().any(|own| urls.iter().any(|url| normalize(url) == normalize(own)))
    }

    /// Whether a service or an incident has to be looked up to send the event.
    pub fn needs_token(&self) -> bool {
        self.event.get(SERVICE_FIELD).is_some() || self.pending_lookup.is_some()
    }

    /// Returns the routing key, service name or heartbeat key that the event is addressed to.
    fn destination(&self) -> Option<&str> {
        ["heartbeat", SERVICE_FIELD, "routing_key"].into_iter().find_map(|field| self.event[field].as_str())
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct SpooledEvent {
    /// The file name without `.json`. IDs sort in arrival order.
    pub id: String,
    /// The event, or why the file cannot be read.
    pub entry: Result<Entry, String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Spool {
    dir: PathBuf,
}

impl Spool {
    /// Returns the spool in `dir`, which does not need to exist yet.
    pub fn at(dir: PathBuf) -> Self {
        Self { dir }
    }

    /// Appends an event durably and returns the ID of its file. `event_id` becomes part of that ID, and is sent as
    /// the idempotency key with every delivery attempt.
    ///
    /// # Errors
    /// Returns an [`Error`] if the spool is full, locked or unwritable, in which case the event is not stored.
    pub async fn add(&self, entry: &Entry, event_id: &str, clock: &dyn Clock) -> Result<String, Error> {
        self.create_dir()?;
        let _lock = Lock::wait(&self.dir.join("add.lock"), LOCK_TIMEOUT, clock).await?;
        let names = [self.ids(&self.dir)?, self.ids(&self.rejected_dir())?].concat();
        if names.len() >= EVENTS_MAX {
            return Err(Error::Full);
        }
        let positions = names.iter().filter_map(|name| name.split('-').next()?.parse::<u64>().ok());
        let id = format!("{:016}-{event_id}", positions.max().unwrap_or(0) + 1);
        self.write(&self.dir, &id, entry)?;
        Ok(id)
    }

    /// Returns the IDs of the queued events in order, without reading the files.
    pub fn waiting(&self) -> Result<Vec<String>, Error> {
        self.ids(&self.dir)
    }

    /// Returns the queued events, in order.
    pub fn list(&self) -> Result<Vec<SpooledEvent>, Error> {
        Ok(self.waiting()?.into_iter().map(|id| self.read(&self.dir, id)).collect())
    }

    /// Returns the rejected events, in order.
    pub fn rejected(&self) -> Result<Vec<SpooledEvent>, Error> {
        let dir = self.rejected_dir();
        Ok(self.ids(&dir)?.into_iter().map(|id| self.read(&dir, id)).collect())
    }

    /// Returns the rejected events that are retried, in order.
    fn retried(&self) -> Result<Vec<SpooledEvent>, Error> {
        let mut events = self.rejected()?;
        events.retain(|file| file.entry.as_ref().is_ok_and(|entry| entry.is_retried));
        Ok(events)
    }

    /// Returns the queued and the retried events, in order.
    fn unsent(&self) -> Result<Vec<SpooledEvent>, Error> {
        let mut events = self.retried()?;
        events.extend(self.list()?);
        events.sort_by(|one, other| one.id.cmp(&other.id));
        // A crash can leave an event in both directories.
        events.dedup_by(|one, other| one.id == other.id);
        Ok(events)
    }

    /// Returns the destinations of the unsent triggers with this dedup key, for the server at `urls`.
    pub fn trigger_destinations(
        &self,
        dedup_key: &str,
        urls: &[String],
    ) -> Result<BTreeSet<Destination>, Error> {
        let entries = self.unsent()?.into_iter().filter_map(|file| file.entry.ok());
        Ok(entries
            .filter(|entry| entry.is_for(urls) && entry.event["event_action"] == "trigger")
            .filter(|trigger| trigger.event["dedup_key"] == dedup_key)
            .filter_map(|trigger| Destination::of(&trigger.event))
            .collect())
    }

    /// Deletes a queued or rejected event. Returns `false` if there is no event with this ID.
    pub fn remove(&self, id: &str) -> Result<bool, Error> {
        let mut found = false;
        for dir in [&self.dir, &self.rejected_dir()] {
            let path = dir.join(format!("{id}.json"));
            match fs::remove_file(&path) {
                Ok(()) => {
                    sync_dir(dir)?;
                    found = true;
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(reason) => return Err(Error::Disk { path, reason }),
            }
        }
        Ok(found)
    }

    /// Acquires the lock for sending events. Returns `None` if another process still holds it after `timeout`.
    pub async fn lock_sending(&self, timeout: Duration, clock: &dyn Clock) -> Result<Option<Lock>, Error> {
        self.create_dir()?;
        match Lock::wait(&self.dir.join("send.lock"), timeout, clock).await {
            Ok(lock) => Ok(Some(lock)),
            Err(Error::Busy) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Moves an event to the rejected directory, or updates it there. The event is first written there with the
    /// reason, and then deleted from the queue. A crash between the two steps leaves the event in both places, and
    /// the next flush completes the move.
    fn reject(&self, id: &str, entry: Option<&Entry>, reason: &str) -> Result<(), Error> {
        let dir = self.rejected_dir();
        create_private_dir(&dir)?;
        match entry {
            Some(entry) => {
                self.write(&dir, id, &Entry { rejected: Some(reason.to_owned()), ..entry.clone() })?;
                let path = self.dir.join(format!("{id}.json"));
                if path.exists() {
                    fs::remove_file(&path).map_err(|reason| Error::Disk { path, reason })?;
                }
            }
            // An unreadable file is moved unchanged.
            None => {
                let path = self.dir.join(format!("{id}.json"));
                fs::rename(&path, dir.join(format!("{id}.json")))
                    .map_err(|reason| Error::Disk { path, reason })?;
                sync_dir(&dir)?;
            }
        }
        sync_dir(&self.dir)
    }

    /// Rewrites a queued or rejected event in place.
    fn update(&self, id: &str, entry: &Entry) -> Result<(), Error> {
        let dir = if entry.rejected.is_some() { self.rejected_dir() } else { self.dir.clone() };
        self.write(&dir, id, entry)
    }

    fn read(&self, dir: &Path, id: String) -> SpooledEvent {
        let read = || -> Result<Entry, String> {
            let text = fs::read(dir.join(format!("{id}.json"))).map_err(|error| error.to_string())?;
            let entry: Entry = serde_json::from_slice(&text).map_err(|error| error.to_string())?;
            if entry.format != Entry::FORMAT {
                return Err(format!(
                    "unsupported spool format version {} (expected {})",
                    entry.format,
                    Entry::FORMAT
                ));
            }
            Ok(entry)
        };
        let entry = read();
        SpooledEvent { id, entry }
    }

    fn write(&self, dir: &Path, id: &str, entry: &Entry) -> Result<(), Error> {
        let path = dir.join(format!("{id}.json"));
        let write = || -> io::Result<()> {
            // The temporary name is fixed, so that any temporary file left behind by a crash is overwritten.
            private_file::replace(&path, "new.tmp", &serde_json::to_vec(entry)?)
        };
        write().map_err(|reason| Error::Disk { path: path.clone(), reason })
    }

    fn ids(&self, dir: &Path) -> Result<Vec<String>, Error> {
        let disk_error = |reason| Error::Disk { path: dir.to_path_buf(), reason };
        let files = match fs::read_dir(dir) {
            Ok(files) => files,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(disk_error(error)),
        };
        let mut names = Vec::new();
        for file in files {
            let name = file.map_err(disk_error)?.file_name();
            if let Some(id) = name.to_str().and_then(|name| name.strip_suffix(".json")) {
                names.push(id.to_owned());
            }
        }
        names.sort();
        Ok(names)
    }

    fn rejected_dir(&self) -> PathBuf {
        self.dir.join("rejected")
    }

    fn create_dir(&self) -> Result<(), Error> {
        create_private_dir(&self.dir)
    }
}

fn create_private_dir(dir: &Path) -> Result<(), Error> {
    private_file::create_dir(dir).map_err(|reason| Error::Disk { path: dir.to_path_buf(), reason })
}

fn sync_dir(dir: &Path) -> Result<(), Error> {
    pd_base::disk::sync_dir(dir).map_err(|reason| Error::Disk { path: dir.to_path_buf(), reason })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::*;
    use pd_base::clock::SystemClock;

    fn entry(n: u64) -> Entry {
        Entry {
            format: Entry::FORMAT,
            context: None,
            urls: vec!["http://a".to_owned()],
            spooled_at: Timestamp::from_millis(1000),
            event: json!({"dedup_key": n.to_string()}),
            rejected: None,
            is_retried: false,
            overtaken_by: BTreeSet::new(),
            pending_lookup: None,
        }
    }

    #[tokio::test]
    async fn only_a_new_event_ends_a_senders_pause() {
        let dir = tempfile::tempdir().unwrap();
        let spool = Spool::at(dir.path().join("spool"));
        let clock = SystemClock::new();
        let known_ids = [spool.add(&entry(1), "old", &clock).await.unwrap()];
        assert!(!spool.wait_for_new_event(&known_ids, Duration::from_millis(1), &clock).await);
        spool.add(&entry(2), "new", &clock).await.unwrap();
        assert!(spool.wait_for_new_event(&known_ids, Duration::from_secs(120), &clock).await);
    }

    #[tokio::test]
    async fn spool_preserves_event_order_and_content() {
        let dir = tempfile::tempdir().unwrap();
        let spool = Spool::at(dir.path().join("spool"));
        let clock = SystemClock::new();
        assert_eq!(spool.list().unwrap(), []);
        // In production, the event ID in a file name is random. These IDs are out of order to show that they do not
        // affect sorting.
        for (n, name) in [(1, "z"), (2, "a"), (3, "m")] {
            spool.add(&entry(n), name, &clock).await.unwrap();
        }
        let keys = |spool: &Spool| -> Vec<_> {
            spool
                .list()
                .unwrap()
                .into_iter()
                .map(|file| file.entry.unwrap().event["dedup_key"].clone())
                .collect()
        };
        assert_eq!(keys(&spool), ["1", "2", "3"]);
        let first = spool.waiting().unwrap().remove(0);
        assert!(spool.remove(&first).unwrap());
        assert!(!spool.remove(&first).unwrap());
        spool.add(&entry(4), "b", &clock).await.unwrap();
        assert_eq!(keys(&spool), ["2", "3", "4"]);
    }

    #[tokio::test]
    async fn rejected_event_is_set_aside_with_its_rejection_reason() {
        let dir = tempfile::tempdir().unwrap();
        let spool = Spool::at(dir.path().to_path_buf());
        let id = spool.add(&entry(1), "a", &SystemClock::new()).await.unwrap();
        spool.reject(&id, Some(&entry(1)), "no such key").unwrap();
        assert_eq!(spool.waiting().unwrap(), Vec::<String>::new());
        let rejected = spool.rejected().unwrap();
        assert_eq!(rejected[0].entry.as_ref().unwrap().rejected.as_deref(), Some("no such key"));
        assert!(spool.remove(&id).unwrap());
        assert_eq!(spool.rejected().unwrap(), []);
    }

    #[tokio::test]
    async fn full_spool_rejects_new_events() {
        let dir = tempfile::tempdir().unwrap();
        for n in 0..EVENTS_MAX {
            fs::write(dir.path().join(format!("{n:016}-a.json")), "{}").unwrap();
        }
        let spool = Spool::at(dir.path().to_path_buf());
        let full = spool.add(&entry(1), "b", &SystemClock::new()).await.unwrap_err();
        assert!(matches!(full, Error::Full));
    }

    #[tokio::test]
    async fn concurrent_writers_lose_no_events() {
        let dir = tempfile::tempdir().unwrap();
        let spool = Spool::at(dir.path().to_path_buf());
        let clock = std::sync::Arc::new(SystemClock::new());
        let writers = (0..20).map(|n| {
            let spool = spool.clone();
            let clock = clock.clone();
            tokio::spawn(async move { spool.add(&entry(n), &format!("{n}"), &*clock).await.unwrap() })
        });
        let ids: std::collections::BTreeSet<_> =
            futures_util::future::join_all(writers).await.into_iter().map(Result::unwrap).collect();
        assert_eq!(ids.len(), 20);
        assert_eq!(spool.waiting().unwrap().len(), 20);
    }
}
