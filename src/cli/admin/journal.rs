//! `pd journal`: prints the entries of a journal.

use std::io;

use pd_commands::error::Exit;
use pd_commands::output::pretty;
use pd_commands::session::Session;
use pd_server::offline::{self, JournalQuery};

use super::serve::InstallationArgs;

const EXAMPLES: &str = "\
Examples:
  List the journals:
  $ pd journal

  Print entries as JSON, one per line:
  $ pd journal incidents --from 100 --limit 20 -o jsonl";

/// Print journal entries
///
/// Lists the available journals if none is specified.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Journal: incidents, notify, door/index, …
    #[arg(value_name = "LOG")]
    log: Option<String>,
    /// Start at this position [default: the oldest entry]
    #[arg(long, value_name = "POSITION")]
    from: Option<u64>,
    /// Maximum number of entries to print
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    limit: u64,
    #[command(flatten)]
    place: InstallationArgs,
}

/// Streams the journal's entries. Each entry is printed as JSON even in table mode, because a table cannot show its
/// nested content.
pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let installation = args.place.installation(session)?;
    let query = JournalQuery { journal: args.log, from: args.from, limit: args.limit };
    let now = session.now();
    let out = &mut session.out;
    offline::journal(&installation, &query, &mut |entry| -> io::Result<()> {
        // Convert other errors, such as an invalid filter or column, to I/O errors so that they also stop the
        // stream.
        out.object("entry", &entry, |_| pretty(&entry), now).map_err(|error| {
            error.downcast::<io::Error>().unwrap_or_else(|error| io::Error::other(error.to_string()))
        })
    })?;
    Ok(Exit::Ok)
}
