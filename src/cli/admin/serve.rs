//! `pd serve`: runs a server.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use pd_commands::error::Exit;
use pd_commands::session::{SYSTEM_CONFIG, Session};
use pd_server::ServeOptions;
use pd_server::config::Config;
use pd_server::offline::{self, Installation};

const EXAMPLES: &str = "\
Examples:
  Try it out, storing all data in your home directory:
  $ pd serve

  On a server:
  $ pd serve --config /etc/pd/pd.toml --data /var/lib/pd";

/// Run the server
///
/// On first start with an empty data directory, creates a user, a service, an escalation policy and a CLI context.
/// SIGTERM triggers a graceful shutdown, and a second SIGTERM exits immediately.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(flatten)]
    place: InstallationArgs,
    /// Address to listen on; overrides the configuration
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<SocketAddr>,
    /// Create any missing PostgreSQL tables once the database is reachable
    #[arg(long)]
    init: bool,
    /// Copy this key file into the data directory on startup, unless it would replace a working key
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// Offset this process's clock, to test the effect of clock skew
    #[arg(
        long,
        value_name = "MILLISECONDS",
        hide = true,
        default_value_t = 0,
        allow_negative_numbers = true
    )]
    clock_offset: i64,
    /// Disable overload protection, to measure its effect
    #[arg(long, hide = true)]
    without_controls: bool,
}

#[derive(Debug, Default, clap::Args)]
pub(crate) struct InstallationArgs {
    /// Server configuration file [default: /etc/pd/pd.toml, if it exists]
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Data directory [default: `data` in the configuration, or ~/.local/share/pd]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

impl InstallationArgs {
    pub(crate) fn has_explicit_config_file(&self) -> bool {
        self.config.is_some()
    }

    /// Returns the file given by `--config`, or the default configuration file if it exists.
    pub(crate) fn config_file(&self) -> Option<PathBuf> {
        let system = || Some(PathBuf::from(SYSTEM_CONFIG)).filter(|path| path.exists());
        self.config.clone().or_else(system)
    }

    pub(crate) fn load_config(&self) -> anyhow::Result<Config> {
        Ok(self.config_file().as_deref().map(Config::load).transpose()?.unwrap_or_default())
    }

    pub(crate) fn data(&self, session: &Session) -> anyhow::Result<PathBuf> {
        Ok(self.installation(session)?.data)
    }

    pub(crate) fn installation(&self, session: &Session) -> anyhow::Result<Installation> {
        let config = self.load_config()?;
        let data = match self.data.as_ref().or(config.data.as_ref()) {
            Some(dir) => dir.clone(),
            None => session.directories()?.data,
        };
        Ok(Installation { config, data })
    }

    /// Like [`Self::installation`], for a command that would do harm on the wrong store. Fails if `--config` was
    /// evidently forgotten.
    pub(crate) fn checked_installation(&self, session: &Session) -> anyhow::Result<Installation> {
        let installation = self.installation(session)?;
        if self.config_file().is_none() {
            installation.check_default_config()?;
        }
        Ok(installation)
    }
}

pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let installation = args.place.checked_installation(session)?;
    let Installation { mut config, data } = installation.clone();
    config.store.postgres.creates_tables = args.init;
    if let Some(key_file) = &args.key_file {
        match offline::install_key(&installation, key_file) {
            Ok(()) => {}
            // If a key is already installed, a warning is enough. A misconfigured deployment secret must not stop a
            // server that can still send pages.
            Err(error) if data.join("key").exists() => {
                session.out.warn(&format!("ignoring --key-file: {error}"))
            }
            Err(error) => return Err(error.into()),
        }
    }
    if let Some(listen) = args.listen {
        config.listen = listen;
    }
    let backup =
        move |to: &Path| offline::backup(&installation, to).map(|_| ()).map_err(|error| error.to_string());
    pd_server::run(ServeOptions {
        config,
        config_file: args.place.config_file(),
        data,
        contexts: session.contexts_file().ok(),
        clock_offset: args.clock_offset,
        overload_protection: !args.without_controls,
        backup: Arc::new(backup),
    })?;
    Ok(Exit::Ok)
}
