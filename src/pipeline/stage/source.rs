//! Buffers the inputs that a stage has read from its sources but not yet decided.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use futures_util::future::join_all;
use imbl::OrdMap;
use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use pd_store::journal::{self, JournalName, JournalStore, ReadResult, Seq};
use uuid::Uuid;

use super::cursor_check::check_cursor;
use super::overtaking;
use super::{Cursor, Error, InputPosition, SourceInput, Stage, WakeReason};

/// Maximum number of bytes per read from a source.
const READ_BYTES: usize = 1 << 20;

/// The number of undecided inputs at which reading from a source pauses.
///
/// An input can overtake a flood only after the input has been read. The limit therefore covers the largest backlog
/// that a server admits (65,536), plus the extra inputs that the server accepts from quiet alert sources.
const WAITING_MAX: usize = 80 * 1024;

/// Reading also pauses at this many undecided bytes, so that a backlog of large events cannot exhaust memory.
const WAITING_BYTES_MAX: u64 = 64 << 20;

/// The capacity that an empty queue keeps after a burst.
const IDLE_CAPACITY: usize = 1024;

/// Maximum number of reads of the other stage's journal in one check for work.
const READS_PER_CHECK: usize = 4;

struct Item<I> {
    seq: Seq,
    index: u32,
    /// The source's cursor after this item is consumed.
    after: Cursor,
    /// The value of [`Source::bytes_read`] before this item's entry.
    byte_offset: u64,
    accepted_at: Timestamp,
    input: Option<I>,
}

struct Source<I> {
    journal: JournalName,
    goes_first: bool,
    /// The position up to which inputs have been taken.
    cursor: Cursor,
    /// The next entry to read.
    next: Seq,
    /// The ID of the entry before `next`.
    previous: Uuid,
    waiting: VecDeque<Item<I>>,
    /// The total size of all entries that were read.
    bytes_read: u64,
    /// Whether there may be something to read.
    hinted: bool,
    /// Whether the journal is closed and completely read.
    ended: bool,
    /// Whether the cursor has been checked against the journal.
    checked: bool,
}

pub(super) struct Sources<S: Stage> {
    sources: Vec<Source<S::Input>>,
}

/// Inputs in the order in which they are decided. Their slots stay in the sources' queues until the batch is
/// [confirmed](Sources::confirm) or [put back](Sources::put_back).
pub(super) struct Batch<I> {
    /// The inputs from the sources, followed by any that the loop adds.
    pub(super) inputs: Vec<I>,
    pub(super) positions: Vec<InputPosition>,
    /// How many of the first entries in `positions` belong to inputs that overtook the backlog.
    pub(super) overtaking: usize,
    /// The cursors that advance, with their values once the whole batch is consumed.
    pub(super) cursors: Vec<(JournalName, Cursor)>,
    /// How many inputs qualified for overtaking, including those that did not fit in the batch.
    pub(super) overtaking_candidates: usize,
    /// For each source, the inputs beyond its cursor that this batch or an earlier one has taken.
    gaps: Vec<BTreeSet<(Seq, u32)>>,
    /// For each source, the number of pending items that its cursor advances past.
    passed: Vec<usize>,
}

impl<I> Batch<I> {
    /// Returns the positions of the inputs that were taken in order, without overtaking.
    pub(super) fn positions_in_order(&self) -> &[InputPosition] {
        &self.positions[self.overtaking..]
    }

    /// Moves the input of a waiting item into the batch, if it has one.
    fn take_from(&mut self, source: &mut Source<I>, item: usize) {
        let item = &mut source.waiting[item];
        let Some(input) = item.input.take() else { return };
        self.inputs.push(input);
        self.positions.push(InputPosition {
            journal: source.journal.clone(),
            seq: item.seq,
            index: item.index,
        });
    }
}

impl<S: Stage> Sources<S> {
    pub(super) fn new() -> Self {
        Self { sources: Vec::new() }
    }

