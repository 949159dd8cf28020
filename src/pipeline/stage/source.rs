//! What a stage has read from its sources and not decided yet.

use std::collections::VecDeque;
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

/// Bytes read from one source at a time, and so about how much of it is held undecided.
const READ_BYTES: usize = 1 << 20;

/// Maximum number of reads of the other stage's journal in one check for work.
const READS_PER_CHECK: usize = 4;

struct Item<I> {
    seq: Seq,
    index: u32,
    /// The source's cursor once this is consumed.
    after: Cursor,
    accepted_at: Timestamp,
    input: Option<I>,
}

struct Source<I> {
    journal: JournalName,
    goes_first: bool,
    /// What has been taken.
    cursor: Cursor,
    /// The next entry to read.
    next: Seq,
    /// The id of the entry before it.
    previous: Uuid,
    waiting: VecDeque<Item<I>>,
    /// Whether there may be something to read.
    hinted: bool,
    /// Whether the journal is closed and completely read.
    ended: bool,
    /// Whether its cursor was checked against the journal.
    checked: bool,
}

pub(super) struct Sources<S: Stage> {
    sources: Vec<Source<S::Input>>,
}

/// Inputs in the order in which they are decided.
pub(super) struct Batch<I> {
    pub(super) inputs: Vec<I>,
    pub(super) positions: Vec<InputPosition>,
    /// How many of the last positions are ahead of the backlog.
    pub(super) overtaking: usize,
    /// The cursors once all of it is consumed.
    pub(super) cursors: Vec<(JournalName, Cursor)>,
}

impl<I> Batch<I> {
    /// The positions of the inputs that were next in their sources.
    pub(super) fn positions_in_order(&self) -> &[InputPosition] {
        &self.positions[..self.positions.len() - self.overtaking]
    }

    fn push(&mut self, input: I, journal: &JournalName, seq: Seq, index: u32) {
        self.inputs.push(input);
        self.positions.push(InputPosition { journal: journal.clone(), seq, index });
    }

    fn set_cursor(&mut self, source: &Source<I>) {
        self.cursors.retain(|(journal, _)| *journal != source.journal);
        self.cursors.push((source.journal.clone(), source.cursor.clone()));
    }
}

impl<S: Stage> Sources<S> {
    pub(super) fn new() -> Self {
        Self { sources: Vec::new() }
    }

    /// Consumes these journals from now on, starting at the replica's cursors.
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

    /// The journals that have a cursor and are not consumed any more.
    pub(super) fn dropped(&self, cursors: &OrdMap<JournalName, Cursor>) -> Vec<JournalName> {
        let consumed = |log: &&JournalName| self.sources.iter().any(|source| source.journal == **log);
        cursors.keys().filter(|log| !consumed(log)).cloned().collect()
    }

    /// Discards what was read, and starts again at the cursors.
    pub(super) fn rewind(&mut self, cursors: &OrdMap<JournalName, Cursor>) {
        for source in &mut self.sources {
            let checked = source.checked;
            *source = Source::at(&source.journal, source.goes_first, cursors.get(&source.journal));
            source.checked = checked;
        }
    }

    pub(super) fn hint(&mut self, new: impl Fn(&JournalName) -> bool) {
        for source in &mut self.sources {
            source.hinted |= !source.ended && new(&source.journal);
        }
    }

    /// Whether something can be decided or read.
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

    /// The sources that have ended and whose inputs were all taken.
    pub(super) fn drained(&self) -> Vec<JournalName> {
        self.sources
            .iter()
            .filter(|source| source.ended && source.waiting.is_empty())
            .map(|source| source.journal.clone())
            .collect()
    }

    /// Reads new entries, up to a limit per source. A source whose store does not answer does not delay the others; it
    /// is retried at the next poll, and the last such failure is returned.
    pub(super) async fn refill(
        &mut self,
        stage: &S,
        store: impl Fn(&JournalName) -> Arc<dyn JournalStore>,
    ) -> Result<Option<journal::Error>, Error> {
        let hungry = |source: &&mut Source<S::Input>| source.hinted && source.waiting.len() < WAITING_MAX;
        let reads = self.sources.iter_mut().filter(hungry).map(|source| {
            let journal = store(&source.journal);
            async move {
                let read = source.refill(stage, &*journal, READ_BYTES).await;
                if matches!(read, Err(Error::Store(_))) {
                    source.hinted = false;
                }
                read
            }
        });
        settled(join_all(reads).await)
    }

