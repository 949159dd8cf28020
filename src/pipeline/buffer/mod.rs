//! The outage buffer, which keeps events on the local disk while the shared store is unavailable. [`crate::outage`]
//! sends pages for these events and later replays them.
//!
//! Suggested reading order: `log` and `shares` define what is stored, and this file writes it. Read `saved_state`
//! last.

mod log;
mod saved_state;
mod shares;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::state::State;
use pd_store::journal::{AppendResult, Entry, Error, FailureKind, JournalStore, Seq};
use pd_wire::buffer as wire;
use tokio::sync::watch;
use uuid::Uuid;

use self::log::NOTE_FORMAT;
use self::saved_state::SavedState;
use crate::overload::SourceId;

pub(crate) use self::log::{Attempt, EVENTS_FORMAT, Log, Note, RecordedPage, Slot, count_events};

/// How long the replay is still considered to be running after it last made progress.
const REPLAY_PAUSE_MAX: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settings {
    /// If `false`, the buffer accepts no new events, but still replays those that it holds.
    pub is_enabled: bool,
    pub bytes_max: u64,
    /// How long a trigger waits for the database before it causes an outage page.
    pub page_after: Duration,
}

/// The events of one request, in the intake journal's format.
pub(crate) struct Incoming<'records> {
    pub(crate) source: Option<SourceId>,
    pub(crate) records: &'records [u8],
}

#[derive(Clone)]
pub struct Buffer(Arc<Shared>);

struct Shared {
    disk: Arc<dyn JournalStore>,
    settings: Settings,
    clock: SharedClock,
    ids: SharedIds,
    live_state: watch::Receiver<Arc<State>>,
    /// The configuration that an earlier process saved.
    saved_state: Option<SavedState>,
    /// Held during an append, so that the logs have one writer at a time.
    appending: tokio::sync::Mutex<()>,
    /// The logs, oldest first. All but the last have been replayed and are waiting to be reported.
    logs: Mutex<Vec<Log>>,
    observed: Mutex<Observed>,
}

/// Values that background tasks publish for the status report.
#[derive(Default)]
struct Observed {
    /// Why the intake writer is using the buffer, or `None` if it is not.
    outage: Option<String>,
    /// Why the last write to the local disk failed.
    disk_error: Option<String>,
    /// When the replay last made progress, in monotonic time.
    replayed_at: Option<Duration>,
    outage_pages: u64,
    alerts: Vec<wire::BufferedAlert>,
    more_alerts: u64,
}

/// Returns the number of events on this disk that have not been replayed.
///
/// # Errors
/// Returns an error if the disk cannot be read.
pub async fn count_waiting(disk: &dyn JournalStore) -> Result<u64, Error> {
    Ok(log::load_all(disk).await?.iter().map(Log::waiting).sum())
}

impl Buffer {
    /// Opens the buffer, loading any data that earlier processes left on the disk.
    ///
    /// # Errors
    /// Returns an error if the disk cannot be read.
    pub async fn open(
        disk: Arc<dyn JournalStore>,
        settings: Settings,
        live_state: watch::Receiver<Arc<State>>,
        clock: SharedClock,
        ids: SharedIds,
    ) -> Result<Self, Error> {
        let logs = log::load_all(&*disk).await?;
        let saved_state = saved_state::load(&*disk, clock.now()).await?;
        let pages = logs.iter().flat_map(|log| log.pages.values());
        let outage_pages = pages.filter(|recorded| recorded.page.was_sent()).count() as u64;
        Ok(Self(Arc::new(Shared {
            disk,
            settings,
            clock,
            ids,
            live_state,
            saved_state,
            appending: tokio::sync::Mutex::new(()),
            logs: Mutex::new(logs),
            observed: Mutex::new(Observed { outage_pages, ..Observed::default() }),
        })))
    }

    /// Keeps the saved configuration up to date. Never returns while the buffer is enabled.
    pub(crate) async fn keep_configuration_saved(&self) {
        saved_state::keep_current(self).await;
    }

    pub fn settings(&self) -> Settings {
        self.0.settings
    }

