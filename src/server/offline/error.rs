//! Errors of work on an installation from outside its server.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use pd_pipeline::stage;
use pd_store::{cassandra, journal, postgres, shared};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot use {}: {reason}", path.display())]
    File { path: PathBuf, reason: io::Error },
    #[error("no installation found: {} does not exist", .0.display())]
    NoInstallation(PathBuf),
    #[error("{} already exists", .0.display())]
    Exists(PathBuf),
    #[error("{} is in use: a server runs on this installation", .0.display())]
    InUse(PathBuf),
    #[error("the server refused to create the token: {0}")]
    TokenRefused(String),
    #[error("the server did not create the token within {} s; nothing was changed", .0.as_secs())]
    NoAnswer(Duration),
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
    /// Not a backup, or an incomplete one.
    #[error("{} is not a complete backup: {reason}", path.display())]
    NotABackup { path: PathBuf, reason: String },
    #[error("{} has {} MiB free, and a backup needs {} MiB", path.display(), free >> 20, needed.div_ceil(1 << 20))]
    NoRoom { path: PathBuf, free: u64, needed: u64 },
    #[error("the stream of the backup failed: {0}")]
    Stream(String),
    #[error("the backup does not match [store]: {0}")]
    StoresDiffer(String),
    #[error("there is no journal `{0}`")]
    NoJournal(String),
    #[error("entries of {log} below {first} were truncated")]
    Truncated {
        log: String,
        /// The oldest remaining entry.
        first: u64,
    },
    /// The store was moved away, or is an unfinished copy.
    #[error("{store}: {refused}")]
    Unusable { store: String, refused: journal::StoreUnusable },
    #[error("{0} already holds an installation or a part of one; nothing was copied")]
    NotEmpty(String),
    #[error("{0} already holds data")]
    HoldsData(String),
    #[error("cannot replace the data while Cassandra node {0} is down; nothing was changed")]
    NodeDown(String),
    #[error("wrong key: {} cannot decrypt this installation's contact methods", .0.display())]
    WrongKey(PathBuf),
    #[error("the existing key was kept, because the new one cannot be verified: {0}")]
    KeyUnverified(Box<Error>),
    #[error("the existing data cannot be backed up, so they are not replaced: {0}")]
    NotSetAside(Box<Error>),
    /// The destination of a copy holds something that the source does not.
    #[error("{store} does not match the source: {what}: {reason}")]
    ContentDiffers { store: String, what: String, reason: String },
    /// The copy differs from the source when both are read again.
    #[error("the copy differs from the source: {0}; the source is unchanged")]
    CopyDiffers(String),
    /// Processes that still use a cluster.
    #[error("{store}: these processes ran within the last minute: {}", nodes.join(", "))]
    ProcessesRunning { store: String, nodes: Vec<String> },
    #[error(transparent)]
    Cluster(#[from] shared::OpenError),
    #[error("{store}: {reason}")]
    Init { store: String, reason: cassandra::InitError },
    #[error("cannot open the archive {}: {reason}", path.display())]
    Archive { path: PathBuf, reason: pd_store::sqlite::archive::OpenError },
    /// The key file cannot be used, or this is not the next step of its rotation.
    #[error(transparent)]
    Key(#[from] pd_pipeline::keyring::Error),
    /// The caller cannot write the results.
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
    /// What to do next.
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::NoInstallation(_) => {
                "give its data directory with --data, and its configuration with --config"
            }
            Self::Exists(_) => "choose another directory; `pd restore --replace` moves existing files aside",
            Self::InUse(_) | Self::Open(pd_store::sqlite::journal::OpenError::Locked { .. }) => {
                "stop the server first"
            }
            Self::NotABackup { .. } => "give the directory that `pd backup` created, or an older backup",
            Self::StoresDiffer(_) => "configure [store] as it was, with one file for each of the backup's",
            Self::NoRoom { .. } => {
                "free some space; on the disk of the data, `[limits] free_disk` must stay free, too"
            }
            Self::NoJournal(_) => "`pd journal` without a name lists them",
            Self::Truncated { first, .. } => return Some(format!("start with `--from {first}`")),
            Self::NoAnswer(_) => {
                "see its log and `pd status`: it may be an older release, or its store may be unreachable"
            }
            Self::Stage(_) => "`pd recover` shows more",
            Self::NotEmpty(_) => "give a store that was never used",
            Self::ContentDiffers { .. } => {
                "the source was used after the copy started, or the copy is of another installation: give an empty store"
            }
            Self::ProcessesRunning { .. } => {
                "stop these processes and wait a minute; `pd store copy --force` does not wait"
            }
            Self::HoldsData(_) => {
                "`pd restore --replace` backs them up into the data directory, and then replaces them"
            }
            Self::NotSetAside(_) | Self::NodeDown(_) => {
                "restore into a new schema or keyspace: name it in [store], then run `pd store init`"
            }
            Self::WrongKey(_) => "use the `key` file from a working server or from a backup",
            Self::KeyUnverified(_) => "try again when the store is reachable",
            Self::File { .. }
            | Self::TokenRefused(_)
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

    /// For `map_err`: an I/O error at `path`.
    pub(super) fn at(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |reason| Self::File { path: path.to_owned(), reason }
    }
}
