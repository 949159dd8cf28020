//! Code common to the stores that several processes can share: namespaces, the archive, and process status reports.

pub mod archive;
pub(crate) mod credentials;
mod database;

use futures_util::future::BoxFuture;
use pd_base::time::Timestamp;

pub use self::credentials::FileError;
pub use self::database::{Database, OpenError, check_files};
use crate::journal::{Error, JournalName, JournalStore, Seq};

/// An isolated set of journals within a database.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Namespace(pub i32);

impl Namespace {
    /// The intake and stage journals.
    pub const JOURNALS: Namespace = Namespace(0);
    /// The archive's index.
    pub const ARCHIVE: Namespace = Namespace(1);
    /// Temporary journals that are written to test the store and then dropped.
    pub const SCRATCH: Namespace = Namespace(2);

    /// Returns the key under which a journal's rows are stored.
    pub(crate) fn key(self, log: &JournalName) -> String {
        format!("{}:{log}", self.0)
    }
}

pub trait SharedJournals: JournalStore {
    /// Makes an empty journal start at `first`, as if all earlier slots had been written and truncated. Idempotent.
    ///
    /// # Errors
    /// Returns [`Error::Invalid`] if the journal starts elsewhere and has entries, if it is closed, or if `first`
    /// is not the first slot of a segment.
    fn begin_at<'a>(&'a self, log: &'a JournalName, first: Seq) -> BoxFuture<'a, Result<(), Error>>;
}

/// A status report that a process publishes about itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProcessReport {
    /// When the report was written, by the process's clock.
    pub at: Timestamp,
    /// The report's content, which is opaque to the store.
    pub text: String,
}

/// Stores one small, periodically overwritten row per process. The reports are only shown to users, and correctness
/// does not depend on them.
pub trait Presence: Send + Sync {
    /// Replaces the report of the process on `node`.
    fn report<'a>(&'a self, node: &'a str, report: ProcessReport) -> BoxFuture<'a, Result<(), Error>>;

    /// Returns all reports, sorted by node name.
    fn reports(&self) -> BoxFuture<'_, Result<Vec<ProcessReport>, Error>>;
}
