//! The outage buffer, which keeps events on the local disk while the shared store is unavailable. [`crate::outage`]
//! sends pages for these events and later replays them.
//!
//! Suggested reading order: `log` and `shares` define what is stored, and this file writes it. `events`, `copies`,
//! `peer_events` and `local` connect the buffer to paging. Read `blobs` and `saved_state` last.

mod blobs;
mod copies;
mod events;
mod local;
mod log;
mod peer_events;
mod saved_state;
mod shares;
mod status;
mod stored_batches;
mod throttle;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_store::journal::{AppendResult, Entry, Error, FailureKind, JournalStore, Seq};
use tokio::sync::{mpsc, watch};
use uuid::Uuid;

use self::copies::Copies;
use self::log::NOTE_FORMAT;
use self::peer_events::PeerEvents;
use self::saved_state::SavedState;
use crate::ordered_watch::OrderedWatch;
use crate::overload::SourceId;
use crate::peers::{BufferedEntry, Peers};

pub(crate) use self::blobs::{Blob, Blobs, OUTAGE_BASE};
pub(crate) use self::local::LocalRequest;
pub use self::local::LocalView;
pub(crate) use self::log::{Attempt, EVENTS_FORMAT, Log, Note, RecordedPage, count_events};
pub(crate) use self::saved_state::{drop_old_tokens, restore_saved};
pub(crate) use self::throttle::Throttle;
pub(crate) use crate::intake_journal::Slot;

/// How long the replay is still considered to be running after it last made progress.
const REPLAY_PAUSE_MAX: Duration = Duration::from_secs(10);
/// How long an append may take before the store is considered down. This is longer than a slow store takes to
/// respond, but shorter than most clients' timeouts.
pub(crate) const APPEND_TIMEOUT: Duration = Duration::from_secs(4);
/// How long a failed write keeps the store marked as down. This is enough to decide a command without it.
const UNWRITABLE_FOR: Duration = Duration::from_secs(6);
/// Maximum number of requests that wait for the local state.
const REQUESTS_MAX: usize = 1024;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settings {
    /// If `false`, the buffer accepts no new events, but still replays those that it holds.
    pub is_enabled: bool,
    pub bytes_max: u64,
    /// How long a server waits for the database before it pages without it.
    pub page_after: Duration,
}

/// The events of one request, in the intake journal's format.
pub(crate) struct Incoming<'records> {
    pub(crate) source: Option<SourceId>,
    pub(crate) records: &'records [u8],
}

pub(crate) struct Appended {
    /// Whether each request was stored.
    pub(crate) stored: Vec<bool>,
    /// The entry with their events, unless none fit.
    pub(crate) entry: Option<BufferedEntry>,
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
    saving_configuration: tokio::sync::Mutex<()>,
    /// Held during an append, so that the logs have one writer at a time.
    appending: tokio::sync::Mutex<()>,
    /// The logs, oldest first. All but the last have been replayed and are waiting to be reported.
    logs: Mutex<Vec<Log>>,
    observed: Mutex<Observed>,
    peers: Peers,
    copies: Copies,
    peer_events: PeerEvents,
    local: OrderedWatch<Option<LocalView>>,
    requests: mpsc::Sender<LocalRequest>,
    incoming: tokio::sync::Mutex<mpsc::Receiver<LocalRequest>>,
}

/// Values that background tasks publish for the status report.
#[derive(Default)]
struct Observed {
    /// Why the intake writer is using the buffer, or `None` if it is not.
    outage: Option<String>,
    /// Why the last write to the local disk failed.
    disk_error: Option<String>,
    /// Why the local state could not be saved.
    checkpoint_error: Option<String>,
    /// When the replay last made progress, in monotonic time.
    replayed_at: Option<Duration>,
    /// Until when the store counts as down because a write failed, in monotonic time.
    unwritable_until: Duration,
    outage_pages: u64,
}

