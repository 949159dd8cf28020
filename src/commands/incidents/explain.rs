//! `pd explain`: explains why users were or were not paged.

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::{Typed, times};
use pd_wire::endpoints;
use pd_wire::rest::analysis::Explanation;

use super::selection::find_to_read;
use crate::error::Exit;
use crate::lookup;
use crate::output::{TimeFormat, Tone, escape};
use crate::session::Session;
use crate::time_args;

const EXAMPLES: &str = "\
Examples:
  $ pd explain 12
  $ pd explain 12 --user bob
  $ pd explain disk-db-1 -o json";

/// Explain why users were or were not paged
///
/// For each paged user, shows the level, schedule, layer and notification rule, and the result of each notification.
/// For other users, shows why they were not paged: they were not on call, they were not next in line, or escalation
/// stopped before it reached them.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// Show only this user: name, email, ID or `me`
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// Works like --user
    #[arg(value_name = "USER", conflicts_with = "user", hide = true)]
    user_argument: Option<String>,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let incident = find_to_read(session, &client, args.incident).await?;
    let mut explanation = client.one(&endpoints::EXPLAIN_INCIDENT.call_at(&incident.head.id)).await?;
    let mut unlisted_user = String::new();
    if let Some(user) = args.user.or(args.user_argument) {
        let user = lookup::find(&client, Kind::User, &user).await?;
        let is_complete = explanation.more == 0;
        explanation = only_user(explanation, &user.head.id)?;
        if explanation.people.is_empty() {
            unlisted_user = describe_unlisted(user.head.name(), is_complete);
        }
    }
    let now = session.now();
    session.out.object(
        "explanation",
        &explanation,
        |time_format| describe(&explanation, time_format) + &unlisted_user,
        now,
    )?;
    Ok(Exit::Ok)
}

/// Removes everyone else. This edits the JSON, so that machine-readable output keeps fields from newer servers.
fn only_user(explanation: Typed<Explanation>, user_id: &str) -> anyhow::Result<Typed<Explanation>> {
    let mut json = explanation.into_json();
    if let Some(people) = json["people"].as_array_mut() {
        people.retain(|person| person["user"]["id"] == user_id);
    }
    json["more"] = 0.into();
    Ok(Typed::read(json)?)
}

/// Describes a user who is missing from the explanation.
fn describe_unlisted(name: &str, is_complete: bool) -> String {
    let name = escape(name);
    if !is_complete {
        return format!("\n\n{name}: unknown, because the incident involves too many people to list");
    }
    format!(
        "\n\n{name}: {}\n  the incident's escalation policy did not include this user",
        Tone::Faint.paint("not paged")
    )
}

fn describe(explanation: &Explanation, time_format: &TimeFormat) -> String {
    let show_time = |at: Timestamp| {
        if time_format.relative { time_format.date(&at.to_iso()) } else { time_args::sentence_time(at) }
    };
    let sentence = |text: &str| escape(&times::format_times(text, show_time));
    let mut lines = vec![sentence(&explanation.summary)];
    for person in &explanation.people {
        let (word, tone) = match (person.paged, person.told) {
            (_, true) => ("paged and notified", Tone::Good),
            (true, false) => ("paged, no confirmed notification", Tone::Bad),
            (false, false) => ("not paged", Tone::Faint),
        };
        lines.push(format!("\n{}: {}", escape(person.user.name()), tone.paint(word)));
        for reason in &person.reasons {
            let when = reason.at.as_ref().map_or_else(|| "now".to_owned(), |at| time_format.show(at));
            lines.push(format!("  {when}  {}", sentence(&reason.summary)));
        }
    }
    if explanation.more > 0 {
        lines.push(format!("\nand {} more people", explanation.more));
    }
    lines.join("\n")
}
