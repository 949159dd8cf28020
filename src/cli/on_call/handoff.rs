//! `pd handoff`: what the next user is told, and the note for them.

use http::Method;
use pd_client::Request;
use pd_wire::rest::shifts::Handoff;
use serde_json::json;

use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::lookup;
use crate::output::{TimeFormat, escape, escape_lines};
use crate::session::{Session, read_stdin};

const EXAMPLES: &str = "\
Examples:
  $ pd handoff
  $ pd handoff primary --note 'db-2 is rebuilding; ignore its lag until noon'";

/// Show what the next shift is told, or leave it a note
///
/// At a handoff, the next user gets the incidents that are open, snoozed or held, and the note.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Schedule, by name or id [default: yours]
    #[arg(value_name = "SCHEDULE")]
    schedule: Option<String>,
    /// Replace the note; `-` reads standard input, and an empty text removes it
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let schedule = lookup::schedule_or_own(&client, args.schedule.as_deref(), "me").await?;
    let path = format!("/handoffs/{}", schedule.head.id);
    let handoff = match args.note {
        None => client.one::<Handoff>(&Request::get(path)).await?,
        Some(text) => {
            let note = json!({"text": if text == "-" { read_stdin()? } else { text }.trim()});
            let what = format!("replace the note of {}", escape(&schedule.name));
            if let Some(exit) = args.dry.report(session, "note", &note, &what)? {
                return Ok(exit);
            }
            client.submit(Method::PUT, &path, json!({ "note": note })).await?
        }
    };
    session.out.object("handoff", &handoff, |time| describe(&handoff, time), session.now())?;
    Ok(Exit::Ok)
}

fn describe(handoff: &Handoff, time: &TimeFormat) -> String {
    let mut lines = Vec::new();
    if let Some(note) = &handoff.note {
        let fate = note
            .passed_on_at
            .as_ref()
            .map_or("for the next shift".to_owned(), |at| format!("passed on {}", time.phrase(at)));
        lines.push(format!("note of {}, {fate}:\n{}\n", escape(note.by.name()), escape_lines(&note.text)));
    }
    lines.extend(
        handoff.incidents.iter().map(|it| escape(&format!("{}: {}", it.standing, it.incident.name()))),
    );
    lines.extend((handoff.more > 0).then(|| format!("and {} more", handoff.more)));
    lines.extend(
        handoff
            .incidents
            .is_empty()
            .then(|| format!("nothing is open for {}", escape(handoff.schedule.name()))),
    );
    lines.join("\n")
}
