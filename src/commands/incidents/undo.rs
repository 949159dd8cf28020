//! `pd undo`: undoes the user's last action.

use pd_wire::endpoints;
use pd_wire::rest::dry_run::DryRunOutcome;
use pd_wire::rest::undo::{LastAction, ScheduleOverride, Undo, action_noun};

use super::notified;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::output::{TimeFormat, escape};
use crate::session::Session;
use crate::time_args;

const EXAMPLES: &str = "\
Examples:
  $ pd undo

  Show what would be undone:
  $ pd undo --show";

/// Undo your last action
///
/// Reverts an acknowledgment, assignment, escalation, snooze, merge, override or swap made in the last 10 minutes,
/// unless another user has since acted on the incident. Escalation resumes where it left off. An override you created
/// is deleted, and one you deleted is restored, effective now. Notifications already sent cannot be recalled. Only
/// users whose shifts change are notified.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Show your last action and how much time is left to undo it
    #[arg(long)]
    show: bool,
    #[command(flatten)]
    dry: DryRun,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    if args.show || args.dry.is_set() {
        let outcome = if args.dry.is_set() {
            client.dry_run(&endpoints::UNDO.call()).await?
        } else {
            DryRunOutcome::default()
        };
        let last = client.one(&endpoints::GET_LAST_ACTION.call()).await?;
        let pages = notified::planned_pages(session, &outcome.paged);
        let text = |time_format: &TimeFormat| format!("{}\n{pages}", describe_last(&last, time_format));
        session.out.object("last_action", &last, text, now)?;
        for error in &outcome.errors {
            session.out.warn(&escape(error));
        }
        return Ok(if outcome.errors.is_empty() { Exit::Ok } else { Exit::PartlyDone });
    }
    let undone = client.submit(endpoints::UNDO.call()).await?;
    session.out.object("undo", &undone, |_| describe(&undone), now)?;
    Ok(if undone.left.is_empty() { Exit::Ok } else { Exit::PartlyDone })
}

fn describe_last(last: &LastAction, time_format: &TimeFormat) -> String {
    let until = match &last.undoable_until {
        Some(until) => format!("can be undone {}", time_format.until(until)),
        None => "cannot be undone".to_owned(),
    };
    let verb = match last.action.as_str() {
        "acknowledge" => "acknowledged",
        "assign" => "assigned",
        "escalate" => "escalated",
        "snooze" => "snoozed",
        "merge" => "merged",
        "open" => "opened",
        "unacknowledge" => "unacknowledged",
        "resolve" => "resolved",
        "create_override" => "created an override for",
        "delete_override" => "deleted the override for",
        "swap" => "swapped shifts, putting",
        "change_shifts" => "changed shifts",
        _ => "made a change",
    };
    let mut objects: Vec<_> = last.incidents.iter().map(|incident| headline(incident.name())).collect();
    objects.extend(last.cover.as_ref().map(describe_override));
    let action = format!("{verb} {}", objects.join(", "));
    format!("you {} ({}); this {until}", action.trim_end(), time_format.phrase(&last.at))
}

/// Converts the API's summary of an incident, `[#3] disk full`, to `#3 disk full` as in other commands.
fn headline(summary: &str) -> String {
    match summary.strip_prefix("[#").and_then(|rest| rest.split_once(']')) {
        Some((number, title)) => escape(&format!("#{number}{title}")),
        None => escape(summary),
    }
}

/// Formats an override as `Ann in primary from … to …`.
fn describe_override(ScheduleOverride { entry, schedule }: &ScheduleOverride) -> String {
    let start = time_args::zoned_time(&entry.start);
    let end = time_args::zoned_time(&entry.end);
    format!("{} in {} from {start} to {end}", escape(entry.user.name()), escape(schedule.name()))
}

fn describe(undone: &Undo) -> String {
    let mut text = String::new();
    if let Some(cover) = undone.cover.as_ref().filter(|_| undone.action == "swap") {
        text += &format!("undid the swap in {}\n", escape(cover.schedule.name()));
    } else if let Some(cover) = &undone.cover {
        let verb = if undone.action == "create_override" { "deleted" } else { "restored" };
        text += &format!("{verb} the override: {}\n", describe_override(cover));
    }
    for incident in &undone.incidents {
        text +=
            &format!("undid the {} of {}\n", escape(&action_noun(&undone.action)), headline(incident.name()));
    }
    for skipped in &undone.left {
        text +=
            &format!("left {} unchanged: {}\n", headline(skipped.incident.name()), escape(&skipped.reason));
    }
    text
}
