//! `pd store copy`: moves an installation to other stores.

use pd_server::offline::{self, MoveRequest, MoveSummary, Phase};

use super::StoreLocation;
use crate::error::Exit;
use crate::server::serve::InstallationArgs;
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  From files to PostgreSQL, after `pd store init`:
  $ pd store copy sqlite:pd.db postgres://pd@db1,db2/pd --data /var/lib/pd

  From a file to a cluster, whose keyspace `pd store init` has created:
  $ pd store copy sqlite:pd.db 'cassandra://10.0.0.1,10.0.1.1/pd?dc=dc1' --data /var/lib/pd

  From one configuration to another:
  $ pd store copy /etc/pd/pd.toml /etc/pd/next.toml";

/// Move a stopped installation to other stores
///
/// FROM and TO are URLs as of `default` in [store], or configuration files with a [store]. Stop all servers first.
/// After an interruption, the same command continues. At the end both sides are read again and compared; then FROM is
/// closed for good, with a note of where it went, and no server accepts it any more. The data directory stays in use:
/// it holds the key.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// Current stores
    #[arg(value_name = "FROM")]
    from: StoreLocation,
    /// New stores, which must never have been used
    #[arg(value_name = "TO")]
    to: StoreLocation,
    /// Move even if processes on a cluster ran within the last minute
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    place: InstallationArgs,
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let Args { from, to, force, place } = args;
    let (from, to) = (from.stores(&place)?, to.stores(&place)?);
    let of = MoveRequest { from, to, data: place.data(session)?, force };
    let bar = session.out.progress();
    let moved = offline::copy(&of, &|progress| {
        let what = match progress.phase {
            Phase::Copying => "copying",
            Phase::Checking => "checking",
            Phase::Sealing => "sealing",
        };
        bar.show(what, progress.done, progress.total);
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
        "moved {journals} journals with {entries} entries and {incidents} archived incidents\nfrom\t{}\nto\t{}\n\
         both sides were compared and are equal; configure `to` as [store] and start the server",
        from.join(", "),
        to.join(", ")
    )
}
