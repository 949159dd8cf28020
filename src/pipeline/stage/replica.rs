//! A stage's state at one position of its journal, loaded from a snapshot and the entries after it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use imbl::OrdMap;
use pd_base::mutants::{self, Mutant};
use pd_store::journal::{ENTRY_BYTES_MAX, Entry, JournalName, JournalStore, ReadResult, Seq, Snapshot};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use super::cursor_check::check_cursor;
use super::parallel::parse_and_apply;
use super::poison_tracker::panic_text;
use super::{Body, Cursor, Error, Stage};

/// Maximum number of bytes per journal read.
const READ_BYTES: usize = 4 << 20;
/// A lower bound on every store's limit on entries per read. A read that returns fewer entries was not cut short by
/// that limit.
const COMPLETE_READ_ENTRIES: usize = 256;

/// A stage's state at one position of its journal. Cheap to clone.
#[derive(Debug)]
pub struct Replica<S: Stage> {
    /// The slot for the next entry.
    pub next: Seq,
    /// The ID of the entry before `next`, or nil at slot 0.
    pub previous: Uuid,
    /// How far each source has been consumed.
    pub cursors: OrdMap<JournalName, Cursor>,
    pub state: Arc<S::State>,
}

impl<S: Stage> Clone for Replica<S> {
    fn clone(&self) -> Self {
        Self {
            next: self.next,
            previous: self.previous,
            cursors: self.cursors.clone(),
            state: Arc::clone(&self.state),
        }
    }
}

impl<S: Stage> Default for Replica<S> {
    fn default() -> Self {
        Self {
            next: Seq::FIRST,
            previous: Uuid::nil(),
            cursors: OrdMap::new(),
            state: Arc::new(S::State::default()),
        }
    }
}

/// The result of reading what other processes have appended.
pub(super) enum NewEntries<S: Stage> {
    /// The entries starting at `next`, if any.
    Entries(Vec<Entry>),
    /// The next entries were truncated, so a later snapshot was loaded instead.
    Snapshot(Box<Replica<S>>),
}

impl<S: Stage> NewEntries<S> {
    /// Whether the read reached the end of the journal, rather than a limit.
    pub(super) fn is_complete(&self) -> bool {
        let Self::Entries(entries) = self else { return false };
        let bytes: usize = entries.iter().map(|entry| entry.body.len()).sum();
        entries.len() < COMPLETE_READ_ENTRIES && bytes + ENTRY_BYTES_MAX <= READ_BYTES
    }
}

/// The first line of a snapshot. The remaining lines are the stage's records. Every line is JSON.
#[derive(Serialize, Deserialize)]
struct Header {
    next: Seq,
    previous: Uuid,
    cursors: Vec<(JournalName, Cursor)>,
}

impl<S: Stage> Replica<S> {
    /// Loads the newest state that the journal holds.
    pub async fn load(journal: &dyn JournalStore, log: &JournalName) -> Result<Self, Error> {
        let mut replica = Self::load_snapshot(journal, log).await?;
        while replica.follow(journal, log).await? {}
        Ok(replica)
    }

    /// Applies one batch of entries from other (or earlier) processes. Returns whether there were any.
    ///
    /// # Errors
    /// Returns an error if the store does not respond, or if an entry cannot be read or applied. The replica must
    /// not be used after that.
    pub async fn follow(&mut self, journal: &dyn JournalStore, log: &JournalName) -> Result<bool, Error> {
        match self.read_new(journal, log).await? {
            NewEntries::Entries(entries) => {
                let slots: Vec<_> = (self.next.0..).map(Seq).zip(&entries).collect();
                let bytes = entries.iter().map(|entry| entry.body.len()).sum();
                parse_and_apply(
                    (&slots, bytes),
                    |(seq, entry)| Body::decode(log, *seq, entry),
                    |(_, entry), body| self.apply_body(log, entry.id, &body?),
                )?;
                Ok(!entries.is_empty())
            }
            NewEntries::Snapshot(replica) => {
                *self = *replica;
                Ok(true)
            }
        }
    }

