//! `pd store check`: checks the health of the stores.

use pd_base::config::StoreUrl;
use pd_commands::error::Exit;
use pd_commands::output::{Cell, Column, Fit, Tone, column, shrinking, wide};
use pd_commands::session::Session;
use pd_server::offline::{self, Check, CheckStatus};

use crate::admin::serve::InstallationArgs;

const EXAMPLES: &str = "\
Examples:
  $ pd store check --config /etc/pd/pd.toml
  $ pd store check 'cassandra://10.0.0.1/pd?dc=dc1' -o json";

/// Check the health of the stores
///
/// For PostgreSQL, checks each host, the failures that its replication can survive, its clock, and write latency from
/// this machine. For Cassandra, checks versions, replication, schema, clocks, commit logs, the Paxos variant, write
/// latency, and how many more node failures the cluster can tolerate. For SQLite, checks integrity and free disk space.
///
/// Safe to run while the server is running. Exits with code 1 if a store is not safe to rely on.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// Store to check [default: all configured stores]
    #[arg(value_name = "URL")]
    store: Option<StoreUrl>,
    #[command(flatten)]
    place: InstallationArgs,
}

const COLUMNS: [Column<Check>; 4] = [
    Column { fit: Fit::Shrinks, ..wide("STORE", |check, _| Cell::new(&check.store)) },
    column("CHECK", |check, _| Cell::new(check.check)),
    column("VERDICT", |check, _| match check.verdict {
        CheckStatus::Ok => Cell::new("ok"),
        CheckStatus::Warning => Cell::new("warning").tone(Tone::Warning),
        CheckStatus::Bad => Cell::new("bad").tone(Tone::Bad),
    }),
    shrinking("RESULT", |check, _| Cell::new(&check.result)),
];

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let stores = super::stores(&args.place, args.store)?;
    let installation = args.place.installation(session)?;
    let mut checks = offline::check(&stores, &installation.data).await?;
    // Check the key only against the configured stores. A store given on the command line may belong to another
    // installation.
    if stores == installation.config.store {
        checks.extend(offline::key_check(&installation));
    }
    let now = session.now();
    if session.out.is_text() {
        for store_checks in checks.chunk_by(|a, b| a.store == b.store) {
            session.out.note(&store_checks[0].store);
            session.out.list("check", store_checks, &COLUMNS, now)?;
        }
    } else {
        session.out.list("check", &checks, &COLUMNS, now)?;
    }
    let is_bad = checks.iter().any(|check| check.verdict == CheckStatus::Bad);
    Ok(if is_bad { Exit::Failed } else { Exit::Ok })
}
