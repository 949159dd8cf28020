//! Errors from offline operations on an installation.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use pd_pipeline::stage;
use pd_store::{cassandra, journal, postgres, shared};

const KEY_HINT: &str = "use the `key` file from a working server or from a backup";

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot use {}: {reason}", path.display())]
    File { path: PathBuf, reason: io::Error },
    #[error("no installation found: {} does not exist", .0.display())]
    NoInstallation(PathBuf),
    #[error("{} already exists", .0.display())]
    Exists(PathBuf),
    #[error("{} already exists", .0.display())]
    BackupExists(PathBuf),
    #[error("{} holds a backup that was interrupted or is still running", .0.display())]
    UnfinishedBackup(PathBuf),
    #[error("{} is in use by a running server", .0.display())]
    InUse(PathBuf),
    #[error("the outage buffer of {server} is not empty (events waiting for replay: {events})")]
    UndrainedBuffer { server: String, events: u64 },
    #[error("the server rejected the token request: {0}")]
    TokenRejected(String),
    #[error("the server did not create the token within {} s; nothing was changed", .0.as_secs())]
    NoResponse(Duration),
    #[error(transparent)]
    Open(#[from] pd_store::sqlite::journal::OpenError),
    #[error(transparent)]
    NotAFile(#[from] crate::NotAFile),
    #[error(transparent)]
    Copy(#[from] pd_store::sqlite::journal::BackupError),
    #[error(transparent)]
    Store(#[from] journal::Error),
    #[error(transparent)]
    Stage(#[from] stage::Error),
    /// The path is not a backup, or the backup is incomplete.
    #[error("{} is not a complete backup: {reason}", path.display())]
    NotABackup { path: PathBuf, reason: String },
    #[error("{} has {} MiB free, but a backup needs {} MiB", path.display(), free >> 20, needed.div_ceil(1 << 20))]
    NotEnoughSpace { path: PathBuf, free: u64, needed: u64 },
    #[error("cannot stream the backup: {0}")]
    Stream(String),
    #[error("{} is not a tar file", .0.display())]
    NotTar(PathBuf),
    #[error("the backup is not a complete tar file: {0}")]
    UnreadableTar(io::Error),
    #[error("the backup does not match [store]: {0}")]
    StoresDiffer(String),
    #[error("journal `{0}` not found")]
    NoJournal(String),
    #[error("entries before {first} in {log} were truncated")]
    Truncated {
        log: String,
        /// The oldest remaining entry.
        first: u64,
    },
    /// The store has been moved elsewhere, or is an unfinished copy.
    #[error("{store}: {rejected}")]
    Unusable { store: String, rejected: journal::StoreUnusable },
    #[error("{} belongs to a server with its own [store] settings, but no configuration file was given", .0.display())]
    ConfigMissing(PathBuf),
    #[error("{0} already contains a full or partial installation; nothing was copied")]
    NotEmpty(String),
    #[error("{0} holds data that was moved elsewhere, so it cannot be a destination; nothing was copied")]
    AbandonedTarget(String),
    #[error("{0} already contains data")]
    HoldsData(String),
    #[error("cannot replace the data while Cassandra node {0} is down; nothing was changed")]
    NodeDown(String),
    #[error("wrong key: {} cannot decrypt this installation's contact methods", .0.display())]
    WrongKey(PathBuf),
    #[error("the existing key was kept, because the new one cannot be verified: {0}")]
    KeyUnverified(Box<Error>),
    #[error("the existing data was not replaced, because it cannot be backed up: {0}")]
    NotSetAside(Box<Error>),
    /// The destination of a copy holds something that the source does not.
    #[error("{store} does not match the source: {what}: {reason}")]
    ContentDiffers { store: String, what: String, reason: String },
    /// Verification found that the copy differs from the source.
    #[error("the copy differs from the source: {0}; the source is unchanged")]
    CopyDiffers(String),
    /// Some processes are still using the shared store.
    #[error("{store}: these servers were running within the last minute: {}", nodes.join(", "))]
    ProcessesRunning { store: String, nodes: Vec<String> },
    #[error(transparent)]
    Cluster(#[from] shared::OpenError),
    #[error("{store}: {reason}")]
    Init { store: String, reason: cassandra::InitError },
    #[error("cannot open the archive {}: {reason}", path.display())]
    Archive { path: PathBuf, reason: pd_store::sqlite::archive::OpenError },
    /// The key file cannot be used, or the requested rotation step is out of order.
    #[error(transparent)]
    Key(#[from] pd_pipeline::keyring::Error),
    /// Writing the results to the caller's output failed.
    #[error(transparent)]
    Output(#[from] io::Error),
}

impl From<cassandra::OpenError> for Error {
    fn from(error: cassandra::OpenError) -> Self {
        Self::Cluster(error.into())
    }
}

impl From<postgres::OpenError> for Error {
    fn from(error: postgres::OpenError) -> Self {
        Self::Cluster(error.into())
    }
}

impl Error {
    /// Suggests how to fix the error.
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::NoInstallation(_) => {
                "specify the data directory with --data and the configuration file with --config"
            }
            Self::ConfigMissing(_) => {
                "specify the server's configuration file with --config; to use the default SQLite files, pass /dev/null"
            }
            Self::Unusable { rejected: journal::StoreUnusable::Moved(_), .. } => {
                "specify the server's current configuration file with --config"
            }
            Self::Exists(_) => {
                "choose another directory, or use `pd restore --replace` to move the existing files aside"
            }
            Self::BackupExists(_) => "choose another directory",
            Self::UnfinishedBackup(_) => "delete it if no backup is running, or choose another directory",
            Self::UnreadableTar(_) => "it may be truncated: copy it again, or try an older backup",
            Self::InUse(_) | Self::Open(pd_store::sqlite::journal::OpenError::Locked { .. }) => {
                "stop the server first"
            }
            Self::NotTar(_) => "specify the output of `pd backup`; if it is compressed, decompress it first",
            Self::NotABackup { .. } => "specify a directory created by `pd backup`, or try an older backup",
            Self::StoresDiffer(_) => {
                "configure [store] as it was when the backup was made, with one file for each file in the backup"
            }
            Self::NotEnoughSpace { .. } => {
                "free some space; on the data disk, the `[limits] free_disk` reserve must also stay free"
            }
            Self::UndrainedBuffer { .. } => {
                "start that server and wait until `pd status` shows an empty outage buffer, then stop it and try again"
            }
            Self::NoJournal(_) => "run `pd journal` without a name to list the journals",
            Self::Truncated { first, .. } => return Some(format!("start with `--from {first}`")),
            Self::NoResponse(_) => {
                "check the server log and `pd status`: it may be an older release, or its store may be unreachable"
            }
            Self::Stage(_) => "run `pd recover` for details",
            Self::AbandonedTarget(_) => {
                "use a new, empty store; on SQLite, you can move the old database files out of the directory instead"
            }
            Self::NotEmpty(_) => "use a new, empty store",
            Self::ContentDiffers { .. } => {
                "the source changed after the copy started, or the destination belongs to another installation: \
                 use an empty store"
            }
            Self::ProcessesRunning { .. } => {
                "stop these servers and wait a minute; only `pd store copy` can skip the wait, with --force"
            }
            Self::HoldsData(_) => {
                "use `pd restore --replace` to back it up to the data directory and then replace it"
            }
            Self::NotSetAside(_) | Self::NodeDown(_) => {
                "restore into a new schema or keyspace: set it in [store], then run `pd store init`"
            }
            Self::WrongKey(_) => KEY_HINT,
            Self::File { path, reason }
                if path.ends_with("key") && reason.kind() == io::ErrorKind::NotFound =>
            {
                KEY_HINT
            }
            Self::KeyUnverified(_) => "try again when the store is reachable",
            Self::File { .. }
            | Self::TokenRejected(_)
            | Self::Stream(_)
            | Self::Unusable { .. }
            | Self::CopyDiffers(_)
            | Self::Cluster(_)
            | Self::Init { .. }
            | Self::Archive { .. }
            | Self::Open(_)
            | Self::NotAFile(_)
            | Self::Copy(_)
            | Self::Store(_)
            | Self::Key(_)
            | Self::Output(_) => {
                return None;
            }
        };
        Some(hint.to_owned())
    }

    /// Returns a function for `map_err` that attaches `path` to an I/O error.
    pub(super) fn at(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |reason| Self::File { path: path.to_owned(), reason }
    }
}