    /// Reads the entries that other processes have appended after this replica.
    pub(super) async fn read_new(
        &self,
        journal: &dyn JournalStore,
        log: &JournalName,
    ) -> Result<NewEntries<S>, Error> {
        self.new_entries(journal, log, journal.read(log, self.next, READ_BYTES).await?).await
    }

    /// Like [`read_new`](Self::read_new), but used when a request is waiting for the result.
    pub(super) async fn read_new_urgently(
        &self,
        journal: &dyn JournalStore,
        log: &JournalName,
    ) -> Result<NewEntries<S>, Error> {
        self.new_entries(journal, log, journal.read_urgently(log, self.next, READ_BYTES).await?).await
    }

    async fn new_entries(
        &self,
        journal: &dyn JournalStore,
        log: &JournalName,
        read: ReadResult,
    ) -> Result<NewEntries<S>, Error> {
        match read {
            ReadResult::Run { entries, .. } => Ok(NewEntries::Entries(entries)),
            ReadResult::Truncated { .. } if mutants::is(Mutant::TruncatedIsNothingNew) => {
                Ok(NewEntries::Entries(Vec::new()))
            }
            // This process was suspended for so long that the next entries have been truncated.
            ReadResult::Truncated { .. } => self.reload(journal, log).await,
        }
    }

    /// Reloads the replica from a snapshot.
    pub(super) async fn reload(
        &self,
        journal: &dyn JournalStore,
        log: &JournalName,
    ) -> Result<NewEntries<S>, Error> {
        Ok(NewEntries::Snapshot(Box::new(Self::load_snapshot(journal, log).await?)))
    }

    /// Applies the entry at `next` and returns its decoded body.
    ///
    /// # Errors
    /// Returns an error if the entry cannot be read, in which case none of it is applied. Also returns an error if
    /// the rules fail on the entry, in which case the replica must not be used again.
    pub fn apply(&mut self, log: &JournalName, entry: &Entry) -> Result<Body<S::Fact>, Error> {
        let body = Body::<S::Fact>::decode(log, self.next, entry)?;
        self.apply_body(log, entry.id, &body)?;
        Ok(body)
    }

    fn apply_body(&mut self, log: &JournalName, id: Uuid, body: &Body<S::Fact>) -> Result<(), Error> {
        let state = Arc::make_mut(&mut self.state);
        let applied =
            catch_unwind(AssertUnwindSafe(|| body.facts.iter().for_each(|fact| S::evolve(state, fact))));
        if let Err(panic) = applied {
            let reason = panic_text(&*panic).to_owned();
            return Err(Error::RulesFailed { log: log.clone(), seq: self.next, reason });
        }
        self.advance(id, &body.cursors, &body.dropped);
        Ok(())
    }

    /// Advances past an entry whose facts have already been applied to the state.
    pub(super) fn advance(&mut self, id: Uuid, cursors: &[(JournalName, Cursor)], dropped: &[JournalName]) {
        self.cursors.extend(cursors.iter().cloned());
        for log in dropped {
            self.cursors.remove(log);
        }
        self.next = self.next.next();
        self.previous = id;
    }

    /// Returns the position below which every entry of this source has been consumed.
    pub fn consumed(&self, log: &JournalName) -> Seq {
        self.cursors.get(log).map_or(Seq::FIRST, |cursor| cursor.next)
    }

