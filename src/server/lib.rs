//! Builds a server's components, runs them, and shuts them down. [`offline`] works on a server's data from outside
//! the server process.
//!
//! This is the only crate that selects databases and opens sockets. It makes no decisions about incidents, and
//! knows nothing about the command line.

mod adapters;
mod background;
mod backups;
pub mod config;
mod drills;
mod error;
pub mod listen;
mod logging;
pub mod offline;
mod peer_network;
pub mod preflight;
mod serve;
mod signals;
mod stages;
mod startup;
mod status;
mod stores;
mod systemd;

use std::path::PathBuf;

use crate::startup::file_limit;
use crate::systemd::sockets::Sockets;

pub use crate::startup::epoch::RESTORED;
pub use crate::startup::format_upgrade::Backup;
pub use crate::startup::local_tokens::{TOKEN_REQUESTS, TokenRequest};
pub use crate::startup::startup_secrets::REVOKED_TOKENS;
pub use error::Error;
pub use pd_channels::receivers::is_public;
pub use stores::NotAFile;
pub(crate) use stores::{archive_path, journal_path};

use self::config::Config;

/// Number of worker threads for the stages, one for each.
const STAGE_THREADS: usize = 2;

/// Options of `pd serve`.
#[derive(Clone)]
pub struct ServeOptions {
    /// The validated configuration. A listen address on the command line has already replaced `listen`.
    pub config: Config,
    /// The path of the configuration file, or `None` if there is no file. The file is reread on SIGHUP.
    pub config_file: Option<PathBuf>,
    /// The data directory, which may not exist yet.
    pub data: PathBuf,
    /// The client's contexts file, which is written on first start. `None` if there is no home directory.
    pub contexts: Option<PathBuf>,
    /// Offset of the process's clock in milliseconds, to test the effect of a wrong clock.
    pub clock_offset: i64,
    /// Whether overload protection is enabled. It can be disabled to compare behavior with and without it.
    pub overload_protection: bool,
    /// The function that copies the running installation into a new directory.
    pub backup: Backup,
}

impl ServeOptions {
    fn pace(&self) -> pd_pipeline::pacer::Settings {
        if self.overload_protection {
            pd_pipeline::pacer::Settings::default()
        } else {
            pd_pipeline::pacer::Settings::without_controls()
        }
    }
}

/// Runs the server until it receives a shutdown signal.
///
/// # Errors
/// Returns an error if the server cannot start or has to stop.
pub fn run(options: ServeOptions) -> Result<(), Error> {
    logging::init_logging();
    let mut options = options;
    let limits = &mut options.config.limits;
    limits.connections = file_limit::connections_max(limits.connections);
    // Change streams are long-lived, so cap them to leave connections free for events.
    limits.streams = limits.streams.min(limits.connections.div_ceil(2));
    let sockets = Sockets::receive(&options.config.addresses().collect::<Vec<_>>())?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().map_err(Error::Runtime)?;
    // Rule evaluation can keep a thread busy for milliseconds at a time, so the stages get dedicated threads to
    // avoid delaying responses.
    let stages = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(STAGE_THREADS)
        .thread_name("pd-stage")
        .enable_all()
        .build()
        .map_err(Error::Runtime)?;
    let result = runtime.block_on(serve::serve(options, sockets, stages.handle()));
    // Any remaining tasks have already been canceled and given time to finish, so they must not delay the exit.
    runtime.shutdown_background();
    stages.shutdown_background();
    result
}