    /// Sets the journals to consume. Newly added journals start at the replica's cursors.
    pub(super) fn set(&mut self, stage: &S, logs: &[JournalName], cursors: &OrdMap<JournalName, Cursor>) {
        if self.sources.iter().map(|source| &source.journal).eq(logs) {
            return;
        }
        let mut old = std::mem::take(&mut self.sources);
        self.sources = logs
            .iter()
            .map(|log| match old.iter().position(|source| source.journal == *log) {
                Some(at) => old.swap_remove(at),
                None => Source::at(log, stage.goes_first(log), cursors.get(log)),
            })
            .collect();
    }

    /// Returns the journals that still have a cursor but are no longer consumed.
    pub(super) fn dropped(&self, cursors: &OrdMap<JournalName, Cursor>) -> Vec<JournalName> {
        let consumed = |log: &&JournalName| self.sources.iter().any(|source| source.journal == **log);
        cursors.keys().filter(|log| !consumed(log)).cloned().collect()
    }

    /// Discards all buffered inputs, and resumes reading from the cursors.
    pub(super) fn rewind(&mut self, cursors: &OrdMap<JournalName, Cursor>) {
        for source in &mut self.sources {
            let checked = source.checked;
            *source = Source::at(&source.journal, source.goes_first, cursors.get(&source.journal));
            source.checked = checked;
        }
    }

    pub(super) fn hint(&mut self, may_have_entries: impl Fn(&JournalName) -> bool) {
        for source in &mut self.sources {
            source.hinted |= !source.ended && may_have_entries(&source.journal);
        }
    }

    /// Whether there are inputs to decide or entries to read.
    pub(super) fn has_work(&self) -> bool {
        self.sources.iter().any(|source| source.hinted || !source.waiting.is_empty())
    }

    pub(super) fn waiting(&self) -> usize {
        self.sources.iter().map(|source| source.waiting.len()).sum()
    }

    pub(super) fn oldest(&self) -> Option<Timestamp> {
        self.sources
            .iter()
            .filter_map(|source| {
                source.waiting.iter().find(|item| item.input.is_some()).map(|item| item.accepted_at)
            })
            .min()
    }

    /// Returns the sources that are closed and have no inputs left.
    pub(super) fn drained(&self) -> Vec<JournalName> {
        self.sources
            .iter()
            .filter(|source| source.ended && source.waiting.is_empty())
            .map(|source| source.journal.clone())
            .collect()
    }

    /// Reads new entries, up to a limit per source. A source whose store does not respond does not delay the
    /// others, and is retried at the next poll. Returns the last such failure.
    pub(super) async fn refill(
        &mut self,
        stage: &S,
        store: impl Fn(&JournalName) -> Arc<dyn JournalStore>,
    ) -> Result<Option<journal::Error>, Error> {
        let reads =
            self.sources.iter_mut().filter(|source| source.hinted && source.has_room()).map(|source| {
                let journal = store(&source.journal);
                async move {
                    let read = source.refill(stage, &*journal, READ_BYTES).await;
                    if matches!(read, Err(Error::Store(_))) {
                        source.hinted = false;
                    }
                    read
                }
            });
        last_store_failure(join_all(reads).await)
    }

    /// Checks for work with a small read from each source. The other stage's journal is read further, because the
    /// entries that concern this stage may come after irrelevant ones.
    pub(super) async fn check_for_work(
        &mut self,
        stage: &S,
        store: impl Fn(&JournalName) -> Arc<dyn JournalStore>,
    ) -> Result<Option<journal::Error>, Error> {
        let idle = self.sources.iter_mut().filter(|source| !source.ended && source.waiting.is_empty());
        let checks = idle.map(|source| {
            let journal = store(&source.journal);
            async move { source.check_for_work(stage, &*journal).await }
        });
        last_store_failure(join_all(checks).await)
    }

    /// Schedules every source's cursor to be checked again on the next read.
    pub(super) fn check_again(&mut self) {
        for source in &mut self.sources {
            source.checked = false;
            source.hinted |= !source.ended;
        }
    }

    /// Whether the number of waiting inputs exceeds `inputs`.
    pub(super) fn has_more_than(&self, inputs: usize) -> bool {
        let items = self.sources.iter().flat_map(|source| &source.waiting);
        items.filter(|item| item.input.is_some()).nth(inputs).is_some()
    }

