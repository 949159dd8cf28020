//! An archive that is stored in its own SQLite file. It has one writer thread and two reader threads, and serves
//! list queries from an in-memory index.

mod error;

mod reader;
mod schema;
mod writer;

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot, watch};

pub use self::error::OpenError;
use pd_base::clock::{SharedClock, within};
use pd_base::disk;
use pd_base::lockfile::{LockError, Lockfile};
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::{IncidentNumber, ServiceId};
use pd_domain::incident::{ClosedIncident, StoredEvent};

use self::error::{from_sqlite, thread_exited, timed_out};
use self::writer::{Job, Work, Writer};
use crate::archive::facets::Facets;
use crate::archive::index::Index;
use crate::archive::query::Query;
use crate::archive::{Archive, Filter, Row, Sort};
use crate::journal::{Error, FailureKind};
use crate::sqlite::{self, OnFatal};

/// Capacity of the write queue. Callers wait while it is full.
const JOBS_MAX: usize = 64;
/// Capacity of the read queue. Callers wait while it is full.
const READS_MAX: usize = 256;
/// Number of reader threads. There is more than one, so that a slow read does not delay all others.
const READERS: usize = 2;
/// Time limit for a call, including the time in the queue.
const CALL_MAX: Duration = Duration::from_secs(30);

/// An archive in a SQLite file. Dropping it waits for its threads to finish their work and exit.
#[derive(Debug)]
pub struct SqliteArchive {
    clock: SharedClock,
    /// Set to `None` on drop, which closes the queues and makes the threads exit.
    senders: Option<Senders>,
    index: watch::Receiver<Arc<Index>>,
    threads: Vec<JoinHandle<()>>,
    /// Keeps other processes from changing the file, so that the in-memory index stays consistent with it.
    _lock: Lockfile,
}

#[derive(Debug)]
struct Senders {
    jobs: mpsc::Sender<Job>,
    reads: mpsc::Sender<sqlite::Query>,
}

impl SqliteArchive {
    /// Opens or creates the file and loads its index. This blocks the calling thread. Loading a million incidents
    /// takes a few hundred milliseconds.
    pub fn open(path: &Path, clock: SharedClock) -> Result<Self, OpenError> {
        Self::open_with(path, clock, Arc::new(|_| ()))
    }

    /// Like [`open`](Self::open), but calls `on_fatal` after a failed commit that leaves the state of the disk
    /// unknown. If `on_fatal` returns, all writes fail until the file is reopened.
    pub fn open_with(path: &Path, clock: SharedClock, on_fatal: OnFatal) -> Result<Self, OpenError> {
        let lock = lock(path)?;
        disk::sync_wal(path).map_err(OpenError::Log)?;
        let connection = schema::open_writer(path)?;
        let (published, index) = watch::channel(Arc::new(reader::load(&connection)?));
        let (jobs, jobs_receiver) = mpsc::channel(JOBS_MAX);
        let (reads, reads_receiver) = mpsc::channel(READS_MAX);
        let writer = Writer::new(connection, published, on_fatal, disk::parent_dir(path).to_owned());
        let mut threads = vec![spawn("archive-writer", move || writer.run(jobs_receiver))?];
        let waiting = Arc::new(Mutex::new(reads_receiver));
        for _ in 0..READERS {
            let connection = schema::open_reader(path)?;
            let waiting = waiting.clone();
            threads.push(spawn("archive-reader", move || sqlite::run_queries(&connection, &waiting))?);
        }
        let senders = Some(Senders { jobs, reads });
        Ok(Self { clock, senders, index, threads, _lock: lock })
    }

    async fn write(&self, work: Work) -> Result<u64, Error> {
        let call = async {
            let (reply, receiver) = oneshot::channel();
            self.senders()?.jobs.send(Job { work, reply }).await.map_err(|_| thread_exited())?;
            receiver.await.map_err(|_| thread_exited())?
        };
        within(self.clock.as_ref(), CALL_MAX, call).await.ok_or_else(|| timed_out(CALL_MAX))?
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&rusqlite::Connection) -> Result<T, rusqlite::Error> + Send + 'static,
    ) -> Result<T, Error> {
        let call = async {
            let (reply, receiver) = oneshot::channel();
            let read: sqlite::Query = Box::new(move |connection| {
                let result = read(connection).map_err(|error| from_sqlite(&error, FailureKind::NotDone));
                // The caller may have stopped waiting.
                let _gone = reply.send(result);
            });
            self.senders()?.reads.send(read).await.map_err(|_| thread_exited())?;
            receiver.await.map_err(|_| thread_exited())?
        };
        within(self.clock.as_ref(), CALL_MAX, call).await.ok_or_else(|| timed_out(CALL_MAX))?
    }

    /// Builds a query for the incidents that match `filter`, and passes it to `run`.
    async fn query<T: Send + 'static>(
        &self,
        filter: &Filter,
        run: impl FnOnce(&Query<'_>) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let filter = filter.clone();
        let index = self.index.borrow().clone();
        self.read(move |connection| {
            let keyed =
                filter.key.as_ref().map(|key| reader::by_key(connection, key, usize::MAX)).transpose()?;
            Ok(run(&Query::new(&index, &filter, keyed)))
        })
        .await
    }

    fn senders(&self) -> Result<&Senders, Error> {
        self.senders.as_ref().ok_or_else(thread_exited)
    }
}

