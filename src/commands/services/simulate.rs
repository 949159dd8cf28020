//! `pd simulate`: shows who would be paged for an event, when and how.

use std::path::PathBuf;

use pd_base::time::Timestamp;
use pd_client::times;
use pd_wire::endpoints;
use pd_wire::rest::analysis::{Simulate, Simulation};

use super::sample_event::{self, TestEventArgs};
use crate::error::Exit;
use crate::output::{Tone, escape};
use crate::session::Session;
use crate::time_args::{WallClock, ZoneArgs};

const EXAMPLES: &str = "\
Examples:
  $ pd simulate --summary 'disk full' --source db-1 -s critical
  $ pd simulate event.json --service database
  $ ./make-event | pd simulate - -o json

  On Saturday night:
  $ pd simulate --at 'saturday 23:00' --summary 'disk full'";

/// Simulate who an event would page
///
/// Shows who would be paged, when and how, if no one responded. No one is actually paged. The event runs through the
/// event rules, holds, maintenance windows, escalation policy and notification rules on a copy of the current state,
/// and simulated time advances until every level has been paged.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// File containing a /v2/enqueue event; `-` reads standard input
    #[arg(value_name = "EVENT", required_unless_present = "summary")]
    event: Option<PathBuf>,
    /// One-line event summary, instead of a file
    #[arg(long, value_name = "SUMMARY", conflicts_with = "event")]
    summary: Option<String>,
    #[command(flatten)]
    fields: TestEventArgs,
    /// Time of the event: `saturday 23:00`, ISO 8601, or an offset from now such as 3h [default: now]
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let at = args.at.as_deref().map(|input| clock.parse_start(input)).transpose()?;
    let at = at.filter(|at| *at != now).map(Timestamp::to_iso_millis);
    let client = session.client().await?;
    let event = match &args.event {
        Some(file) => args.fields.set_keys(sample_event::read_event(file)?, &client).await?,
        None => args.fields.build(args.summary.as_deref().unwrap_or_default(), &client).await?,
    };
    let request = endpoints::SIMULATE.send(Simulate { event, at });
    let simulation = client.one(&request).await?;
    session.out.object("simulation", &simulation, |_| describe(&simulation, &clock), now)?;
    Ok(Exit::Ok)
}

/// Describes the routing result, followed by the plan with one line per step.
fn describe(simulation: &Simulation, clock: &WallClock) -> String {
    let show = |at: Timestamp| clock.format(at);
    let at = &simulation.at;
    let at = Timestamp::parse(at).map_or_else(|| escape(at), show);
    let mut lines = vec![format!(
        "at {at}: {}",
        escape(&times::format_mentioned(&simulation.route.summary, &simulation.route.mentioned_times, show))
    )];
    let plan: Vec<_> = simulation.plan.iter().map(|step| (format_offset(step.after_seconds), step)).collect();
    let width = plan.iter().map(|(after, _)| after.len()).max().unwrap_or(0);
    for (after, planned) in &plan {
        let summary = escape(&times::format_mentioned(&planned.summary, &planned.mentioned_times, show));
        lines.push(match &planned.message {
            None => format!("{after:<width$}    {}", Tone::Faint.paint(&summary)),
            Some(message) => {
                let tone = if message.sent { Tone::Good } else { Tone::Bad };
                format!("{after:<width$}  > {}", tone.paint(&summary))
            }
        });
    }
    if let more @ 1.. = simulation.more {
        lines.push(format!("and {more} more"));
    }
    lines.push(escape(&times::format_times(&simulation.end_summary, show)));
    lines.join("\n")
}

/// Formats an offset like `+0m`, `+45s` or `+1h30m`.
fn format_offset(seconds: u64) -> String {
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, minutes, 0) => format!("+{minutes}m"),
        (0, 0, seconds) => format!("+{seconds}s"),
        (0, minutes, seconds) => format!("+{minutes}m{seconds}s"),
        (hours, 0, _) => format!("+{hours}h"),
        (hours, minutes, _) => format!("+{hours}h{minutes}m"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_are_formatted_compactly() {
        for (seconds, expected) in
            [(0, "+0m"), (45, "+45s"), (90, "+1m30s"), (300, "+5m"), (3600, "+1h"), (5400, "+1h30m")]
        {
            assert_eq!(format_offset(seconds), expected);
        }
    }
}
