//! `pd check`: checks that escalation policies always reach someone.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::tz::TimeZone;
use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_wire::rest::analysis::{Check, Finding, Period};
use pd_wire::rest::reference::Reference;
use pd_wire::{endpoints, param};

use super::email_relays::EmailRelays;
use crate::error::Exit;
use crate::output::{Tone, escape};
use crate::session::Session;
use crate::team_scope::{TeamArgs, TeamScope};
use crate::time_args;

const EXAMPLES: &str = "\
Examples:
  $ pd check

  In CI, check six months ahead and fail on warnings:
  $ pd check --weeks 26 --strict

  Only what one team's pages depend on:
  $ pd check --team payments

  As JSON:
  $ pd check -o json

Exits with code 0 if the check passes, or 9 if it finds problems (or warnings, with --strict).";

/// Maximum number of time spans shown per finding.
const SPANS_SHOWN: usize = 10;

/// Check that escalation policies always reach someone
///
/// Checks every escalation policy over the coming weeks, for both urgencies: at all times, at least one level must
/// reach a user through a contact method that the server can deliver to. Reports schedule gaps, levels and policies
/// that page no one, and unreachable users. It checks every interval between schedule changes, so no gap is missed. For
/// admins, the server also tests its SMTP relays without sending any email.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Number of weeks to check
    #[arg(long, value_name = "WEEKS", default_value_t = 4, value_parser = clap::value_parser!(u8).range(1..=26))]
    weeks: u8,
    /// Treat warnings as failures
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    teams: TeamArgs,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let request = endpoints::CHECK_COVERAGE.call().with(param::WEEKS, args.weeks);
    let teams = args.teams.resolve(session, &client).await?;
    let request = teams.add_to(&client, request).await?;
    let mut check = client.one::<Check>(&request).await?.into_inner();
    // If the relays cannot be tested, the rest of the check is still valid.
    if let Ok(relays) = EmailRelays::test(&client).await {
        relays.add_to(&mut check);
    }
    let now = session.now();
    session.out.object("check", &check, |_| describe(&check, &args, &teams), now)?;
    let failed = check.problems > 0 || args.strict && check.warnings > 0;
    Ok(if failed { Exit::ProblemsFound } else { Exit::Ok })
}

fn describe(check: &Check, args: &Args, teams: &TeamScope) -> String {
    let mut lines = Vec::new();
    let mut problems = check.problems;
    let mut warnings = check.warnings;
    for row in rows(&check.findings) {
        // Problems are listed first, so a row's first finding is its most severe.
        let [first, merged @ ..] = &row[..] else { continue };
        let tone = if is_problem(first) { Tone::Bad } else { Tone::Warning };
        lines.push(format!("{}: {}", tone.paint(&escape(&first.severity)), escape(&summary(&row))));
        lines.extend(spans(first));
        // Subtract the merged findings, so that the totals match the number of printed rows.
        for finding in merged {
            let total = if is_problem(finding) { &mut problems } else { &mut warnings };
            *total = total.saturating_sub(1);
        }
    }
    if check.more > 0 {
        lines.push(format!("{} more not shown", check.more));
    }
    let weeks = if args.weeks == 1 { "week".to_owned() } else { count_of(args.weeks, "week") };
    let scope = format!(
        "checked {}, {}, {} and {} for the next {weeks}",
        count_of(check.policies, "policy"),
        count_of(check.services, "service"),
        count_of(check.schedules, "schedule"),
        count_of(check.users, "user")
    );
    let teams = teams.suffix();
    let warning_count = count_of(warnings, "warning");
    let verdict = if problems > 0 {
        format!("{}, {warning_count}", count_of(problems, "problem"))
    } else if args.strict && warnings > 0 {
        format!("{}: {warning_count} with --strict", Tone::Bad.paint("failed"))
    } else {
        format!("{}; {warning_count}", Tone::Good.paint("ok: escalation policies always reach someone"))
    };
    lines.push(format!("{verdict}{teams}; {scope}"));
    lines.join("\n")
}

fn is_problem(finding: &Finding) -> bool {
    finding.severity == "problem"
}

/// Returns the user if the finding is about a user's setup. Findings about the last resort return `None`, because
/// the last resort is an account setting and gets its own row.
fn user_of(finding: &Finding) -> Option<&Reference> {
    let user =
        finding.subject.as_ref().filter(|subject| subject.kind.trim_end_matches("_reference") == "user");
    user.filter(|_| finding.spans.is_empty() && !finding.kind.starts_with("last_resort"))
}

/// Groups findings into output rows. All findings about the same user share a row, and every other finding gets its
/// own row.
fn rows(findings: &[Finding]) -> Vec<Vec<&Finding>> {
    let mut rows: Vec<Vec<&Finding>> = Vec::new();
    let mut row_of_user = BTreeMap::new();
    for finding in findings {
        let row =
            user_of(finding).map_or(rows.len(), |user| *row_of_user.entry(&user.id).or_insert(rows.len()));
        match rows.get_mut(row) {
            Some(row) => row.push(finding),
            None => rows.push(vec![finding]),
        }
    }
    rows
}

/// Joins a row's summaries, naming the user only once.
fn summary(row: &[&Finding]) -> String {
    let [first, others @ ..] = row else { return String::new() };
    let name = user_of(first).map_or("", |user| user.name());
    let mut text = first.summary.clone();
    for finding in others {
        let summary = finding.summary.strip_prefix("user ").unwrap_or(&finding.summary);
        let rest = summary.strip_prefix(name).unwrap_or(&finding.summary);
        text.push_str(". Also: ");
        text.push_str(rest.trim_start_matches([':', ' ']));
    }
    text
}

fn spans(finding: &Finding) -> Vec<String> {
    let zone_name = &finding.time_zone;
    let zone = TimeZone::get(zone_name).unwrap_or(TimeZone::UTC);
    let mut lines: Vec<String> =
        finding.spans.iter().map(|span| format!("  {}", format_span(span, &zone, zone_name))).collect();
    let more = lines.len().saturating_sub(SPANS_SHOWN) + finding.more_spans;
    lines.truncate(SPANS_SHOWN);
    if more > 0 {
        lines.push(format!("  and {more} more"));
    }
    lines
}

fn format_span(span: &Period, zone: &TimeZone, name: &str) -> String {
    let start = &span.start;
    let end = &span.end;
    let (Some(from), Some(until)) = (Timestamp::parse(start), Timestamp::parse(end)) else {
        return escape(&format!("{start} to {end}"));
    };
    let duration = format_duration(until.since(from));
    format!(
        "{} to {} {} ({duration})",
        time_args::short_time(from, zone),
        time_args::short_time(until, zone),
        escape(name)
    )
}

/// Formats a duration like `2d 3h` or `45m`.
fn format_duration(span: Duration) -> String {
    let minutes = span.as_secs() / 60;
    let parts = [(minutes / 1440, "d"), (minutes / 60 % 24, "h"), (minutes % 60, "m")];
    let formatted: Vec<String> =
        parts.iter().filter(|(n, _)| *n > 0).map(|(n, unit)| format!("{n}{unit}")).collect();
    if formatted.is_empty() { format!("{}s", span.as_secs()) } else { formatted.join(" ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_duration_in_days_hours_and_minutes() {
        for (seconds, expected) in
            [(30, "30s"), (60, "1m"), (5400, "1h 30m"), (86_400, "1d"), (8 * 86_400 + 3600, "8d 1h")]
        {
            assert_eq!(format_duration(Duration::from_secs(seconds)), expected);
        }
    }
}
