//! `pd undo`: undoes the user's last action.

use http::Method;
use pd_client::Request;
use pd_wire::rest::undo::{LastAction, ScheduleOverride, Undo};
use serde_json::json;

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
/// Reverts an acknowledgement, assignment, escalation, snooze, merge, override or swap of the last 10 minutes, unless
/// another user has acted on the incident since. Escalation continues where it was. A created override is deleted, and a
/// deleted one restored, from now on. Notifications that were sent stay sent; only those whose shifts change are told.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Show the last action, and until when it can be undone
    #[arg(long, visible_alias = "dry-run")]
    show: bool,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    if args.show {
        let last = client.one::<LastAction>(&Request::get("/undo")).await?;
        session.out.object("last_action", &last, |moment| describe_last(&last, moment), now)?;
        return Ok(Exit::Ok);
    }
    let undone = client.submit::<Undo>(Method::POST, "/undo", json!({})).await?;
    session.out.object("undo", &undone, |_| describe(&undone), now)?;
    Ok(if undone.left.is_empty() { Exit::Ok } else { Exit::PartlyDone })
}

fn describe_last(last: &LastAction, moment: &TimeFormat) -> String {
    let until = match &last.undoable_until {
        Some(until) if moment.relative => {
            format!("can be undone for {}", moment.show(until).trim_start_matches("in "))
        }
        Some(until) => format!("can be undone until {}", moment.show(until)),
        None => "cannot be undone".to_owned(),
    };
    let mut parts = vec![format!("{} {}", last.action.replace('_', " "), moment.phrase(&last.at))];
    parts.extend(last.incidents.iter().map(|incident| escape(incident.name())));
    parts.extend(last.cover.as_ref().map(describe_override));
    format!("{}: {until}", parts.join(", "))
}

/// `Ann in primary from … to …`
fn describe_override(ScheduleOverride { entry, schedule }: &ScheduleOverride) -> String {
    let (start, end) = (time_args::zoned_time(&entry.start), time_args::zoned_time(&entry.end));
    format!("{} in {} from {start} to {end}", escape(entry.user.name()), escape(schedule.name()))
}

fn describe(undone: &Undo) -> String {
    let mut told = String::new();
    if let Some(cover) = undone.cover.as_ref().filter(|_| undone.action == "swap") {
        told += &format!("undid the swap in {}\n", escape(cover.schedule.name()));
    } else if let Some(cover) = &undone.cover {
        let did = if undone.action == "create_override" { "deleted" } else { "restored" };
        told += &format!("{did} the override: {}\n", describe_override(cover));
    }
    for incident in &undone.incidents {
        told += &format!("undid {} of {}\n", undone.action, escape(incident.name()));
    }
    for left in &undone.left {
        told += &format!("left {} as it is: {}\n", escape(left.incident.name()), escape(&left.reason));
    }
    told
}
