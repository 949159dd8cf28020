//! Detects that a store was restored from a backup, by checking that the entry before a cursor or a replica's
//! position is unchanged.

use std::time::Duration;

use futures_util::future::join;
use pd_base::mutants::{self, Mutant};
use pd_store::journal::{self, FailureKind, JournalName, JournalStore, ReadResult, Seq};

use super::replica::NewEntries;
use super::{Cursor, Error, Loop, Stage};

/// How long a check stays valid. Restoring a store takes longer than this, and the store does not respond during a
/// restore. If a check succeeded within this time, the store therefore cannot have been restored since.
const CHECK_VALID_FOR: Duration = Duration::from_secs(1);

/// Maximum number of checks before an append. Without this limit, a store on which every check takes longer than
/// [`CHECK_VALID_FOR`] would block all appends.
const CHECKS_MAX: u32 = 2;

/// The result of checking the entry before a cursor.
enum CursorCheck {
    /// The entry is the one that was consumed.
    Matches,
    /// The entry was removed by truncation.
    Truncated { first: Seq },
    /// The entry is missing or has been replaced. The string describes what was found.
    Differs(String),
}

async fn compare_cursor(
    journal: &dyn JournalStore,
    log: &JournalName,
    cursor: &Cursor,
) -> Result<CursorCheck, journal::Error> {
    let Some(before) = cursor.next.0.checked_sub(1) else { return Ok(CursorCheck::Matches) };
    // Recovery writes a nil ID when the preceding entry is permanently lost, so there is nothing to compare.
    if cursor.previous.is_nil() {
        return Ok(CursorCheck::Matches);
    }
    Ok(match journal.read(log, Seq(before), 1).await? {
        ReadResult::Run { entries, .. } => match entries.first() {
            Some(entry) if entry.id == cursor.previous => CursorCheck::Matches,
            Some(entry) => CursorCheck::Differs(format!("found entry {}", entry.id)),
            // A read can miss an existing entry. The journal extends past this slot, so treat the miss as
            // transient.
            None if !mutants::is(Mutant::GapIsLoss) && journal.extent(log).await?.next >= cursor.next => {
                let reason = format!("the entry before {} in journal {log} is not visible yet", cursor.next);
                return Err(journal::Error::Unavailable { reason, kind: FailureKind::NotDone });
            }
            None => CursorCheck::Differs("the journal ends before that entry".to_owned()),
        },
        ReadResult::Truncated { first } => CursorCheck::Truncated { first },
    })
}

/// Fails if the entry before the cursor is not the one that was consumed.
pub(super) async fn check_cursor(
    journal: &dyn JournalStore,
    log: &JournalName,
    cursor: &Cursor,
) -> Result<(), Error> {
    let found = match compare_cursor(journal, log, cursor).await? {
        CursorCheck::Matches => return Ok(()),
        CursorCheck::Truncated { first } => format!("all entries before {first} are gone"),
        CursorCheck::Differs(found) => found,
    };
    Err(cursor_mismatch(log, cursor, found))
}

fn cursor_mismatch(log: &JournalName, cursor: &Cursor, found: String) -> Error {
    Error::CursorMismatch { log: log.clone(), next: cursor.next, expected: cursor.previous, found }
}

/// When to verify that newly read entries follow on from the replica. The check is skipped if one was done
/// recently.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verify {
    /// Verify only if the read found entries, so that an idle poll needs just one read.
    AfterRead,
    /// Verify concurrently with the read, so that a waiting request needs just one round trip.
    DuringRead,
}

/// Whether a process may append at its replica's position.
pub(super) enum AppendCheck {
    Current,
    /// While this process was suspended, other processes moved on and truncated the journal past its replica.
    Behind,
}

impl<S: Stage> Loop<S> {
    /// Whether the journal was checked recently. Always true for a process with exclusive use of its store, because
    /// no one else can have replaced the store.
    pub(super) fn is_verified(&self) -> bool {
        self.ownership.is_alone()
            || self.env.clock.monotonic().saturating_sub(self.following.verified_at) < CHECK_VALID_FOR
    }

    /// Verifies that the stage's journal still matches this replica, unless that was checked recently.
    pub(super) async fn check_append(&mut self) -> Result<AppendCheck, Error> {
        for _ in 0..CHECKS_MAX {
            if self.is_verified() {
                break;
            }
            let started_at = self.env.clock.monotonic();
            match compare_replica(&*self.store, &self.journal, &self.replica.cursor()).await? {
                CursorCheck::Matches => self.following.verified_at = started_at,
                CursorCheck::Truncated { first } if self.is_at_the_end().await => {
                    let found = format!("all entries before {first} were removed, and the journal is empty");
                    return Err(cursor_mismatch(&self.journal, &self.replica.cursor(), found));
                }
                CursorCheck::Truncated { .. } => return Ok(AppendCheck::Behind),
                CursorCheck::Differs(found) => {
                    return Err(cursor_mismatch(&self.journal, &self.replica.cursor(), found));
                }
            }
        }
        Ok(AppendCheck::Current)
    }

    /// Reads new entries and verifies that they follow on from this replica. The check catches a store that was
    /// restored from an older copy and has since grown past the replica's position again.
    pub(super) async fn read_verified(&mut self, verify: Verify) -> Result<NewEntries<S>, Error> {
        let started_at = self.env.clock.monotonic();
        let needs_check = !self.is_verified();
        let store = &*self.store;
        let journal = &self.journal;
        let cursor = self.replica.cursor();
        let early_check = async {
            if needs_check && verify == Verify::DuringRead {
                return Some(compare_replica(store, journal, &cursor).await);
            }
            None
        };
        let read = async {
            match verify {
                Verify::AfterRead => self.replica.read_new(store, journal).await,
                Verify::DuringRead => self.replica.read_new_urgently(store, journal).await,
            }
        };
        let (new_entries, early_check) = join(read, early_check).await;
        let new_entries = new_entries?;
        let NewEntries::Entries(entries) = &new_entries else { return Ok(new_entries) };
        if entries.is_empty() {
            if let Some(Ok(CursorCheck::Matches)) = early_check {
                self.following.verified_at = started_at;
            }
            return Ok(new_entries);
        }
        if needs_check {
            let check = match early_check {
                Some(check) => check?,
                None => compare_replica(store, journal, &cursor).await?,
            };
            match check {
                CursorCheck::Matches => {}
                CursorCheck::Truncated { .. } => return self.replica.reload(store, journal).await,
                CursorCheck::Differs(found) => return Err(cursor_mismatch(journal, &cursor, found)),
            }
        }
        self.following.verified_at = started_at;
        Ok(new_entries)
    }
}

async fn compare_replica(
    store: &dyn JournalStore,
    journal: &JournalName,
    cursor: &Cursor,
) -> Result<CursorCheck, Error> {
    if mutants::is(Mutant::CursorCheckSkipped) {
        return Ok(CursorCheck::Matches);
    }
    Ok(compare_cursor(store, journal, cursor).await?)
}
