//! `pd note`: adds, edits or deletes a note.

use http::Method;
use pd_client::Request;
use pd_wire::rest::envelope::One;
use pd_wire::rest::note::NoteCreate;
use serde_json::json;

use super::view;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::session::{Session, find_incident, read_stdin};

const EXAMPLES: &str = "\
Examples:
  $ pd note 12 'restarted the replica; watching it'
  $ ./diagnose.sh | pd note 12 -

  Edit or delete one; `pd api GET /incidents/12/notes` shows the ids:
  $ pd note 12 'restarted both replicas' --edit Q1A2B3C4D5E6F7
  $ pd note 12 --delete Q1A2B3C4D5E6F7";

/// Add, edit or delete a note
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Its number, id or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// Text; `-` reads it from standard input [default: prompt for it on a terminal]
    #[arg(value_name = "TEXT", default_value = "")]
    text: String,
    /// Replace the text of this note
    #[arg(long, value_name = "NOTE", conflicts_with = "delete")]
    edit: Option<String>,
    /// Delete this note
    #[arg(long, value_name = "NOTE", conflicts_with = "text")]
    delete: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    if let Some(note) = &args.delete {
        return delete(session, args.incident, note, args.dry).await;
    }
    let content = match args.text.as_str() {
        "-" => read_stdin()?,
        "" => session.out.prompt("Note:")?,
        _ => args.text,
    };
    let content = content.trim();
    if content.is_empty() {
        anyhow::bail!(CliError::usage("the note is empty", "write something"));
    }
    let client = session.client().await?;
    let incident = find_incident(&client, args.incident).await?;
    let (id, new) = (&incident.head.id, NoteCreate { content: content.to_owned() });
    let what = match &args.edit {
        None => format!("add a note to {}", view::headline(&incident)),
        Some(_) => format!("edit a note on {}", view::headline(&incident)),
    };
    if let Some(exit) = args.dry.report(session, "note", &new, &what)? {
        return Ok(exit);
    }
    let note = match &args.edit {
        None => client.add_note(id, content).await?,
        Some(note) => {
            let path = format!("/incidents/{id}/notes/{note}");
            client.submit(Method::PUT, &path, json!(One(new))).await?
        }
    };
    let now = session.now();
    session.out.object("note", &note, |_| format!("noted on {}", view::headline(&incident)), now)?;
    Ok(Exit::Ok)
}

async fn delete(session: &mut Session, incident: String, note: &str, dry: DryRun) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let incident = crate::session::find_incident(&client, incident).await?;
    let gone = json!({"id": note, "type": "note"});
    let what = format!("delete a note on {}", view::headline(&incident));
    if let Some(exit) = dry.report(session, "note", &gone, &what)? {
        return Ok(exit);
    }
    let path = format!("/incidents/{}/notes/{note}", incident.head.id);
    client.send(&Request::command(Method::DELETE, path, json!({})).with_key(client.fresh_key())).await?;
    let now = session.now();
    session.out.object("note", &gone, |_| format!("deleted a note on {}", view::headline(&incident)), now)?;
    Ok(Exit::Ok)
}
