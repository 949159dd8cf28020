//! Operations on an installation from outside its server process: backup, restore, recovery, reading journals, and
//! creating, checking and moving stores.
//!
//! The server may be running during a backup or while journals are read, but not during a restore or while a
//! recovery is applied.

mod backup;
mod buffer;
mod check;
mod compare_tokens;
mod copy;
mod database;
mod error;
mod files;
mod init;
mod journal;
mod key;
mod manifest;
mod open_stores;
mod owner;
mod progress;
mod recover;
mod restore;
mod stores;
mod stream;
mod token_request;
mod verify;

use std::path::PathBuf;

use serde::Serialize;

use crate::config::Config;
use crate::startup::data_dir::NEEDS_CONFIG;

pub(crate) use backup::checked_backup;
pub use backup::{backup, backup_atomically};
pub use buffer::buffered_events;
pub use check::{Check, CheckStatus, check, key_check};
pub use compare_tokens::{TokenChanges, compare_tokens, revoke_tokens};
pub use copy::{MoveRequest, MoveSummary, Phase, Progress, ProgressCallback, copy};
pub use error::Error;
pub use init::{InitResult, init};
pub use journal::journal;
pub use key::{check_key, install_key, rotate_key};
pub use progress::{backup_progress, restore_progress};
pub use recover::recover;
pub use restore::{check_no_files, restore};
pub use stream::{Staged, read_stream, write_stream};
pub use token_request::{RESPONSE_TIMEOUT, TokenState, create_token};

pub use crate::RESTORED;
pub use pd_domain::access::token::Token;
pub use pd_pipeline::keyring::RotationResult;

#[derive(Clone, Debug)]
pub struct Installation {
    pub config: Config,
    /// Data directory.
    pub data: PathBuf,
}

impl Installation {
    /// Checks that the default configuration suits the data directory.
    ///
    /// # Errors
    /// Returns an error if the directory's server last ran on other stores.
    pub fn check_default_config(&self) -> Result<(), Error> {
        if self.data.join(NEEDS_CONFIG).exists() {
            Err(Error::ConfigMissing(self.data.clone()))
        } else {
            Ok(())
        }
    }
}

/// A boxed future, used instead of `async fn`. An `async fn` and everything it calls would be compiled again in
/// each crate that awaits it.
type Work<'a, T> = futures_util::future::LocalBoxFuture<'a, Result<T, Error>>;

/// Result of a backup or a restore.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Summary {
    /// Directory that was written.
    pub path: PathBuf,
    pub files: u64,
    pub bytes: u64,
    /// The directory where a restore moved the previous data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaced: Option<PathBuf>,
    /// The key file that a restore to a shared database installed, which the other servers also need.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_key: Option<PathBuf>,
}

/// A problem that stops a stage until an operator intervenes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Finding {
    /// Journal of the stopped stage.
    pub log: String,
    pub problem: String,
    /// What recovery would do, or has done.
    pub remedy: String,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JournalQuery {
    /// The journal to read, or `None` to list the journals.
    pub journal: Option<String>,
    /// The first slot to read, or `None` to start at the oldest entry.
    pub from: Option<u64>,
    /// Maximum number of results.
    pub limit: u64,
}
