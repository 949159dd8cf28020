//! Builds the components of a server, runs them, and shuts them down; [`offline`] works on the data of one that does not
//! run.
//!
//! It alone chooses databases and opens sockets. It decides nothing about incidents, and knows no command line.

mod adapters;
mod background;
mod backups;
pub mod config;
mod drills;
mod error;
pub mod listen;
mod logging;
pub mod offline;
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

/// One for each stage.
const STAGE_THREADS: usize = 2;

/// Options of `pd serve`.
#[derive(Clone)]
pub struct ServeOptions {
    /// Checked; `listen` is that of the command line if one was given there.
    pub config: Config,
    /// Where the configuration was read from, to read it again on SIGHUP; `None`: there is no file.
    pub config_file: Option<PathBuf>,
    /// The data directory, which may not exist yet.
    pub data: PathBuf,
    /// The file of the client's contexts, for the first start; `None`: there is no home directory.
    pub contexts: Option<PathBuf>,
    /// Offset of the process's clock in milliseconds, to test the effect of a wrong clock.
    pub clock_offset: i64,
    /// Whether overload protection is on; without it, its effect can be seen.
    pub overload_protection: bool,
    /// Copies the running installation into a new directory.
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

/// Serves until a signal ends it.
///
/// # Errors
/// Why it cannot.
pub fn run(options: ServeOptions) -> Result<(), Error> {
    logging::init_logging();
    let mut options = options;
    let limits = &mut options.config.limits;
    limits.connections = file_limit::connections_max(limits.connections);
    // Streams of changes stay open, and must leave connections for events.
    limits.streams = limits.streams.min(limits.connections.div_ceil(2));
    let sockets = Sockets::receive(&options.config.addresses().collect::<Vec<_>>())?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().map_err(Error::Runtime)?;
    // The rules compute for milliseconds at a time. On threads of their own they do not delay responses.
    let stages = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(STAGE_THREADS)
        .thread_name("pd-stage")
        .enable_all()
        .build()
        .map_err(Error::Runtime)?;
    let served = runtime.block_on(serve::serve(options, sockets, stages.handle()));
    // Whatever still runs was cancelled and waited for; it must not delay the exit.
    runtime.shutdown_background();
    stages.shutdown_background();
    served
}
