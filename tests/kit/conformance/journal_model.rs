//! Model-based testing for journal stores. Runs random operations and compares each result with a model that is
//! simple enough to be obviously correct.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pd_base::time::Timestamp;
use pd_store::journal::{
    AppendResult, Entry, Error, Extent, JournalName, JournalStore, ReadResult, SEGMENT_SLOTS, Seq, Snapshot,
};
use pd_store::shared::{Database, Namespace};
use proptest::prelude::*;
use uuid::Uuid;

use super::stores::{entry, journal_name, noise, retrying};

/// One operation on a journal. Slots are relative to the current end of the journal, so that most generated slots
/// are valid.
#[derive(Clone, Debug)]
pub enum Step {
    /// Append this many entries.
    Fill(u64),
    /// Append an entry at `offset` slots from the end. A negative offset is before the end.
    Append {
        offset: i64,
        entry: u64,
        bytes: usize,
    },
    /// Repeat the append of the entry that is `back` slots before the end.
    Repeat {
        back: u64,
    },
    Read {
        offset: i64,
        bytes_max: usize,
    },
    Truncate {
        offset: i64,
    },
    Close,
    Drop,
    PutPart {
        at: u64,
        part: u32,
    },
    Seal {
        at: u64,
        parts: u32,
    },
    DropSnapshots {
        below: u64,
    },
    Reopen,
}

pub fn step() -> impl Strategy<Value = Step> {
    let offset = || prop_oneof![4 => -3..3i64, 1 => -600..600i64];
    prop_oneof![
        4 => (1..300u64).prop_map(Step::Fill),
        4 => (offset(), 5000..5010u64, 0..200usize)
            .prop_map(|(offset, entry, bytes)| Step::Append { offset, entry, bytes }),
        3 => (1..400u64).prop_map(|back| Step::Repeat { back }),
        4 => (offset(), 0..4000usize).prop_map(|(offset, bytes_max)| Step::Read { offset, bytes_max }),
        3 => offset().prop_map(|offset| Step::Truncate { offset }),
        1 => Just(Step::Close),
        1 => Just(Step::Drop),
        4 => (0..3u64, 0..2u32).prop_map(|(at, part)| Step::PutPart { at, part }),
        4 => (0..3u64, 0..3u32).prop_map(|(at, parts)| Step::Seal { at, parts }),
        2 => (0..4u64).prop_map(|below| Step::DropSnapshots { below }),
        1 => Just(Step::Reopen),
    ]
}

pub fn steps() -> impl Strategy<Value = Vec<(usize, Step)>> {
    proptest::collection::vec((0..2usize, step()), 1..40)
}

/// The model of one journal. It keeps every entry, including truncated ones.
#[derive(Default)]
struct Model {
    entries: Vec<Entry>,
    first: u64,
    closed: bool,
    dropped: bool,
    parts: BTreeMap<(u64, u32), Bytes>,
    sealed: BTreeMap<u64, Snapshot>,
}

impl Model {
    fn next(&self) -> u64 {
        self.entries.len() as u64
    }

    fn slot(&self, offset: i64) -> u64 {
        self.next().saturating_add_signed(offset)
    }

    fn append(&mut self, at: u64, entry: Entry) -> Option<AppendResult> {
        Some(match self.entries.get(at as usize) {
            Some(_) if at < self.first => AppendResult::Sealed,
            Some(existing) if existing.id == entry.id => AppendResult::Appended,
            Some(existing) => AppendResult::Taken(existing.clone()),
            None if self.closed => AppendResult::Sealed,
            None if at > self.next() => return None,
            None => {
                self.entries.push(entry);
                AppendResult::Appended
            }
        })
    }

    fn read(&self, from: u64, bytes_max: usize) -> ReadResult {
        if from < self.first {
            return ReadResult::Truncated { first: Seq(self.first) };
        }
        let mut bytes = 0;
        let rest = self.entries.iter().skip(from as usize).enumerate();
        let fitting = rest.take_while(|(n, entry)| {
            bytes += entry.body.len();
            *n == 0 || bytes <= bytes_max
        });
        let entries: Vec<_> = fitting.map(|(_, entry)| entry.clone()).collect();
        let closed = self.closed && from + entries.len() as u64 >= self.next();
        ReadResult::Run { entries, closed }
    }

