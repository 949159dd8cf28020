//! `pd ack`: acknowledges incidents.

use super::bulk::{self, Bulk};
use super::change_status::{self, BulkResult, TargetStatus};
use super::message_option::NoteOption;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::session::{Session, incident_names};

const EXAMPLES: &str = "\
Examples:
  By number, ID or dedup key:
  $ pd ack 12
  $ pd ack 4-15
  $ pd ack 12 Q1A2B3C4D5E6F7 disk-db-1

  With a note for the timeline:
  $ pd ack 12 -m 'looking into it'

  The incidents that are assigned to you, or all triggered incidents:
  $ pd ack --me
  $ pd ack --all
  $ pd ack --all --team payments

  All of a service's incidents, without a prompt:
  $ pd ack --service database --all -y";

/// Acknowledge incidents
///
/// Stops escalation, so no one else is paged.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Exit with code 3 if all incidents were already acknowledged
    #[arg(long)]
    error_unchanged: bool,
    #[command(flatten)]
    note: NoteOption,
    #[command(flatten)]
    dry: DryRun,
    #[command(flatten)]
    bulk: Bulk,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let result = BulkResult::new(args.dry.is_set()).with_note(args.note.message);
    if args.bulk.uses_filters() {
        return bulk::run(session, TargetStatus::Acknowledged, args.bulk, result).await;
    }
    args.bulk.warn_about_ignored_filters(session);
    let names = incident_names(args.bulk.incidents)?;
    change_status::change_by_name(session, names, TargetStatus::Acknowledged, result, args.error_unchanged)
        .await
}
