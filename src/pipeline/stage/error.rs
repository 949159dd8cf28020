//! Errors that stop a stage.

use pd_store::journal::{self, JournalName, Seq};
use uuid::Uuid;

/// Why a stage cannot continue. Every variant except `Store` requires operator action.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    /// The store did not respond. The loop retries.
    #[error(transparent)]
    Store(#[from] journal::Error),
    /// A newer release wrote this entry.
    #[error("cannot read entry {seq} of journal {log}: {reason}. Was it written by a newer release?")]
    Unreadable { log: JournalName, seq: Seq, reason: String },
    /// The rules failed on an entry that another process appended.
    #[error(
        "this release cannot apply entry {seq} of journal {log}: {reason}. If other processes are still \
         running, restart this one on the same release as them"
    )]
    RulesFailed { log: JournalName, seq: Seq, reason: String },
    /// Two processes have computed different states from the same entries.
    #[error(
        "the state of {log} at entry {at} differs from another process's snapshot, so this process has \
         stopped. If other processes are still running, restart this one to load the snapshot. If the only \
         one still running is the one that took the snapshot, its state is wrong: stop it, remove the \
         snapshot, and restart the others"
    )]
    StateDiffers { log: JournalName, at: Seq },
    /// The store no longer contains an entry that was consumed from it.
    #[error(
        "journal {log} does not match the last position read: the entry before {next} should be {expected}, but \
         {found}. Was its store restored from a backup? Run `pd recover` to continue with the remaining data"
    )]
    CursorMismatch {
        log: JournalName,
        next: Seq,
        /// The entry that was consumed last.
        expected: Uuid,
        /// A description of what was found instead.
        found: String,
    },
    /// There is no usable snapshot, and the earlier entries have been truncated.
    #[error("cannot read journal {log} from the beginning, and it has no usable snapshot: {reason}")]
    NoSnapshot {
        log: JournalName,
        /// Why the last snapshot that was tried is unusable.
        reason: String,
    },
}
