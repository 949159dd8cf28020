//! What the stores that several processes share have in common: namespaces, the archive, and the processes' reports.

pub mod archive;
pub(crate) mod credentials;
mod database;

use futures_util::future::BoxFuture;
use pd_base::time::Timestamp;

pub use self::credentials::FileError;
pub use self::database::{Database, OpenError, check_files};
use crate::journal::{Error, JournalName, JournalStore, Seq};

/// A set of journals in a database, separate from all others.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Namespace(pub i32);

impl Namespace {
    /// Doors and stages.
    pub const JOURNALS: Namespace = Namespace(0);
    /// The archive's index.
    pub const ARCHIVE: Namespace = Namespace(1);
    /// Written to test the store, and dropped again.
    pub const SCRATCH: Namespace = Namespace(2);

    /// What a journal's rows are stored under.
    pub(crate) fn key(self, log: &JournalName) -> String {
        format!("{}:{log}", self.0)
    }
}

pub trait SharedJournals: JournalStore {
    /// Makes an empty journal start at `first`, as if everything below had been written and truncated. Idempotent.
    ///
    /// # Errors
    /// [`Error::Invalid`] if it starts elsewhere and has entries, is closed, or `first` does not start a segment.
    fn begin_at<'a>(&'a self, log: &'a JournalName, first: Seq) -> BoxFuture<'a, Result<(), Error>>;
}

/// What a process reports about itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProcessReport {
    /// By the process's clock.
    pub at: Timestamp,
    /// In the processes' own format.
    pub text: String,
}

/// One small row for each process, overwritten now and then: for users, nothing depends on it.
pub trait Presence: Send + Sync {
    /// Replaces the report of the process on this node.
    fn report<'a>(&'a self, node: &'a str, report: ProcessReport) -> BoxFuture<'a, Result<(), Error>>;

    /// All reports, in order of their nodes' names.
    fn reports(&self) -> BoxFuture<'_, Result<Vec<ProcessReport>, Error>>;
}