    /// Starts a batch with up to `max` inputs that may overtake the backlog. These inputs come first in the batch,
    /// so that their pages are sent first. Each one leaves a gap in its queue, and the cursor later skips that gap.
    pub(super) fn take_overtaking(&mut self, max: usize) -> Batch<S::Input> {
        let queues = self.sources.iter().map(|source| {
            source.waiting.iter().map(|item| Some((item.accepted_at, S::priority(item.input.as_ref()?)?)))
        });
        let candidates = if max > 0 { overtaking::select(queues) } else { Vec::new() };
        let mut batch = Batch {
            inputs: Vec::new(),
            positions: Vec::new(),
            overtaking: 0,
            cursors: Vec::new(),
            overtaking_candidates: candidates.len(),
            gaps: self.sources.iter().map(|source| source.cursor.ahead.clone()).collect(),
            passed: vec![0; self.sources.len()],
        };
        for (queue, position) in candidates.into_iter().take(max) {
            // Stop altogether, because continuing with the other sources could reorder the inputs of a routing key.
            if batch.gaps[queue].len() >= overtaking::AHEAD_MAX {
                break;
            }
            let source = &mut self.sources[queue];
            batch.gaps[queue].insert((source.waiting[position].seq, source.waiting[position].index));
            batch.take_from(source, position);
        }
        batch.overtaking = batch.inputs.len();
        batch
    }

    /// Completes a batch with up to `max` inputs, taking those from priority sources first and the rest in order of
    /// acceptance. The order within each source is preserved.
    ///
    /// Only priority sources may fill the batch beyond `throttled_max`. They all go ahead of new events, so small
    /// batches would make those events wait longer.
    pub(super) fn take_in_order(&mut self, batch: &mut Batch<S::Input>, max: usize, throttled_max: usize) {
        while batch.inputs.len() < batch.overtaking + max {
            let heads = self.sources.iter().enumerate().filter_map(|(at, source)| {
                let item = source.waiting.get(batch.passed[at])?;
                Some((!source.goes_first, item.accepted_at, at))
            });
            let Some((_, _, at)) = heads.min() else { break };
            if !self.sources[at].goes_first && batch.inputs.len() >= batch.overtaking + throttled_max {
                break;
            }
            batch.take_from(&mut self.sources[at], batch.passed[at]);
            batch.passed[at] += 1;
        }
        for (at, source) in self.sources.iter().enumerate() {
            let last_passed = batch.passed[at].checked_sub(1).map(|last| &source.waiting[last]);
            let Cursor { next, skip, previous, .. } = *last_passed.map_or(&source.cursor, |item| &item.after);
            let cursor = Cursor { next, skip, previous, ahead: batch.gaps[at].split_off(&(next, skip)) };
            if cursor != source.cursor {
                batch.cursors.push((source.journal.clone(), cursor));
            }
        }
    }

    /// Advances past the most recently taken batch.
    pub(super) fn confirm(&mut self, batch: &Batch<S::Input>) {
        for (source, passed) in self.sources.iter_mut().zip(&batch.passed) {
            source.waiting.drain(..*passed);
            if source.waiting.is_empty() {
                source.waiting.shrink_to(IDLE_CAPACITY);
            }
            if let Some((_, cursor)) = batch.cursors.iter().find(|(journal, _)| *journal == source.journal) {
                source.cursor = cursor.clone();
            }
        }
    }

    /// Puts the inputs of the most recently taken batch back in their queues. Unlike [`Self::rewind`], this keeps
    /// the buffered backlog, which would take seconds to reread from an overloaded store.
    pub(super) fn put_back(&mut self, batch: Batch<S::Input>) {
        for (position, input) in batch.positions.iter().zip(batch.inputs) {
            let source = self.sources.iter_mut().find(|source| source.journal == position.journal);
            let waiting = &mut source.expect("the sources do not change during a batch").waiting;
            let at = waiting.partition_point(|item| (item.seq, item.index) < (position.seq, position.index));
            waiting[at].input = Some(input);
        }
    }
}