    fn truncate(&mut self, below: u64) -> u64 {
        let segment_start = below.min(self.next()) / SEGMENT_SLOTS * SEGMENT_SLOTS;
        self.first = self.first.max(segment_start);
        self.first
    }

    fn put(&mut self, at: u64, part: u32) -> bool {
        let known = self.parts.contains_key(&(at, part));
        if !self.sealed.contains_key(&at) {
            self.parts.insert((at, part), part_bytes(at, part));
        }
        known || !self.sealed.contains_key(&at)
    }

    fn seal(&mut self, snapshot: Snapshot) -> bool {
        let at = snapshot.at.0;
        match self.sealed.get(&at) {
            Some(existing) => existing.parts == snapshot.parts,
            None if snapshot.parts == 0 => false,
            None if (0..snapshot.parts).any(|part| !self.parts.contains_key(&(at, part))) => false,
            None => {
                self.sealed.insert(at, snapshot);
                true
            }
        }
    }

    fn drop_snapshots(&mut self, below: u64) {
        self.parts.retain(|(at, _), _| *at >= below);
        self.sealed.retain(|at, _| *at >= below);
    }

    fn extent(&self) -> Extent {
        let held = self.entries.iter().skip(self.first as usize);
        Extent {
            first: Seq(self.first),
            next: Seq(self.next()),
            bytes: held.map(|entry| entry.body.len() as u64).sum(),
            closed: self.closed,
        }
    }
}

fn part_bytes(at: u64, part: u32) -> Bytes {
    noise(at * 10 + u64::from(part), 100)
}

fn snapshot(at: u64, parts: u32) -> Snapshot {
    let digest = [u8::try_from(parts).unwrap(); 32];
    Snapshot { at: Seq(at), previous: Uuid::from_u128(3), parts, digest, taken_at: Timestamp::from_millis(4) }
}

fn is_invalid<T>(result: &Result<T, Error>) -> bool {
    matches!(result, Err(Error::Invalid(_)))
}

/// A store that can be closed and opened again.
#[expect(async_fn_in_trait, reason = "tests do not send these futures to other threads")]
pub trait TestedStore {
    fn journal(&self) -> &Arc<dyn JournalStore>;
    async fn reopen(&mut self) {}
}

impl TestedStore for super::stores::Store {
    fn journal(&self) -> &Arc<dyn JournalStore> {
        &self.journal
    }
}

/// The journals of a shared store. Reopening the store clears its caches.
pub struct Shared {
    database: Database,
    namespace: Namespace,
    journal: Arc<dyn JournalStore>,
}

impl Shared {
    pub async fn new(database: Database, namespace: Namespace) -> Self {
        Self { journal: retrying(database.journals(namespace).await.unwrap()), database, namespace }
    }
}

impl TestedStore for Shared {
    fn journal(&self) -> &Arc<dyn JournalStore> {
        &self.journal
    }

    async fn reopen(&mut self) {
        *self = Self::new(self.database.clone(), self.namespace).await;
    }
}

/// Runs `steps` against both the store and the model, and compares the results. Pauses after each step to let
/// delayed writes land, because real callers wait for the outcome of one operation before they start the next.
pub async fn compare(mut subject: impl TestedStore, steps: Vec<(usize, Step)>, pause: Duration) {
    let names = ["a", "b"].map(journal_name);
    let mut models = [Model::default(), Model::default()];
    for (which, step) in steps {
        if matches!(step, Step::Reopen) {
            subject.reopen().await;
        }
        let model = &mut models[which];
        let name = &names[which];
        apply_step(subject.journal(), name, model, step).await;
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        assert_eq!(subject.journal().extent(name).await, Ok(model.extent()));
    }
    for (model, name) in models.iter().zip(&names) {
        compare_content(subject.journal(), name, model).await;
    }
    let written = |model: &Model| !model.dropped && (model.closed || model.next() > 0);
    let listed = models.iter().zip(names).filter(|(model, _)| written(model)).map(|(_, name)| name);
    assert_eq!(subject.journal().journals().await, Ok(listed.collect()));
}

