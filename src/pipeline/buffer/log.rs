//! The buffer's log for one outage. It holds batches of events, and notes that record replay progress.

use std::collections::BTreeMap;

use pd_domain::id::UserId;
use pd_domain::incident::NotifyOutcome;
use pd_domain::incident::outage_page::{OutagePage, PageItem};
use pd_domain::notification::id::NotificationId;
use pd_domain::span::Span;
use pd_sources::events_v2;
use pd_store::journal::{Entry, Error, JournalName, JournalStore, ReadResult, Seq};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::shares::Shares;
use crate::intake_journal::{self, Slot};
use crate::overload::SourceId;

/// Format of an entry that holds events, exactly as an intake would store them.
pub(crate) const EVENTS_FORMAT: u16 = intake_journal::FORMAT;
/// Format of an entry that holds one [`Note`] as JSON.
pub(super) const NOTE_FORMAT: u16 = 100;

const NAME_PREFIX: &str = "buffer/";
const READ_BYTES: usize = 256 << 10;

/// An attempt to append the events between the log's replay position and `until` to the shared store.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Attempt {
    pub(crate) slot: Slot,
    pub(crate) until: Seq,
    pub(crate) events: u64,
}

/// A record of replay progress or of an outage page. Notes are persisted, so the meaning of a variant or field must
/// never change.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Note {
    /// The events in `entry` may already have been written to `slot` in the shared store.
    Unconfirmed {
        entry: Uuid,
        slot: Slot,
    },
    /// A replay attempt is starting. Written before the append to the shared store.
    Replaying(Attempt),
    /// The pipeline has processed these events.
    Replayed(Attempt),
    /// All events have been replayed. Later events go to a new log.
    Drained,
    /// A page that 0.4.0 sent. Only that release writes this note and the following ones. A page with many items is
    /// split across several notes.
    Page {
        id: NotificationId,
        page: OutagePage,
        items: Vec<PageItem>,
    },
    Outcome {
        id: NotificationId,
        outcome: NotifyOutcome,
    },
    AllClear {
        user: UserId,
    },
}

#[derive(Clone)]
pub(crate) struct RecordedPage {
    pub(crate) page: OutagePage,
    pub(crate) items: Vec<PageItem>,
}

/// The state of a log, built by applying its entries in order.
pub(crate) struct Log {
    pub(crate) id: Uuid,
    pub(crate) next: Seq,
    /// The period from the first event to the end of the replay, or to the latest event if the replay has not
    /// finished.
    pub(crate) span: Option<Span>,
    pub(crate) events: u64,
    pub(super) bytes: u64,
    pub(super) shares: Shares,
    /// Number of requests rejected for lack of space since this process started.
    pub(super) rejected: u64,
    /// Slots in the shared store that may already hold an entry's events, keyed by entry ID.
    pub(crate) unconfirmed: BTreeMap<Uuid, Slot>,
    /// The first entry that has not been replayed.
    pub(crate) replayed_until: Seq,
    replayed_events: u64,
    /// The latest replay attempt, unless it is known to have succeeded.
    pub(crate) attempt: Option<Attempt>,
    pub(crate) is_drained: bool,
    pub(crate) pages: BTreeMap<NotificationId, RecordedPage>,
    /// Number of pages that this process sent from its local state.
    pub(crate) local_pages: u64,
}

impl Log {
    pub(super) fn new(id: Uuid) -> Self {
        Self {
            id,
            next: Seq::FIRST,
            span: None,
            events: 0,
            bytes: 0,
            shares: Shares::default(),
            rejected: 0,
            unconfirmed: BTreeMap::new(),
            replayed_until: Seq::FIRST,
            replayed_events: 0,
            attempt: None,
            is_drained: false,
            pages: BTreeMap::new(),
            local_pages: 0,
        }
    }

    /// The number of events that have not been replayed.
    pub(crate) fn waiting(&self) -> u64 {
        self.events.saturating_sub(self.replayed_events)
    }