impl Drop for SqliteArchive {
    fn drop(&mut self) {
        self.senders = None;
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("an archive thread panicked");
            }
        }
    }
}

impl Archive for SqliteArchive {
    fn put(&self, incidents: Vec<Arc<ClosedIncident>>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            if incidents.is_empty() {
                return Ok(());
            }
            let rows = incidents.iter().map(|closed| row(closed)).collect::<Result<Vec<_>, _>>()?;
            self.write(Work::Put(rows)).await.map(drop)
        })
    }

    fn get(&self, number: IncidentNumber) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>> {
        Box::pin(async move {
            let Some(body) = self.read(move |connection| reader::document(connection, number)).await? else {
                return Ok(None);
            };
            let document = serde_json::from_slice(&body);
            document.map(Some).map_err(|error| Error::Damaged(format!("archived incident {number}: {error}")))
        })
    }

    fn by_key<'a>(
        &'a self,
        key: &'a DedupKey,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<IncidentNumber>, Error>> {
        Box::pin(async move {
            let key = key.clone();
            self.read(move |connection| reader::by_key(connection, &key, max)).await
        })
    }

    fn rows<'a>(
        &'a self,
        filter: &'a Filter,
        sort: Sort,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<Row>, Error>> {
        Box::pin(async move { self.query(filter, move |query| query.rows(sort, max)).await })
    }

    fn latest<'a>(
        &'a self,
        services: &'a [ServiceId],
    ) -> BoxFuture<'a, Result<BTreeMap<ServiceId, Timestamp>, Error>> {
        Box::pin(async move {
            let filter = Filter::default();
            let services = services.to_vec();
            self.query(&filter, move |query| query.latest(&services)).await
        })
    }

    fn count<'a>(&'a self, filter: &'a Filter) -> BoxFuture<'a, Result<u64, Error>> {
        Box::pin(async move { self.query(filter, |query| query.count()).await })
    }

    fn put_events(&self, events: Vec<StoredEvent>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            if events.is_empty() {
                return Ok(());
            }
            for StoredEvent { address, .. } in &events {
                stored(address.seq).map_err(|error| Error::Invalid(format!("event {address}: {error}")))?;
            }
            self.write(Work::Events(events)).await.map(drop)
        })
    }

    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, Error>> {
        Box::pin(async move { self.read(move |connection| reader::event(connection, address)).await })
    }

    fn expire(&self, before: Timestamp, max: usize) -> BoxFuture<'_, Result<u64, Error>> {
        Box::pin(async move { self.write(Work::Expire { before, max }).await })
    }
}

/// Validates and serializes an incident. This runs on the caller's task, so that the writer only writes and never
/// has to reject anything.
fn row(closed: &ClosedIncident) -> Result<(Facets, Vec<u8>), Error> {
    let facets = Facets::of(closed)?;
    let invalid = |error: String| Error::Invalid(format!("incident {}: {error}", facets.number));
    stored(facets.number.get()).map_err(|error| invalid(error.to_string()))?;
    let body = serde_json::to_vec(closed).map_err(|error| invalid(error.to_string()))?;
    Ok((facets, body))
}

fn lock(path: &Path) -> Result<Lockfile, OpenError> {
    let path = disk::with_suffix(path, ".lock");
    Lockfile::acquire(&path).map_err(|error| match error {
        LockError::Held(_) => OpenError::InUse(path),
        LockError::Io(source) => OpenError::Lock { path, source },
    })
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, OpenError> {
    std::thread::Builder::new().name(name.to_owned()).spawn(run).map_err(OpenError::Thread)
}

/// Copies a consistent snapshot of the archive at `from` to the new file `to`, and syncs the copy. The archive may
/// be in use. This blocks the calling thread.
pub fn copy_file(from: &Path, to: &Path) -> Result<(), Error> {
    if to.exists() {
        return Err(Error::Invalid(format!("`{}` already exists", to.display())));
    }
    let text = to.to_str().ok_or_else(|| Error::Invalid(format!("`{}` is not valid UTF-8", to.display())))?;
    let done = schema::open_reader(from).and_then(|connection| {
        connection.pragma_update(None, "query_only", false)?;
        connection.execute("VACUUM INTO ?1", [text])
    });
    done.map_err(|error| from_sqlite(&error, FailureKind::Unknown))?;
    // `VACUUM INTO` syncs neither the new file nor its directory entry.
    for path in [to, disk::parent_dir(to)] {
        let synced = File::open(path).and_then(|file| file.sync_all());
        synced.map_err(|error| {
            Error::unavailable(format!("syncing `{}`: {error}", path.display()), FailureKind::Unknown)
        })?;
    }
    Ok(())
}

/// Converts a number to the signed integer that SQLite stores.
fn stored(number: u64) -> Result<i64, rusqlite::Error> {
    i64::try_from(number).map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))
}
