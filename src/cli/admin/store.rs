//! `pd store`: creates, checks and migrates the stores of an installation.

mod check;
mod copy;
mod init;
mod rotate_key;
mod upgrade;

use std::path::PathBuf;

use pd_base::config::{StoreUrl, Stores};
use pd_commands::error::{CliError, Exit};
use pd_commands::session::Session;
use pd_server::config::Config;

use super::serve::InstallationArgs;

/// Create, check or migrate stores
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Init(init::Args),
    Check(check::Args),
    Copy(copy::Args),
    Upgrade(upgrade::Args),
    RotateKey(rotate_key::Args),
}

pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Init(args) => session.run_command(init::run, args),
        Command::Check(args) => session.run_command(check::run, args),
        Command::Copy(args) => session.run_command(copy::run, args),
        Command::RotateKey(args) => rotate_key::run(session, &args),
        Command::Upgrade(args) => session.run_command(upgrade::run, args),
    }
}

/// Returns the store at `url`, or the configured stores if there is no URL. Database connection settings come from
/// the configuration in both cases.
fn stores(args: &InstallationArgs, url: Option<StoreUrl>) -> anyhow::Result<Stores> {
    let configured = args.load_config()?.store;
    Ok(match url {
        Some(url) => Stores {
            cassandra: configured.cassandra,
            postgres: configured.postgres,
            ..Stores::from_default(url)
        },
        None => configured,
    })
}

/// The source or the destination of a migration.
#[derive(Clone, Debug)]
enum StoreLocation {
    /// A single store for all data, in the same format as `[store] default`.
    Url(StoreUrl),
    /// A configuration file whose `[store]` section specifies the stores.
    File(PathBuf),
}

impl std::str::FromStr for StoreLocation {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.parse() {
            Ok(url) => Ok(Self::Url(url)),
            Err(_) if text.ends_with(".toml") => Ok(Self::File(PathBuf::from(text))),
            Err(expected) => Err(format!("{expected}, or a .toml configuration file")),
        }
    }
}

impl StoreLocation {
    fn stores(self, args: &InstallationArgs) -> anyhow::Result<Stores> {
        match self {
            Self::Url(url) => stores(args, Some(url)),
            Self::File(path) if path.is_file() => Ok(Config::load(&path)?.store),
            Self::File(path) => {
                let message = format!("file {} not found", path.display());
                Err(CliError::usage(message, "specify a store URL or a configuration file").into())
            }
        }
    }
}