    /// Returns the live state, or the saved configuration if the live state has not been loaded yet.
    pub fn last_known_state(&self) -> Arc<State> {
        let live = self.0.live_state.borrow();
        let saved = self.0.saved_state.as_ref().filter(|_| live.account.is_none());
        Arc::clone(saved.map_or(&live, |saved| &saved.state))
    }

    /// The configuration that an earlier process saved, if any.
    pub fn saved_state(&self) -> Option<Arc<State>> {
        self.0.saved_state.as_ref().map(|saved| Arc::clone(&saved.state))
    }

    pub fn saved_state_age(&self) -> Option<Duration> {
        self.0.saved_state.as_ref().map(|saved| self.now().since(saved.saved_at))
    }

    /// Whether the buffer can accept events. This requires format 7, because servers running the previous release
    /// would misorder replayed events.
    pub fn is_usable(&self) -> bool {
        self.0.settings.is_enabled && self.last_known_state().has_format_7()
    }

    /// Why events are going to the buffer, if they are.
    pub fn outage(&self) -> Option<String> {
        self.0.observed.lock().outage.clone()
    }

    /// Why the last write to the local disk failed, if it did.
    pub fn disk_error(&self) -> Option<String> {
        self.0.observed.lock().disk_error.clone()
    }

    pub fn status(&self) -> wire::Buffer {
        let replaying = self.is_replaying();
        let logs = self.0.logs.lock();
        let observed = self.0.observed.lock();
        let events = logs.iter().map(Log::waiting).sum();
        let since = logs.last().and_then(|log| log.span).filter(|_| events > 0);
        wire::Buffer {
            enabled: self.is_usable(),
            replaying: replaying && events > 0,
            events,
            since: since.map(|span| span.start.to_iso()),
            bytes: logs.iter().map(|log| log.bytes).sum(),
            bytes_max: self.0.settings.bytes_max,
            rejected: logs.iter().map(|log| log.rejected).sum(),
            outage_pages: observed.outage_pages,
            alerts: if events > 0 { observed.alerts.clone() } else { Vec::new() },
            more_alerts: if events > 0 { observed.more_alerts } else { 0 },
        }
    }

    pub(crate) fn set_outage(&self, reason: Option<String>) {
        let mut observed = self.0.observed.lock();
        // Clear the disk error here. Otherwise, it would remain until the next successful write, which may not
        // happen until the next outage.
        observed.disk_error = None;
        observed.outage = reason;
    }

