//! `pd store copy`: moves an installation to other stores.

use pd_commands::error::Exit;
use pd_commands::session::Session;
use pd_server::offline::{self, MoveRequest, MoveSummary, Phase};

use super::StoreLocation;
use crate::admin::serve::InstallationArgs;

const EXAMPLES: &str = "\
Examples:
  From SQLite to PostgreSQL, after running `pd store init`:
  $ pd store copy sqlite:pd.db postgres://pd@db1,db2/pd --data /var/lib/pd

  From SQLite to Cassandra, after creating the keyspace with `pd store init`:
  $ pd store copy sqlite:pd.db 'cassandra://10.0.0.1,10.0.1.1/pd?dc=dc1' --data /var/lib/pd

  From one configuration to another:
  $ pd store copy /etc/pd/pd.toml /etc/pd/next.toml";

/// Migrate a stopped installation to different stores
///
/// FROM and TO are store URLs, in the same format as `default` in [store], or configuration files with a [store]
/// section. Stop all servers first. If the copy is interrupted, run the same command again to resume.
///
/// After copying, pd reads back and compares both sides. It then permanently seals FROM and records the new location
/// there, so that no server can use it again. Keep the data directory, because it still holds the key file.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// Source stores
    #[arg(value_name = "FROM")]
    from: StoreLocation,
    /// Destination stores, which must never have been used
    #[arg(value_name = "TO")]
    to: StoreLocation,
    /// Migrate even if a server in the cluster was running within the last minute, or has not replayed its outage buffer
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    place: InstallationArgs,
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let Args { from, to, force, place } = args;
    let from = from.stores(&place)?;
    let to = to.stores(&place)?;
    let request = MoveRequest { from, to, data: place.data(session)?, force };
    let bar = session.out.progress();
    let moved = offline::copy(&request, &|progress| {
        let label = match progress.phase {
            Phase::Copying => "copying",
            Phase::Checking => "checking",
            Phase::Sealing => "sealing",
        };
        bar.show(label, progress.done, progress.total);
    })
    .await;
    drop(bar);
    let moved = moved?;
    let now = session.now();
    session.out.object("move", &moved, |_| describe(&moved), now)?;
    Ok(Exit::Ok)
}

fn describe(moved: &MoveSummary) -> String {
    let MoveSummary { from, to, journals, entries, incidents } = moved;
    format!(
        "moved {journals} journals with {entries} entries and {incidents} archived incidents\nfrom\t{}\n\
         to\t{}\nverified that both sides match; point [store] at the destination and start the server",
        from.join(", "),
        to.join(", ")
    )
}
