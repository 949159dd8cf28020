//! `pd store init`: creates the tables of shared stores.

use std::path::PathBuf;

use pd_base::config::StoreUrl;
use pd_commands::error::{CliError, Exit};
use pd_commands::session::Session;
use pd_server::offline::{self, InitResult};
use pd_store::cassandra::Replication;

use crate::admin::serve::InstallationArgs;

const EXAMPLES: &str = "\
Examples:
  All configured stores:
  $ pd store init --config /etc/pd/pd.toml

  One database:
  $ pd store init postgres://pd@localhost/pd

  One keyspace, with custom replication:
  $ pd store init cassandra://10.0.0.1,10.0.1.1/pd --replication dc1=2,dc2=2,dc3=1";

/// Create the tables in PostgreSQL or Cassandra
///
/// In PostgreSQL, tables are created in the `pd` schema unless the URL specifies another. In Cassandra, the default is
/// five replicas (or one per node, in smaller clusters) spread across the datacenters. Existing tables are kept, and an
/// existing keyspace with different settings is left unchanged.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// Store to set up [default: all configured stores]
    #[arg(value_name = "URL")]
    store: Option<StoreUrl>,
    /// Number of replicas in each Cassandra datacenter
    #[arg(long, value_name = "DC=N,...")]
    replication: Option<Replication>,
    /// Also copy this key file into the data directory; all servers in an installation need the same key
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    #[command(flatten)]
    place: InstallationArgs,
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let stores = super::stores(&args.place, args.store)?;
    if args.replication.is_some() && !stores.has_cassandra() && stores.are_shared() {
        let hint = "for PostgreSQL, set `replication` in [store.postgres]";
        anyhow::bail!(CliError::usage("--replication only applies to Cassandra", hint));
    }
    if let Some(key_file) = &args.key_file {
        let installation = args.place.installation(session)?;
        if installation.config.store != stores {
            let mut target = installation.clone();
            target.config.store = stores.clone();
            offline::check_key(&target, key_file)?;
        }
        offline::install_key(&installation, key_file)?;
    }
    let results = offline::init(&stores, args.replication.as_ref()).await?;
    if session.out.is_text() {
        let lines: Vec<String> = results.iter().map(describe).collect();
        session.out.text(&lines.join("\n"))?;
        return Ok(Exit::Ok);
    }
    session.out.list::<InitResult>("store", &results, &[], session.now())?;
    Ok(Exit::Ok)
}

fn describe(result: &InitResult) -> String {
    let store = &result.store;
    match &result.replication {
        None if matches!(store.parse(), Ok(StoreUrl::Sqlite(_))) => {
            format!("{store}: nothing to do; `pd serve` creates SQLite databases automatically")
        }
        Some(replication) if result.keyspace => {
            format!("{store}: created the keyspace ({replication}) and {} tables", result.tables.len())
        }
        _ if result.tables.is_empty() => format!("{store}: already initialized"),
        None => format!("{store}: created {} tables", result.tables.len()),
        Some(_) => format!("{store}: created the missing tables {}", result.tables.join(", ")),
    }
}
