//! `pd backup`: backs up an installation.

use std::io::IsTerminal as _;
use std::path::PathBuf;

use pd_commands::error::{CliError, Exit};
use pd_commands::session::Session;
use pd_server::offline::{self, Summary};

use super::serve::InstallationArgs;

const EXAMPLES: &str = "\
Examples:
  $ pd backup /var/backups/pd-before-upgrade
  $ pd backup --data /var/lib/pd /mnt/pd -o json

  As a tar stream:
  $ pd backup - > pd.tar";

/// Back up an installation
///
/// Copies the database and key file to a new directory. Safe to run while the server is running. The copy is
/// named DIR.partial until it is complete.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Directory to create (must not exist), or `-` to write a verified backup as a tar stream
    #[arg(value_name = "DIR")]
    to: PathBuf,
    #[command(flatten)]
    place: InstallationArgs,
}

pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let installation = args.place.checked_installation(session)?;
    if args.to.as_os_str() == "-" {
        if std::io::stdout().is_terminal() {
            anyhow::bail!(CliError::usage(
                "refusing to write a backup to a terminal",
                "redirect the output, or specify a directory"
            ));
        }
        session.out.restrict_file();
        offline::write_stream(&installation, &mut std::io::BufWriter::new(std::io::stdout().lock()))?;
        return Ok(Exit::Ok);
    }
    let read_progress = || offline::backup_progress(&installation, &args.to);
    let bar = session.out.progress();
    let summary =
        bar.poll("copying", read_progress, || offline::backup_atomically(&installation, &args.to))?;
    drop(bar);
    // A backup of a database has already been checked. On SQLite, the data is worth keeping even without its key.
    if !installation.config.store.are_shared()
        && let Err(error @ offline::Error::WrongKey(_)) =
            offline::check_key(&installation, &installation.data.join("key"))
    {
        session.out.warn(&format!("{error}; the backup has the same problem"));
    }
    let now = session.now();
    let text = format!("{} from {}", backup_summary("wrote", &summary), installation.data.display());
    session.out.object("backup", &summary, |_| text, now)?;
    Ok(Exit::Ok)
}

pub(crate) fn backup_summary(verb: &str, summary: &Summary) -> String {
    format!("{verb} {}: {} files, {} bytes", summary.path.display(), summary.files, summary.bytes)
}
