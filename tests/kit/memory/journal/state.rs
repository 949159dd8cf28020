//! The contents of the in-memory store, and the journal operations on those contents. The state does no I/O and is
//! cheap to clone.

use bytes::Bytes;
use imbl::{OrdMap, Vector};
use pd_base::mutants::{self, Mutant};
use pd_store::journal::validation::{
    check_parts, check_sealed, check_size, not_closed, not_next, other_part,
};
use pd_store::journal::{AppendResult, Entry, Error, Extent, JournalName, ReadResult, Seq, Snapshot};

#[derive(Clone, Debug, Default)]
pub(super) struct State {
    journals: OrdMap<JournalName, JournalData>,
}

#[derive(Clone, Debug, Default)]
struct JournalData {
    first: Seq,
    /// The entries, starting at slot `first`.
    entries: Vector<Entry>,
    bytes: u64,
    closed: bool,
    dropped: bool,
    parts: OrdMap<(Seq, u32), Bytes>,
    sealed: OrdMap<Seq, Snapshot>,
}

impl JournalData {
    fn next(&self) -> Seq {
        Seq(self.first.0 + u64::try_from(self.entries.len()).unwrap_or(0))
    }

    /// Returns the entry in a slot, or `None` if the slot is empty or truncated.
    fn at(&self, at: Seq) -> Option<&Entry> {
        usize::try_from(at.0.checked_sub(self.first.0)?).ok().and_then(|index| self.entries.get(index))
    }

    fn cut(&mut self, first: Seq) {
        while self.first < first
            && let Some(entry) = self.entries.pop_front()
        {
            self.bytes -= length(&entry.body);
            self.first = self.first.next();
        }
    }
}

impl State {
    pub(super) fn append(
        &mut self,
        name: &JournalName,
        at: Seq,
        entry: &Entry,
    ) -> Result<AppendResult, Error> {
        check_size("entry", entry.body.len())?;
        let Extent { first, next, closed, .. } = self.extent(name);
        if at < first && mutants::is(Mutant::NoSealOnTruncation) {
            return Ok(AppendResult::Appended);
        }
        if at < first || (at >= next && closed) {
            return Ok(AppendResult::Sealed);
        }
        if let Some(existing) = self.journals.get(name).and_then(|log| log.at(at)) {
            let is_same_entry = existing.id == entry.id;
            return Ok(if is_same_entry {
                AppendResult::Appended
            } else {
                AppendResult::Taken(existing.clone())
            });
        }
        if at != next {
            return Err(not_next(name, at, next));
        }
        let log = self.journals.entry(name.clone()).or_default();
        log.bytes += length(&entry.body);
        log.entries.push_back(entry.clone());
        Ok(AppendResult::Appended)
    }

    pub(super) fn read(&self, name: &JournalName, from: Seq, bytes_max: usize) -> ReadResult {
        let empty = JournalData::default();
        let log = self.journals.get(name).unwrap_or(&empty);
        if from < log.first {
            return ReadResult::Truncated { first: log.first };
        }
        let mut entries = Vec::new();
        let mut bytes = 0;
        let mut at = from;
        while let Some(entry) = log.at(at) {
            bytes += entry.body.len();
            if !entries.is_empty() && bytes > bytes_max {
                break;
            }
            entries.push(entry.clone());
            at = at.next();
        }
        self.extent(name).run(from, entries)
    }

    pub(super) fn extent(&self, name: &JournalName) -> Extent {
        self.journals.get(name).map_or_else(Extent::default, |log| Extent {
            first: log.first,
            next: log.next(),
            bytes: log.bytes,
            closed: log.closed,
        })
    }

    pub(super) fn names(&self) -> Vec<JournalName> {
        let written = |log: &JournalData| !log.dropped && (log.closed || log.next() > Seq::FIRST);
        self.journals.iter().filter(|(_, log)| written(log)).map(|(name, _)| name.clone()).collect()
    }

    pub(super) fn truncate(&mut self, name: &JournalName, below: Seq, segment: u64) -> Seq {
        let Some(log) = self.journals.get_mut(name) else { return Seq::FIRST };
        log.cut(Seq(below.min(log.next()).0 / segment * segment));
        log.first
    }

    pub(super) fn close(&mut self, name: &JournalName) -> Seq {
        let log = self.journals.entry(name.clone()).or_default();
        log.closed = true;
        log.next()
    }

    pub(super) fn drop_closed(&mut self, name: &JournalName) -> Result<(), Error> {
        let log = self.journals.get_mut(name).filter(|log| log.closed).ok_or_else(|| not_closed(name))?;
        log.cut(log.next());
        log.parts.clear();
        log.sealed.clear();
        log.dropped = true;
        Ok(())
    }

    pub(super) fn put_part(
        &mut self,
        name: &JournalName,
        at: Seq,
        part: u32,
        bytes: Bytes,
    ) -> Result<(), Error> {
        check_size("snapshot part", bytes.len())?;
        let log = self.journals.entry(name.clone()).or_default();
        if !log.sealed.contains_key(&at) {
            log.parts.insert((at, part), bytes);
        } else if log.parts.get(&(at, part)) != Some(&bytes) {
            return Err(other_part(name, at, part));
        }
        Ok(())
    }

    pub(super) fn seal_snapshot(&mut self, name: &JournalName, snapshot: &Snapshot) -> Result<(), Error> {
        let at = snapshot.at;
        let parts = snapshot.parts;
        let empty = JournalData::default();
        let log = self.journals.get(name).unwrap_or(&empty);
        if let Some(existing) = log.sealed.get(&at) {
            return check_sealed(name, existing, snapshot);
        }
        let put = log.parts.range((at, 0)..(at, parts)).count();
        check_parts(name, snapshot, u32::try_from(put).unwrap_or(u32::MAX))?;
        self.journals.entry(name.clone()).or_default().sealed.insert(at, snapshot.clone());
        Ok(())
    }

    pub(super) fn snapshots(&self, name: &JournalName) -> Vec<Snapshot> {
        self.journals.get(name).map_or_else(Vec::new, |log| log.sealed.values().rev().cloned().collect())
    }

    pub(super) fn part(&self, name: &JournalName, at: Seq, part: u32) -> Option<Bytes> {
        let log = self.journals.get(name)?;
        log.sealed.get(&at)?;
        log.parts.get(&(at, part)).cloned()
    }

    pub(super) fn corrupt(&mut self, name: &JournalName, at: Seq, part: u32, bytes: Bytes) {
        if let Some(existing) = self.journals.get_mut(name).and_then(|log| log.parts.get_mut(&(at, part))) {
            *existing = bytes;
        }
    }

    pub(super) fn drop_snapshots(&mut self, name: &JournalName, below: Seq) {
        if let Some(log) = self.journals.get_mut(name) {
            log.parts = log.parts.iter().filter(|((at, _), _)| *at >= below).map(cloned).collect();
            log.sealed = log.sealed.iter().filter(|(at, _)| **at >= below).map(cloned).collect();
        }
    }
}

fn cloned<K: Clone, V: Clone>((key, value): (&K, &V)) -> (K, V) {
    (key.clone(), value.clone())
}

fn length(body: &Bytes) -> u64 {
    u64::try_from(body.len()).unwrap_or(u64::MAX)
}
