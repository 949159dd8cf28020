//! `pd check`: checks that escalation policies always reach someone.

use std::time::Duration;

use jiff::tz::TimeZone;
use pd_base::time::Timestamp;
use pd_client::Request;
use pd_wire::rest::analysis::{Check, Finding, Period};

use super::mail_relays::MailRelays;
use crate::error::Exit;
use crate::incidents::view::count_of;
use crate::output::{Tone, escape};
use crate::session::Session;
use crate::time_args;

const EXAMPLES: &str = "\
Examples:
  $ pd check

  In a pipeline, half a year ahead, failing on warnings:
  $ pd check --weeks 26 --strict

  As JSON:
  $ pd check -o json

Exit code: 0 ok, 9 problems found (with --strict also warnings), others as usual.";

/// Maximum number of times shown per finding.
const SPANS_SHOWN: usize = 10;

/// Check that escalation policies always reach someone
///
/// Checks every escalation policy for each moment of the weeks ahead and for both urgencies: some level must reach a
/// user by a contact method that the server can send to. Finds gaps in schedules, levels and policies that lead to
/// nobody, and users who cannot be reached. It compares intervals between changes of the schedules, so no gap is
/// missed. For administrators, the server also tests its mail relays, without sending a mail.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Number of weeks to check
    #[arg(long, value_name = "WEEKS", default_value_t = 4, value_parser = clap::value_parser!(u8).range(1..=26))]
    weeks: u8,
    /// Fail on warnings, too
    #[arg(long)]
    strict: bool,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let request = Request::get("/check").with("weeks", args.weeks.to_string());
    let mut check = client.one::<Check>(&request).await?.into_inner();
    // Without the state of the relays, the rest of the check still holds.
    if let Ok(relays) = MailRelays::test(&client).await {
        relays.add_to(&mut check);
    }
    let now = session.now();
    session.out.object("check", &check, |_| describe(&check, args.weeks), now)?;
    let found = check.problems > 0 || args.strict && check.warnings > 0;
    Ok(if found { Exit::ProblemsFound } else { Exit::Ok })
}

fn describe(check: &Check, weeks: u8) -> String {
    let mut lines = Vec::new();
    for finding in &check.findings {
        let severity = &finding.severity;
        let tone = if severity == "problem" { Tone::Bad } else { Tone::Warning };
        lines.push(format!("{}: {}", tone.paint(&escape(severity)), escape(&finding.summary)));
        lines.extend(spans(finding));
    }
    if check.more > 0 {
        lines.push(format!("{} more are not shown", check.more));
    }
    let weeks = if weeks == 1 { "week".to_owned() } else { count_of(weeks, "week") };
    let looked_at = format!(
        "checked {}, {}, {} and {} for the next {weeks}",
        count_of(check.policies, "policy"),
        count_of(check.services, "service"),
        count_of(check.schedules, "schedule"),
        count_of(check.users, "user")
    );
    let (problems, warnings) = (check.problems, check.warnings);
    lines.push(if problems == 0 {
        let all = Tone::Good.paint("ok: escalation policies always reach someone");
        format!("{all}; {}; {looked_at}", count_of(warnings, "warning"))
    } else {
        let (problems, warnings) = (count_of(problems, "problem"), count_of(warnings, "warning"));
        format!("{problems}, {warnings}; {looked_at}")
    });
    lines.join("\n")
}

fn spans(finding: &Finding) -> Vec<String> {
    let zone_name = &finding.time_zone;
    let zone = TimeZone::get(zone_name).unwrap_or(TimeZone::UTC);
    let mut lines: Vec<String> =
        finding.spans.iter().map(|span| format!("  {}", line(span, &zone, zone_name))).collect();
    let more = lines.len().saturating_sub(SPANS_SHOWN) + finding.more_spans;
    lines.truncate(SPANS_SHOWN);
    if more > 0 {
        lines.push(format!("  and {more} more times"));
    }
    lines
}

fn line(span: &Period, zone: &TimeZone, name: &str) -> String {
    let (start, end) = (&span.start, &span.end);
    let (Some(from), Some(until)) = (Timestamp::parse(start), Timestamp::parse(end)) else {
        return escape(&format!("{start} to {end}"));
    };
    let long = format_duration(until.since(from));
    format!(
        "{} to {} {} ({long})",
        time_args::short_time(from, zone),
        time_args::short_time(until, zone),
        escape(name)
    )
}

/// `2d 3h`, `45m`
fn format_duration(span: Duration) -> String {
    let minutes = span.as_secs() / 60;
    let parts = [(minutes / 1440, "d"), (minutes / 60 % 24, "h"), (minutes % 60, "m")];
    let said: Vec<String> =
        parts.iter().filter(|(n, _)| *n > 0).map(|(n, unit)| format!("{n}{unit}")).collect();
    if said.is_empty() { format!("{}s", span.as_secs()) } else { said.join(" ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_are_said_in_units_that_people_use() {
        for (seconds, said) in
            [(30, "30s"), (60, "1m"), (5400, "1h 30m"), (86_400, "1d"), (8 * 86_400 + 3600, "8d 1h")]
        {
            assert_eq!(format_duration(Duration::from_secs(seconds)), said);
        }
    }
}