/// Returns the number of events on this disk that have not been replayed. An outage whose changes are not in the
/// database yet counts as at least one.
///
/// # Errors
/// Returns an error if the disk cannot be read.
pub async fn count_waiting(disk: &dyn JournalStore) -> Result<u64, Error> {
    let events: u64 = log::load_all(disk).await?.iter().map(Log::waiting).sum();
    let has_changes = !disk.snapshots(&blobs::journal_name(OUTAGE_BASE)).await?.is_empty();
    Ok(events.max(has_changes.into()))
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
        peers: Peers,
        clock: SharedClock,
        ids: SharedIds,
    ) -> Result<Self, Error> {
        let logs = log::load_all(&*disk).await?;
        let saved_state = saved_state::load(&disk, clock.now()).await?;
        let peer_events = PeerEvents::load(&disk, &*clock).await?;
        let pages = logs.iter().flat_map(|log| log.pages.values());
        let outage_pages = pages.filter(|recorded| recorded.page.was_sent()).count() as u64;
        let (requests, incoming) = mpsc::channel(REQUESTS_MAX);
        Ok(Self(Arc::new(Shared {
            peers,
            copies: Copies::new(),
            peer_events,
            local: OrderedWatch::default(),
            requests,
            incoming: incoming.into(),
            disk,
            settings,
            clock,
            ids,
            live_state,
            saved_state,
            saving_configuration: tokio::sync::Mutex::new(()),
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

    pub fn peers(&self) -> &Peers {
        &self.0.peers
    }

    pub(crate) fn blobs(&self, name: &'static str) -> Blobs {
        Blobs::new(&self.0.disk, name)
    }

    pub(crate) async fn local_requests(&self) -> tokio::sync::MutexGuard<'_, mpsc::Receiver<LocalRequest>> {
        self.0.incoming.lock().await
    }

    /// Returns the local or live state, or the saved configuration if there is neither yet.
    pub fn last_known_state(&self) -> Arc<State> {
        if let Some(local) = self.local() {
            return local.state;
        }
        let live = self.0.live_state.borrow();
        let saved = self.0.saved_state.as_ref().filter(|_| live.account.is_none());
        Arc::clone(saved.map_or(&live, |saved| &saved.state))
    }

    pub(crate) fn saved_state_age(&self) -> Option<Duration> {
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
        let observed = self.0.observed.lock();
        observed.disk_error.clone().or_else(|| observed.checkpoint_error.clone())
    }

    /// Records that a command or a peer's entry could not be stored. If reads still work and the stages are idle,
    /// nothing else reveals the outage.
    pub(crate) fn note_failed_write(&self) {
        self.0.observed.lock().unwritable_until = self.0.clock.monotonic() + UNWRITABLE_FOR;
    }

    pub(crate) fn are_writes_failing(&self) -> bool {
        let observed = self.0.observed.lock();
        observed.outage.is_some() || self.0.clock.monotonic() < observed.unwritable_until
    }

    pub(crate) fn note_disk_result(&self, result: &Result<(), Error>) {
        self.0.observed.lock().checkpoint_error = result.as_ref().err().map(ToString::to_string);
    }

    pub(crate) fn set_outage(&self, reason: Option<String>) {
        let mut observed = self.0.observed.lock();
        // Clear the disk error here. Otherwise, it would remain until the next successful write, which may not
        // happen until the next outage.
        observed.disk_error = None;
        observed.outage = reason;
    }

    /// Durably stores the requests that fit in the buffer.
    /// `unconfirmed` is the slot in the shared store that may already contain these requests.
    pub(crate) async fn append(
        &self,
        incoming: &[Incoming<'_>],
        unconfirmed: Option<Slot>,
    ) -> Result<Appended, Error> {
        let _appending = self.0.appending.lock().await;
        self.append_locked(incoming, unconfirmed).await
    }

    async fn append_locked(
        &self,
        incoming: &[Incoming<'_>],
        unconfirmed: Option<Slot>,
    ) -> Result<Appended, Error> {
        let (log, stored) = self.reserve(incoming);
        let records = incoming.iter().zip(&stored).filter(|(_, is_stored)| **is_stored);
        let body = records.map(|(request, _)| request.records).collect::<Vec<_>>().concat();
        if body.is_empty() {
            return Ok(Appended { stored, entry: None });
        }
        let events = self.entry(EVENTS_FORMAT, body.into());
        // Write the note before the events. In the opposite order, a crash between the two writes would cause the
        // events to be replayed even if the store already has them.
        if let Some(slot) = unconfirmed {
            self.write(log, self.note_entry(&Note::Unconfirmed { entry: events.id, slot })).await?;
        }
        let seq = self.write(log, events.clone()).await?;
        let entry = BufferedEntry { log, seq, entry: events, stored_at: unconfirmed, copied_from: None };
        Ok(Appended { stored, entry: Some(entry) })
    }

    /// Opens a log if necessary, and decides which requests fit.
    fn reserve(&self, incoming: &[Incoming<'_>]) -> (Uuid, Vec<bool>) {
        let mut logs = self.0.logs.lock();
        let free = self.0.settings.bytes_max.saturating_sub(logs.iter().map(|log| log.bytes).sum());
        let log = self.open_log(&mut logs);
        let fits = log.shares.admit(incoming, free);
        log.rejected += fits.iter().filter(|fits| !**fits).count() as u64;
        (log.id, fits)
    }

    fn open_log<'logs>(&self, logs: &'logs mut Vec<Log>) -> &'logs mut Log {
        if logs.last().is_none_or(|log| log.is_drained) {
            logs.push(Log::new(self.0.ids.uuid(self.now())));
        }
        logs.last_mut().expect("one was just added")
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

    pub(crate) fn count_outage_pages(&self, pages: u64) {
        self.0.observed.lock().outage_pages += pages;
    }

    /// Adds the pages that were sent without the database to the report that follows the replay.
    pub(crate) fn note_outage_ended(&self, span: Span, pages: u64) {
        if pages > 0 {
            let mut logs = self.0.logs.lock();
            let log = self.open_log(&mut logs);
            log.local_pages += pages;
            log.span =
                Some(Span { start: log.span.map_or(span.start, |old| old.start.min(span.start)), ..span });
        }
    }

    pub(crate) async fn write_note(&self, log: Uuid, note: &Note) -> Result<(), Error> {
        let _appending = self.0.appending.lock().await;
        self.write(log, self.note_entry(note)).await.map(drop)
    }

    /// Appends an entry to a log, and returns its position. The caller must hold `appending`.
    async fn write(&self, id: Uuid, entry: Entry) -> Result<Seq, Error> {
        let log_removed = || Error::unavailable("the log has been removed", FailureKind::NotDone);
        loop {
            let next = self.with_log(id, |log| log.next).ok_or_else(log_removed)?;
            let result = self.0.disk.append(&log::name(id), next, entry.clone()).await;
            self.0.observed.lock().disk_error = result.as_ref().err().map(ToString::to_string);
            match result? {
                AppendResult::Appended => {
                    self.with_log(id, |log| log.apply(&entry)).ok_or_else(log_removed)??;
                    return Ok(next);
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