    pub(super) fn apply(&mut self, entry: &Entry) -> Result<(), Error> {
        if entry.format == EVENTS_FORMAT {
            self.events += count_events(entry);
            self.bytes += entry.body.len() as u64;
            self.span = Some(Span { start: self.span.map_or(entry.at, |span| span.start), end: entry.at });
        } else {
            let note = serde_json::from_slice(&entry.body).map_err(|error| {
                Error::Damaged(format!("cannot read entry {} of {}: {error}", self.next, name(self.id)))
            })?;
            if let (Note::Drained, Some(span)) = (&note, &mut self.span) {
                span.end = span.end.max(entry.at);
            }
            self.apply_note(note);
        }
        self.next = self.next.next();
        Ok(())
    }

    fn apply_note(&mut self, note: Note) {
        match note {
            Note::Unconfirmed { entry, slot } => _ = self.unconfirmed.insert(entry, slot),
            Note::Replaying(attempt) => self.attempt = Some(attempt),
            Note::Replayed(attempt) => {
                self.attempt = None;
                self.replayed_until = attempt.until;
                self.replayed_events += attempt.events;
            }
            Note::Drained => self.is_drained = true,
            Note::Page { id, page, items } => {
                self.pages.entry(id).or_insert(RecordedPage { page, items: Vec::new() }).items.extend(items);
            }
            Note::Outcome { id, outcome } => {
                if let Some(recorded) = self.pages.get_mut(&id) {
                    recorded.page.outcome = outcome;
                }
            }
            Note::AllClear { .. } => {}
        }
    }

    fn restore_shares(&mut self, entry: &Entry) {
        for (source, record) in split_by_source(&entry.body) {
            self.shares.add(source, record.len() as u64);
        }
    }
}

/// Splits a batch into its encoded events, each with the alert source whose share it counts against.
pub(super) fn split_by_source(batch: &[u8]) -> Vec<(SourceId, Vec<u8>)> {
    let split = |record: intake_journal::Record<'_>| {
        let key = record.head.routing_key.or_else(|| events_v2::guess_routing_key(record.body));
        let mut encoded = Vec::new();
        intake_journal::encode(&record.head, record.body, &mut encoded);
        (key.map_or(SourceId::Unknown, SourceId::Known), encoded)
    };
    intake_journal::records(batch).flatten().map(split).collect()
}

pub(super) fn name(id: Uuid) -> JournalName {
    format!("{NAME_PREFIX}{}", id.simple()).parse().expect("hexadecimal digits are valid in a name")
}

pub(crate) fn count_events(entry: &Entry) -> u64 {
    intake_journal::records(&entry.body).count() as u64
}

/// Reads a batch of entries, starting at `from`. Returns an empty list at the end of the log.
pub(super) async fn read(disk: &dyn JournalStore, id: Uuid, from: Seq) -> Result<Vec<Entry>, Error> {
    match disk.read(&name(id), from, READ_BYTES).await? {
        ReadResult::Run { entries, .. } => Ok(entries),
        ReadResult::Truncated { .. } => Ok(Vec::new()),
    }
}

/// Loads all logs from disk, oldest first.
pub(super) async fn load_all(disk: &dyn JournalStore) -> Result<Vec<Log>, Error> {
    let mut logs = Vec::new();
    for journal in disk.journals().await? {
        let Some(id) = journal.as_str().strip_prefix(NAME_PREFIX).and_then(|id| id.parse().ok()) else {
            continue;
        };
        let mut log = Log::new(id);
        loop {
            let entries = read(disk, id, log.next).await?;
            if entries.is_empty() {
                break;
            }
            for entry in &entries {
                log.apply(entry)?;
                if entry.format == EVENTS_FORMAT {
                    log.restore_shares(entry);
                }
            }
        }
        logs.push(log);
    }
    // The log that still accepts events must be last. Sorting by ID does not guarantee this, because IDs are
    // time-based and the clock may have been set back.
    logs.sort_by_key(|log| !log.is_drained);
    Ok(logs)
}