    pub fn lines(&self) -> impl Iterator<Item = Vec<u8>> + Send + '_ {
        let cursors = self.cursors.iter().map(|(log, cursor)| (log.clone(), cursor.clone())).collect();
        let header = line(&Header { next: self.next, previous: self.previous, cursors });
        std::iter::once(header).chain(S::records(&self.state).map(|record| line(&record)))
    }

    async fn load_snapshot(journal: &dyn JournalStore, log: &JournalName) -> Result<Self, Error> {
        let mut sealed = journal.snapshots(log).await?;
        loop {
            let error = match Self::load_one_of(journal, log, &sealed).await {
                Err(error @ (Error::NoSnapshot { .. } | Error::CursorMismatch { .. })) => error,
                loaded => return loaded,
            };
            // In the meantime, another process may have replaced these snapshots and truncated the entries that
            // follow them.
            let newer = journal.snapshots(log).await?;
            if newer == sealed {
                return Err(error);
            }
            sealed = newer;
        }
    }

    async fn load_one_of(
        journal: &dyn JournalStore,
        log: &JournalName,
        sealed: &[Snapshot],
    ) -> Result<Self, Error> {
        let mut reason = String::from("no snapshot exists");
        for snapshot in sealed {
            match Self::read_snapshot(journal, log, snapshot).await? {
                Ok(replica) => {
                    replica.check_position(journal, log).await?;
                    return Ok(replica);
                }
                Err(damage) => {
                    tracing::error!(%log, at = %snapshot.at, damage, "skipping an unusable snapshot");
                    reason = damage;
                }
            }
        }
        match journal.read(log, Seq::FIRST, 1).await? {
            ReadResult::Run { .. } => Ok(Self::default()),
            ReadResult::Truncated { .. } => Err(Error::NoSnapshot { log: log.clone(), reason }),
        }
    }

    async fn read_snapshot(
        journal: &dyn JournalStore,
        log: &JournalName,
        snapshot: &Snapshot,
    ) -> Result<Result<Self, String>, Error> {
        let mut digest = Sha256::new();
        let mut rest = Vec::new();
        let mut header: Option<Header> = None;
        let mut records = Vec::new();
        for part in 0..snapshot.parts {
            let Some(bytes) = journal.snapshot_part(log, snapshot.at, part).await? else {
                return Ok(Err(format!("part {part} is missing")));
            };
            digest.update(&bytes);
            rest.extend_from_slice(&bytes);
            let Some(end) = rest.iter().rposition(|byte| *byte == b'\n') else { continue };
            if let Err(error) = Self::parse_lines(&rest[..end], &mut header, &mut records) {
                return Ok(Err(format!("cannot parse a line in part {part}: {error}")));
            }
            rest.drain(..=end);
        }
        let is_intact = <[u8; 32]>::from(digest.finalize()) == snapshot.digest;
        if !is_intact && !mutants::is(Mutant::SnapshotWithoutDigest) {
            return Ok(Err("checksum mismatch".to_owned()));
        }
        let Some(header) = header.filter(|_| rest.is_empty()) else {
            return Ok(Err("the snapshot is incomplete".to_owned()));
        };
        Ok(Ok(Self {
            next: header.next,
            previous: header.previous,
            cursors: header.cursors.into_iter().collect(),
            state: Arc::new(S::restore(&mut records.into_iter())),
        }))
    }

    fn parse_lines(
        text: &[u8],
        header: &mut Option<Header>,
        records: &mut Vec<S::Record>,
    ) -> serde_json::Result<()> {
        let mut lines = text.split(|byte| *byte == b'\n');
        if header.is_none() {
            *header = lines.next().map(serde_json::from_slice).transpose()?;
        }
        parse_and_apply(
            (&Vec::from_iter(lines), text.len()),
            |line| serde_json::from_slice(line),
            |_, record| record.map(|record| records.push(record)),
        )
    }

    /// Fails if the journal's entry before `next` is not the one that this replica last applied.
    pub(super) async fn check_position(
        &self,
        journal: &dyn JournalStore,
        log: &JournalName,
    ) -> Result<(), Error> {
        check_cursor(journal, log, &self.cursor()).await
    }

    pub(super) fn cursor(&self) -> Cursor {
        Cursor::at(self.next, self.previous)
    }
}

pub fn snapshot_digest(lines: impl Iterator<Item = Vec<u8>>) -> [u8; 32] {
    let mut digest = Sha256::new();
    for line in lines {
        digest.update(&line);
    }
    digest.finalize().into()
}

fn line<T: Serialize>(value: &T) -> Vec<u8> {
    let mut line = serde_json::to_vec(value).expect("records have string keys and no failing serialisers");
    line.push(b'\n');
    line
}
