//! `pd snooze`: acknowledges incidents for a limited time.

use std::time::Duration;

use super::bulk::{self, Bulk};
use super::change_status::{self, TargetStatus};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::session::{Session, incident_names};
use crate::time_args::{ZoneArgs, length};

const EXAMPLES: &str = "\
Examples:
  For the night:
  $ pd snooze 12 --for 8h

  Until working hours:
  $ pd snooze 12 --until 'monday 9:00'

  All unacknowledged incidents of a service:
  $ pd snooze --service database --all --for 30m -y";

/// Snooze incidents
///
/// Acknowledges them, and pages again afterwards.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Duration, 1s to 7d
    #[arg(long = "for", value_name = "DURATION", default_value = "1h", value_parser = length)]
    duration: Duration,
    /// End time, instead of a duration: `tomorrow 9:00`
    #[arg(long, value_name = "TIME", conflicts_with = "duration")]
    until: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
    #[command(flatten)]
    dry: DryRun,
    #[command(flatten)]
    bulk: Bulk,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let now = session.now();
    let until = args.until.as_deref().map(|typed| args.clock.clock(now)?.parse_start(typed)).transpose()?;
    if let Some(over) = until.filter(|until| *until <= now) {
        let message = format!("{} is in the past", args.clock.clock(now)?.format(over));
        return Err(CliError::usage(message, "give a future time, such as tomorrow 9:00").into());
    }
    // Round up, as the server counts whole seconds.
    let seconds = until.map_or(args.duration, |until| until.since(now)).as_millis().div_ceil(1000);
    let goal = TargetStatus::Snoozed(u64::try_from(seconds).unwrap_or(u64::MAX));
    if args.bulk.all {
        return bulk::run(session, goal, args.bulk, args.dry.is_set()).await;
    }
    change_status::change_by_name(
        session,
        incident_names(args.bulk.incidents)?,
        goal,
        args.dry.is_set(),
        false,
    )
    .await
}
