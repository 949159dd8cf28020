//! `pd undo`: undoes the user's last action.

use http::Method;
use pd_client::{Request, incidents};
use serde_json::{Value, json};

use super::view::{items, text};
use crate::error::Exit;
use crate::output::escape;
use crate::session::Session;
use crate::time_args;

const EXAMPLES: &str = "\
Examples:
  $ pd undo

  Show what would be undone:
  $ pd undo --show";

/// Undo your last action
///
/// Reverts an acknowledgement, assignment, escalation, snooze, merge or override of the last 10 minutes, unless another
/// user has acted on the incident since. Escalation continues where it was. A created override is deleted, and a
/// deleted one restored, from now on. Notifications that were sent stay sent, and nobody is notified of the undo.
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
        let last = client.fetch(&Request::get("/undo"), "last_action").await?;
        session.out.object(
            "last_action",
            &last,
            |moment| {
                let until = match last["undoable_until"].as_str() {
                    Some(until) if moment.relative => {
                        format!("can be undone for {}", moment.show(until).trim_start_matches("in "))
                    }
                    Some(until) => format!("can be undone until {}", moment.show(until)),
                    None => "cannot be undone".to_owned(),
                };
                let (action, at) =
                    (text(&last["action"]).replace('_', " "), moment.phrase(text(&last["at"])));
                let cover = describe_override(&last).map(|it| format!(", {it}")).unwrap_or_default();
                format!("{action} {at}{}{cover}: {until}", incident_names(&last))
            },
            now,
        )?;
        return Ok(Exit::Ok);
    }
    let undone = incidents::submit(&client, Method::POST, "/undo", json!({}), "undo").await?;
    session.out.object("undo", &undone, |_| describe(&undone), now)?;
    let left = items(&undone["left"]).count();
    Ok(if left > 0 { Exit::PartlyDone } else { Exit::Ok })
}

fn incident_names(action: &Value) -> String {
    let names: Vec<_> = items(&action["incidents"]).map(|it| escape(text(&it["summary"]))).collect();
    if names.is_empty() { String::new() } else { format!(", {}", names.join(", ")) }
}

/// `Ann in primary from … to …`
fn describe_override(action: &Value) -> Option<String> {
    let it = action.get("override").filter(|it| it.is_object())?;
    let name = |it: &Value| escape(text(&it["summary"]));
    let time = |it: &Value| time_args::zoned_time(text(it));
    let (who, schedule) = (name(&it["user"]), name(&it["schedule"]));
    Some(format!("{who} in {schedule} from {} to {}", time(&it["start"]), time(&it["end"])))
}

fn describe(undone: &Value) -> String {
    let mut told = String::new();
    if let Some(cover) = describe_override(undone) {
        let made = text(&undone["action"]) == "create_override";
        told +=
            &format!("{} {cover}\n", if made { "deleted the override:" } else { "restored the override:" });
    }
    for incident in items(&undone["incidents"]) {
        told += &format!("undid {} of {}\n", text(&undone["action"]), escape(text(&incident["summary"])));
    }
    for left in items(&undone["left"]) {
        let (incident, why) = (text(&left["incident"]["summary"]), text(&left["reason"]));
        told += &format!("left {} as it is: {}\n", escape(incident), escape(why));
    }
    told
}