/// Returns the last store failure among `reads`. Any other kind of error is returned as `Err`.
fn last_store_failure(reads: Vec<Result<(), Error>>) -> Result<Option<journal::Error>, Error> {
    let mut failure = None;
    for read in reads {
        match read {
            Ok(()) => {}
            Err(Error::Store(error)) => failure = Some(error),
            Err(error) => return Err(error),
        }
    }
    Ok(failure)
}

impl<I> Source<I> {
    fn at(log: &JournalName, goes_first: bool, cursor: Option<&Cursor>) -> Self {
        let cursor = cursor.cloned().unwrap_or_default();
        Self {
            journal: log.clone(),
            goes_first,
            next: cursor.next,
            previous: cursor.previous,
            cursor,
            waiting: VecDeque::new(),
            bytes_read: 0,
            hinted: true,
            ended: false,
            checked: false,
        }
    }

    fn has_room(&self) -> bool {
        let waiting_bytes = self.waiting.front().map_or(0, |oldest| self.bytes_read - oldest.byte_offset);
        self.waiting.len() < WAITING_MAX && waiting_bytes < WAITING_BYTES_MAX
    }

    /// Reads a bounded amount, stopping as soon as there is an input for the stage.
    async fn check_for_work<S: Stage<Input = I>>(
        &mut self,
        stage: &S,
        journal: &dyn JournalStore,
    ) -> Result<(), Error> {
        if WakeReason::for_journal(&self.journal) != WakeReason::OtherStage {
            return self.refill(stage, journal, 1).await;
        }
        for _ in 0..READS_PER_CHECK {
            self.refill(stage, journal, READ_BYTES).await?;
            while self.waiting.front().is_some_and(|item| item.input.is_none()) {
                self.waiting.pop_front();
            }
            if !self.hinted || !self.waiting.is_empty() {
                break;
            }
        }
        Ok(())
    }

    async fn refill<S: Stage<Input = I>>(
        &mut self,
        stage: &S,
        journal: &dyn JournalStore,
        bytes_max: usize,
    ) -> Result<(), Error> {
        let read_position = Cursor::at(self.next, self.previous);
        if !self.checked {
            check_cursor(journal, &self.journal, &read_position).await?;
            self.checked = true;
        }
        match journal.read(&self.journal, self.next, bytes_max).await? {
            ReadResult::Run { entries, closed } => {
                self.hinted = !entries.is_empty() && !closed;
                self.ended = closed;
                for entry in entries {
                    self.push(stage, &entry)?;
                }
                Ok(())
            }
            ReadResult::Truncated { first } => Err(Error::CursorMismatch {
                log: self.journal.clone(),
                next: self.next,
                expected: self.previous,
                found: format!("all entries before {first} were removed before being processed"),
            }),
        }
    }

    fn push<S: Stage<Input = I>>(&mut self, stage: &S, entry: &journal::Entry) -> Result<(), Error> {
        let seq = self.next;
        let mut inputs = stage.read(&self.journal, seq, entry)?;
        if inputs.is_empty() {
            inputs.push(SourceInput { accepted_at: entry.at, input: None });
        }
        let last = inputs.len() - 1;
        let skip = if seq == self.cursor.next { self.cursor.skip as usize } else { 0 };
        for (at, source_input) in inputs.into_iter().enumerate().skip(skip) {
            let index = u32::try_from(at).unwrap_or(u32::MAX);
            let after = if at == last {
                Cursor::at(seq.next(), entry.id)
            } else {
                Cursor { skip: index + 1, ..Cursor::at(seq, self.previous) }
            };
            let SourceInput { accepted_at, input } = source_input;
            let was_taken = self.cursor.has_consumed(seq, index) && !mutants::is(Mutant::OvertakingForgotten);
            let input = input.filter(|_| !was_taken);
            self.waiting.push_back(Item {
                seq,
                index,
                after,
                byte_offset: self.bytes_read,
                accepted_at,
                input,
            });
        }
        self.bytes_read += entry.body.len() as u64;
        self.next = seq.next();
        self.previous = entry.id;
        Ok(())
    }
}