    /// Durably stores the requests that fit in the buffer, and returns whether each request was stored.
    /// `unconfirmed` is the slot in the shared store that may already contain these requests.
    pub(crate) async fn append(
        &self,
        incoming: &[Incoming<'_>],
        unconfirmed: Option<Slot>,
    ) -> Result<Vec<bool>, Error> {
        let _appending = self.0.appending.lock().await;
        let (log, stored) = self.reserve(incoming);
        let records = incoming.iter().zip(&stored).filter(|(_, is_stored)| **is_stored);
        let body = records.map(|(request, _)| request.records).collect::<Vec<_>>().concat();
        if body.is_empty() {
            return Ok(stored);
        }
        let events = self.entry(EVENTS_FORMAT, body.into());
        // Write the note before the events. In the opposite order, a crash between the two writes would cause the
        // events to be replayed even if the store already has them.
        if let Some(slot) = unconfirmed {
            self.write(log, self.note_entry(&Note::Unconfirmed { entry: events.id, slot })).await?;
        }
        self.write(log, events).await?;
        Ok(stored)
    }

    /// Opens a log if necessary, and decides which requests fit.
    fn reserve(&self, incoming: &[Incoming<'_>]) -> (Uuid, Vec<bool>) {
        let mut logs = self.0.logs.lock();
        if logs.last().is_none_or(|log| log.is_drained) {
            logs.push(Log::new(self.0.ids.uuid(self.now())));
        }
        let free = self.0.settings.bytes_max.saturating_sub(logs.iter().map(|log| log.bytes).sum());
        let log = logs.last_mut().expect("one was just added");
        let fits = log.shares.admit(incoming, free);
        log.rejected += fits.iter().filter(|fits| !**fits).count() as u64;
        (log.id, fits)
    }

    /// Reads a batch of entries from a log, starting at `from`. The result is empty at the end of the log.
    pub(crate) async fn read(&self, log: Uuid, from: Seq) -> Result<Vec<Entry>, Error> {
        log::read(&*self.0.disk, log, from).await
    }

    /// Marks a log as drained and returns its number of events. Returns `None` if some events have not been
    /// replayed, which happens if the store has failed again in the meantime.
    pub(crate) async fn mark_drained(&self, log: Uuid) -> Result<Option<u64>, Error> {
        let _appending = self.0.appending.lock().await;
        let Some((0, events)) = self.with_log(log, |log| (log.waiting(), log.events)) else {
            return Ok(None);
        };
        self.write(log, self.note_entry(&Note::Drained)).await?;
        Ok(Some(events))
    }

    /// Deletes a drained log.
    pub(crate) async fn remove(&self, id: Uuid) -> Result<(), Error> {
        let name = log::name(id);
        self.0.disk.close(&name).await?;
        self.0.disk.drop_closed(&name).await?;
        self.0.logs.lock().retain(|log| log.id != id);
        Ok(())
    }

    pub(crate) fn note_replay_progress(&self) {
        self.0.observed.lock().replayed_at = Some(self.0.clock.monotonic());
    }

    pub(crate) fn count_outage_page(&self) {
        self.0.observed.lock().outage_pages += 1;
    }

    /// Sets the alerts to list in the status, and the number of further alerts that are not listed.
    pub(crate) fn publish_alerts(&self, alerts: Vec<wire::BufferedAlert>, more: u64) {
        let mut observed = self.0.observed.lock();
        observed.alerts = alerts;
        observed.more_alerts = more;
    }

    pub(crate) async fn write_note(&self, log: Uuid, note: &Note) -> Result<(), Error> {
        let _appending = self.0.appending.lock().await;
        self.write(log, self.note_entry(note)).await
    }

    /// Appends an entry to a log. The caller must hold `appending`.
    async fn write(&self, id: Uuid, entry: Entry) -> Result<(), Error> {
        let log_removed = || Error::unavailable("the log has been removed", FailureKind::NotDone);
        loop {
            let next = self.with_log(id, |log| log.next).ok_or_else(log_removed)?;
            let result = self.0.disk.append(&log::name(id), next, entry.clone()).await;
            self.0.observed.lock().disk_error = result.as_ref().err().map(ToString::to_string);
            match result? {
                AppendResult::Appended => {
                    return self.with_log(id, |log| log.apply(&entry)).ok_or_else(log_removed)?;
                }
                // An earlier append succeeded after its caller had been canceled.
                AppendResult::Taken(earlier) => {
                    self.with_log(id, |log| log.apply(&earlier)).ok_or_else(log_removed)??
                }
                AppendResult::Sealed => return Err(log_removed()),
            }
        }
    }

    /// Calls `read` with all logs, oldest first.
    pub(crate) fn with_logs<T>(&self, read: impl FnOnce(&[Log]) -> T) -> T {
        read(&self.0.logs.lock())
    }

    pub(crate) fn with_log<T>(&self, id: Uuid, read: impl FnOnce(&mut Log) -> T) -> Option<T> {
        self.0.logs.lock().iter_mut().find(|log| log.id == id).map(read)
    }

    /// Calls `read` with the log that still accepts events, if there is one.
    pub(crate) fn with_current_log<T>(&self, read: impl FnOnce(&mut Log) -> T) -> Option<T> {
        self.0.logs.lock().last_mut().filter(|log| !log.is_drained).map(read)
    }

    pub(crate) fn is_replaying(&self) -> bool {
        let observed = self.0.observed.lock();
        let is_recent = |at: Duration| self.0.clock.monotonic() < at + REPLAY_PAUSE_MAX;
        observed.outage.is_none() && observed.replayed_at.is_some_and(is_recent)
    }

    fn note_entry(&self, note: &Note) -> Entry {
        self.entry(NOTE_FORMAT, serde_json::to_vec(note).expect("notes have string keys").into())
    }

    fn entry(&self, format: u16, body: Bytes) -> Entry {
        let at = self.now();
        Entry { id: self.0.ids.uuid(at), writer: Uuid::nil(), at, format, body }
    }

    fn now(&self) -> Timestamp {
        self.0.clock.now()
    }
}