async fn apply_step(store: &Arc<dyn JournalStore>, name: &JournalName, model: &mut Model, step: Step) {
    match step {
        Step::Fill(count) => {
            for _ in 0..count {
                let at = model.next();
                let expected = model.append(at, entry(at, 30)).unwrap();
                assert_eq!(store.append(name, Seq(at), entry(at, 30)).await, Ok(expected));
                if model.closed {
                    break;
                }
            }
        }
        Step::Append { offset, entry: n, bytes } => {
            let at = model.slot(offset);
            let result = store.append(name, Seq(at), entry(n, bytes)).await;
            match model.append(at, entry(n, bytes)) {
                Some(expected) => assert_eq!(result, Ok(expected), "slot {at}"),
                None => assert!(is_invalid(&result), "slot {at}: {result:?}"),
            }
        }
        Step::Repeat { back } => {
            let at = model.slot(-i64::try_from(back).unwrap());
            let Some(mine) = model.entries.get(at as usize).cloned() else { return };
            let expected = model.append(at, mine.clone()).unwrap();
            assert_eq!(store.append(name, Seq(at), mine).await, Ok(expected), "slot {at}");
        }
        Step::Read { offset, bytes_max } => {
            let from = model.slot(offset);
            let result = store.read(name, Seq(from), bytes_max).await;
            assert_eq!(result, Ok(model.read(from, bytes_max)), "from {from}");
        }
        Step::Truncate { offset } => {
            let below = model.slot(offset);
            let expected = Seq(model.truncate(below));
            assert_eq!(store.truncate(name, Seq(below)).await, Ok(expected), "below {below}");
        }
        Step::Close => {
            model.closed = true;
            assert_eq!(store.close(name).await, Ok(Seq(model.next())));
        }
        Step::Drop => {
            let result = store.drop_closed(name).await;
            assert_eq!(is_invalid(&result), !model.closed, "{result:?}");
            if model.closed {
                model.dropped = true;
                model.first = model.next();
                model.drop_snapshots(u64::MAX);
            }
        }
        Step::PutPart { at, part } => {
            let result = store.put_snapshot_part(name, Seq(at), part, part_bytes(at, part)).await;
            assert_eq!(
                result.is_ok(),
                model.put(at, part),
                "writing part {part} of snapshot {at} should match the model: {result:?}"
            );
        }
        Step::Seal { at, parts } => {
            let result = store.seal_snapshot(name, snapshot(at, parts)).await;
            assert_eq!(result.is_ok(), model.seal(snapshot(at, parts)), "{parts} of {at}: {result:?}");
        }
        Step::DropSnapshots { below } => {
            model.drop_snapshots(below);
            assert_eq!(store.drop_snapshots(name, Seq(below)).await, Ok(()));
        }
        Step::Reopen => {}
    }
}

/// Compares all of the store's observable contents with the model.
async fn compare_content(store: &Arc<dyn JournalStore>, name: &JournalName, model: &Model) {
    if model.first > 0 {
        let gone = ReadResult::Truncated { first: Seq(model.first) };
        assert_eq!(store.read(name, Seq(model.first - 1), 100).await, Ok(gone));
    }
    for from in (model.first..=model.next()).step_by(100) {
        assert_eq!(store.read(name, Seq(from), 1 << 20).await, Ok(model.read(from, 1 << 20)));
    }
    let newest_first: Vec<_> = model.sealed.values().rev().cloned().collect();
    assert_eq!(store.snapshots(name).await, Ok(newest_first));
    for (at, part) in (0..3).flat_map(|at| (0..3).map(move |part| (at, part))) {
        let visible = model.sealed.contains_key(&at);
        let expected = model.parts.get(&(at, part)).filter(|_| visible).cloned();
        assert_eq!(
            store.snapshot_part(name, Seq(at), part).await,
            Ok(expected),
            "reading part {part} of snapshot {at} should match the model"
        );
    }
}
