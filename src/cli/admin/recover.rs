//! `pd recover`: resumes stages that stopped because their cursors do not match a journal.

use pd_commands::error::Exit;
use pd_commands::output::{Cell, Column, column, shrinking};
use pd_commands::session::Session;
use pd_server::offline;

use super::serve::InstallationArgs;

const EXAMPLES: &str = "\
Examples:
  Show why processing stopped, and the proposed fixes:
  $ pd recover

  Apply the fixes:
  $ pd recover --apply";

/// Diagnose and resume a stopped processing stage
///
/// A stage stops when a journal no longer matches what the stage has already read, for example after one store is
/// restored from an older backup. On PostgreSQL, all servers stop processing if a failover loses entries. You can leave
/// them running during this command, and they resume afterward.
///
/// Resuming may cause some events to be processed twice or skipped. Nothing is changed without --apply.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Apply the proposed fixes
    #[arg(long)]
    apply: bool,
    #[command(flatten)]
    place: InstallationArgs,
}

const COLUMNS: [Column<offline::Finding>; 3] = [
    column("LOG", |finding, _| Cell::new(&finding.log)),
    shrinking("PROBLEM", |finding, _| Cell::new(&finding.problem)),
    shrinking("REMEDY", |finding, _| Cell::new(&finding.remedy)),
];

pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let installation = args.place.checked_installation(session)?;
    let findings = offline::recover(&installation, args.apply)?;
    session.out.list("finding", &findings, &COLUMNS, session.now())?;
    if findings.is_empty() {
        session.out.note("nothing to recover: processing has not stopped");
        return Ok(Exit::Ok);
    }
    if args.apply {
        return Ok(Exit::Ok);
    }
    session.out.note("no changes were made; run `pd recover --apply` to apply the fixes");
    Ok(Exit::Failed)
}
