//! Why a stage cannot continue.

use pd_store::journal::{self, JournalName, Seq};
use uuid::Uuid;

/// Why a stage cannot continue. All but `Store` need an operator.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    /// The store did not answer; the loop retries.
    #[error(transparent)]
    Store(#[from] journal::Error),
    /// A newer release wrote this entry.
    #[error("cannot read entry {seq} of the journal {log}: {reason}. Was it written by a newer release?")]
    Unreadable { log: JournalName, seq: Seq, reason: String },
    /// The rules fail on what another process appended.
    #[error(
        "this release cannot apply entry {seq} of the journal {log}: {reason}. If other processes continue, restart \
         this one with the release that they run"
    )]
    RulesFailed { log: JournalName, seq: Seq, reason: String },
    /// Two processes have computed different states from the same entries.
    #[error(
        "the state of {log} at entry {at} differs from the snapshot of another process, so this process has stopped. If \
         others continue, restart this one: it loads the snapshot. If only the process that took the snapshot continues, \
         that one is wrong: stop it, remove the snapshot, and restart the others"
    )]
    StateDiffers { log: JournalName, at: Seq },
    /// The store does not hold what was consumed from it.
    #[error(
        "the journal {log} does not continue where it was left: the entry before {next} should be {expected}, but \
         {found}. Was its store restored from a backup? `pd recover` continues with what is there"
    )]
    CursorMismatch {
        log: JournalName,
        next: Seq,
        /// The entry that was consumed last.
        expected: Uuid,
        /// What is there instead.
        found: String,
    },
    /// No snapshot can be used, and the entries before are truncated.
    #[error(
        "the journal {log} cannot be read from its beginning, and none of its snapshots can be used: {reason}"
    )]
    NoSnapshot {
        log: JournalName,
        /// What is wrong with the last one that was tried.
        reason: String,
    },
}
