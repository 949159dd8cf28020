//! `pd postmortem`: prints a Markdown draft from an incident's records.

use pd_wire::{endpoints, param};

use super::selection::find_to_read;
use crate::error::Exit;
use crate::output::escape_lines;
use crate::session::Session;
use crate::time_args::ZoneArgs;

const EXAMPLES: &str = "\
Examples:
  $ pd postmortem 12 > postmortem-12.md
  $ pd postmortem 12 --zone UTC";

/// Draft a postmortem in Markdown
///
/// The draft has the duration, people, a condensed timeline, grouped alerts, preceding changes and earlier occurrences,
/// with empty sections for the root cause and follow-up actions.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    #[command(flatten)]
    clock: ZoneArgs,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let client = session.client().await?;
    let incident = find_to_read(session, &client, args.incident).await?;
    // The draft states its time zone, so UTC is a safe fallback if the local zone has no name.
    let zone = clock.zone_name().unwrap_or("UTC");
    let draft = client
        .one(&endpoints::GET_POSTMORTEM.call_at(&incident.head.id).with(param::TIME_ZONE, zone))
        .await?;
    session.out.allow_pager();
    session.out.object("postmortem", &draft, |_| escape_lines(&draft.markdown), now)?;
    Ok(Exit::Ok)
}