    /// Checks for work with a small read of each source. More is read of the other stage's journal, because entries
    /// that do not concern this stage may precede those that do.
    pub(super) async fn check_for_work(
        &mut self,
        stage: &S,
        store: impl Fn(&JournalName) -> Arc<dyn JournalStore>,
    ) -> Result<Option<journal::Error>, Error> {
        let idle = self.sources.iter_mut().filter(|source| !source.ended && source.waiting.is_empty());
        let looks = idle.map(|source| {
            let journal = store(&source.journal);
            async move { source.check_for_work(stage, &*journal).await }
        });
        settled(join_all(looks).await)
    }

    /// Has every source's cursor checked again at the next read.
    pub(super) fn check_again(&mut self) {
        for source in &mut self.sources {
            source.checked = false;
            source.hinted |= !source.ended;
        }
    }

    /// Takes at most `max` inputs: those with priority, then the others in order of acceptance. The order within a
    /// source is kept.
    pub(super) fn take(&mut self, max: usize) -> Batch<S::Input> {
        let mut batch =
            Batch { inputs: Vec::new(), positions: Vec::new(), overtaking: 0, cursors: Vec::new() };
        let mut moved: Vec<Option<Cursor>> = vec![None; self.sources.len()];
        while batch.inputs.len() < max {
            let head = |source: &Source<S::Input>| {
                source.waiting.front().map(|item| (!source.goes_first, item.accepted_at))
            };
            let first = (0..self.sources.len())
                .filter_map(|at| head(&self.sources[at]).map(|order| (order, at)))
                .min();
            let Some((_, at)) = first else { break };
            let source = &mut self.sources[at];
            let Some(item) = source.waiting.pop_front() else { break };
            moved[at] = Some(item.after);
            if let Some(input) = item.input {
                batch.push(input, &source.journal, item.seq, item.index);
            }
        }
        for (source, cursor) in self.sources.iter_mut().zip(moved) {
            let Some(cursor) = cursor else { continue };
            let ahead = source.cursor.ahead.split_off(&(cursor.next, cursor.skip));
            source.cursor = Cursor { ahead, ..cursor };
            batch.set_cursor(source);
        }
        batch
    }

    /// Adds up to `max` inputs that need not wait for the backlog. Each leaves a gap, which the cursor passes later.
    pub(super) fn take_overtaking(&mut self, batch: &mut Batch<S::Input>, max: usize) {
        let queues = self.sources.iter().map(|source| {
            source.waiting.iter().map(|item| Some((item.accepted_at, S::priority(item.input.as_ref()?)?)))
        });
        for (queue, position) in overtaking::select(queues).into_iter().take(max) {
            let source = &mut self.sources[queue];
            // Skipping only this source could reorder the inputs of a routing key.
            if source.cursor.ahead.len() >= overtaking::AHEAD_MAX {
                break;
            }
            let item = &mut source.waiting[position];
            let Some(input) = item.input.take() else { continue };
            source.cursor.ahead.insert((item.seq, item.index));
            batch.push(input, &source.journal, item.seq, item.index);
            batch.overtaking += 1;
            batch.set_cursor(source);
        }
    }
}

/// The last failure of a store; any other error fails the whole read.
fn settled(reads: Vec<Result<(), Error>>) -> Result<Option<journal::Error>, Error> {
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

/// Undecided inputs of one source from which on no more are read.
const WAITING_MAX: usize = 16 * 1024;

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
            hinted: true,
            ended: false,
            checked: false,
        }
    }

    /// Reads until there is an input for the stage, but not much.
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
        let ground = Cursor::at(self.next, self.previous);
        if !self.checked {
            check_cursor(journal, &self.journal, &ground).await?;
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
        let mut arrivals = stage.read(&self.journal, seq, entry)?;
        if arrivals.is_empty() {
            arrivals.push(SourceInput { accepted_at: entry.at, input: None });
        }
        let last = arrivals.len() - 1;
        let skip = if seq == self.cursor.next { self.cursor.skip as usize } else { 0 };
        for (at, arrival) in arrivals.into_iter().enumerate().skip(skip) {
            let index = u32::try_from(at).unwrap_or(u32::MAX);
            let after = if at == last {
                Cursor::at(seq.next(), entry.id)
            } else {
                Cursor { skip: index + 1, ..Cursor::at(seq, self.previous) }
            };
            let SourceInput { accepted_at, input } = arrival;
            let was_taken = self.cursor.has_consumed(seq, index) && !mutants::is(Mutant::OvertakingForgotten);
            let input = input.filter(|_| !was_taken);
            self.waiting.push_back(Item { seq, index, after, accepted_at, input });
        }
        self.next = seq.next();
        self.previous = entry.id;
        Ok(())
    }
}
