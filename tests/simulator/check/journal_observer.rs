//! Reads and replays a stage's journal independently of the simulated processes.

use futures_util::FutureExt as _;
use pd_base::time::Timestamp;
use pd_kit::memory::journal::MemoryStoreHandle;
use pd_pipeline::stage::{Body, Cursor, Replica, Stage};
use pd_store::journal::{Entry, JournalName, JournalStore as _, ReadResult, Seq};

/// Returns the result of a fault-free store operation, which completes without waiting.
pub(crate) fn ready_result<T, E: std::fmt::Display>(
    operation: impl Future<Output = Result<T, E>>,
) -> Result<T, String> {
    match operation.now_or_never() {
        Some(Ok(value)) => Ok(value),
        Some(Err(error)) => Err(format!("the checks cannot use the store: {error}")),
        None => Err("the checks had to wait for the store".to_owned()),
    }
}

/// The state of a stage at every position of its journal.
pub(super) struct JournalObserver<S: Stage> {
    name: JournalName,
    store: MemoryStoreHandle,
    replica: Replica<S>,
    /// The replica at each position. Index `n` holds the replica after `n` entries.
    history: Vec<Replica<S>>,
    written: Vec<Timestamp>,
    unread: std::collections::VecDeque<Entry>,
}

impl<S: Stage> Clone for JournalObserver<S> {
    fn clone(&self) -> Self {
        Self {
            name: self.name.clone(),
            store: self.store.clone(),
            replica: self.replica.clone(),
            history: self.history.clone(),
            written: self.written.clone(),
            unread: self.unread.clone(),
        }
    }
}

/// An entry with its decoded body.
type DecodedEntry<S> = (Entry, Body<<S as Stage>::Fact>);

impl<S: Stage> JournalObserver<S>
where
    S::State: PartialEq,
{
    pub(super) fn new(name: JournalName, store: MemoryStoreHandle) -> Self {
        let initial = Replica::default();
        Self {
            name,
            store,
            history: vec![initial.clone()],
            written: Vec::new(),
            replica: initial,
            unread: std::collections::VecDeque::new(),
        }
    }

    /// Reads the next entry. The caller then applies it with [`JournalObserver::evolve`] and
    /// [`JournalObserver::advance`].
    pub(super) fn read(&mut self) -> Result<Option<DecodedEntry<S>>, String> {
        if self.unread.is_empty() {
            match ready_result(self.store.read(&self.name, self.replica.next, 1 << 20))? {
                ReadResult::Run { entries, .. } => self.unread.extend(entries),
                ReadResult::Truncated { first } => {
                    return Err(format!("{} was truncated up to {first} at once", self.name));
                }
            }
        }
        let Some(entry) = self.unread.pop_front() else { return Ok(None) };
        let body = Body::decode(&self.name, self.replica.next, &entry).map_err(|error| error.to_string())?;
        Ok(Some((entry, body)))
    }

    pub(super) fn next(&self) -> Seq {
        self.replica.next
    }

    pub(super) fn state(&self) -> &S::State {
        &self.replica.state
    }

    pub(super) fn cursor(&self, journal: &JournalName) -> Cursor {
        self.replica.cursors.get(journal).cloned().unwrap_or_default()
    }

    pub(super) fn cursors(&self) -> impl Iterator<Item = (&JournalName, &Cursor)> {
        self.replica.cursors.iter()
    }

    pub(super) fn evolve(&mut self, fact: &S::Fact) {
        S::evolve(std::sync::Arc::make_mut(&mut self.replica.state), fact);
    }

    pub(super) fn advance(
        &mut self,
        entry: &Entry,
        cursors: Vec<(JournalName, Cursor)>,
        dropped: &[JournalName],
    ) {
        self.replica.cursors.extend(cursors);
        for journal in dropped {
            self.replica.cursors.remove(journal);
        }
        self.replica.next = self.replica.next.next();
        self.replica.previous = entry.id;
        self.written.push(entry.at);
        self.history.push(self.replica.clone());
    }

    pub(super) fn written_at(&self, at: Seq) -> Option<Timestamp> {
        self.written.get(usize::try_from(at.0).unwrap_or(usize::MAX)).copied()
    }

    fn replica_at(&self, at: Seq) -> Option<&Replica<S>> {
        self.history.get(usize::try_from(at.0).unwrap_or(usize::MAX))
    }

    /// Checks a cursor into this journal.
    pub(super) fn check_cursor(&self, cursor: &Cursor) -> Option<String> {
        // If the observer has not replayed that far yet, look the entry up in the read buffer or the store.
        let Some(replica) = self.replica_at(cursor.next) else {
            let before = Seq(cursor.next.0.saturating_sub(1));
            let ahead =
                self.unread.get(usize::try_from(before.0 - self.replica.next.0).unwrap_or(usize::MAX));
            let read = || match ready_result(self.store.read(&self.name, before, 1)) {
                Ok(ReadResult::Run { entries, .. }) => entries.first().map(|entry| entry.id),
                Ok(ReadResult::Truncated { .. }) | Err(_) => None,
            };
            let id = ahead.map(|entry| entry.id).or_else(read);
            return (id != Some(cursor.previous))
                .then(|| format!("the cursor {cursor:?} into {} points to a missing entry", self.name));
        };
        (replica.previous != cursor.previous)
            .then(|| format!("the cursor {cursor:?} into {} names a different entry", self.name))
    }

    /// Compares a process's replica with the journal. If `full` is set, also compares the replica's state and
    /// cursors.
    pub(super) fn compare_replica(&self, theirs: &Replica<S>, full: bool) -> Option<String> {
        let log = &self.name;
        let next = theirs.next;
        let Some(ours) = self.replica_at(next) else {
            return Some(format!("its {log} is at {next}, but the journal ends at {}", self.replica.next));
        };
        if ours.previous != theirs.previous {
            return Some(format!("its {log} at {next} comes from an entry that is not in the journal"));
        }
        if full && (ours.state != theirs.state || ours.cursors != theirs.cursors) {
            return Some(format!("its {log} at {next} differs from the journal"));
        }
        None
    }
}
