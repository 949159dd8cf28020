//! `pd recover`: resumes stages that stopped because a journal does not match their cursors.

use pd_server::offline;

use super::serve::InstallationArgs;
use crate::error::Exit;
use crate::output::{Cell, Column, column, shrinking};
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  Show stopped stages and the proposed remedies:
  $ pd recover

  Apply the remedies:
  $ pd recover --apply";

/// Diagnose and resume a stopped stage
///
/// A stage stops when a journal differs from what the stage has read of it, as after restoring an older backup of one
/// store. On PostgreSQL, all servers stop when a failover has lost entries; they may run during this command, and start
/// again after it. Resuming may process some events twice or not at all; without --apply, nothing is changed.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Apply the proposed remedies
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
    let installation = args.place.installation(session)?;
    let findings = offline::recover(&installation, args.apply)?;
    session.out.list("finding", &findings, &COLUMNS, session.now())?;
    if findings.is_empty() {
        session.out.note("nothing has stopped");
        return Ok(Exit::Ok);
    }
    if args.apply {
        return Ok(Exit::Ok);
    }
    session.out.note("nothing was changed: `pd recover --apply` does it");
    Ok(Exit::Failed)
}
