//! `pd explain`: explains why users were or were not paged.

use pd_client::{Request, times};
use serde_json::{Value, json};

use super::view::{items, text};
use crate::error::Exit;
use crate::output::{TimeFormat, Tone, escape};
use crate::session::{Session, find_incident};
use crate::time_args;

const EXAMPLES: &str = "\
Examples:
  $ pd explain 12
  $ pd explain disk-db-1 -o json";

/// Explain why users were or were not paged
///
/// For paged users: the level, schedule and layer, the notification rule, and the result of each message. For others:
/// that they were not on call, that it was not their turn, or what had stopped the escalation.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Number, id or dedup key of the incident
    #[arg(value_name = "INCIDENT")]
    incident: String,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let incident = find_incident(&client, args.incident).await?;
    let path = format!("/incidents/{}/explanation", text(&incident["id"]));
    let explanation = client.fetch(&Request::get(path), "explanation").await?;
    let now = session.now();
    session.out.object("explanation", &explanation, |moment| describe(&explanation, moment), now)?;
    Ok(Exit::Ok)
}

fn describe(explanation: &Value, moment: &TimeFormat) -> String {
    let mut lines =
        vec![escape(&times::format_times(text(&explanation["summary"]), time_args::sentence_time))];
    for person in items(&explanation["people"]) {
        let (word, tone) = match (person["paged"] == json!(true), person["told"] == json!(true)) {
            (_, true) => ("paged and notified", Tone::Good),
            (true, false) => ("paged, not notified", Tone::Bad),
            (false, false) => ("not paged", Tone::Faint),
        };
        lines.push(format!("\n{}: {}", escape(text(&person["user"]["summary"])), tone.paint(word)));
        for reason in items(&person["reasons"]) {
            let when = reason["at"].as_str().map_or_else(|| "now".to_owned(), |at| moment.show(at));
            lines.push(format!(
                "  {when}  {}",
                escape(&times::format_times(text(&reason["summary"]), time_args::sentence_time))
            ));
        }
    }
    if let Some(more) = explanation["more"].as_u64().filter(|more| *more > 0) {
        lines.push(format!("\nand {more} more people"));
    }
    lines.join("\n")
}
