//! `pd note`: adds, edits or deletes a note.

use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::note::NoteCreate;
use serde_json::json;

use super::selection::follow_duplicates;
use super::{message_option, view};
use crate::confirmation::Confirmation;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::session::{Session, find_incident};

const EXAMPLES: &str = "\
Examples:
  $ pd note 12 'restarted the replica; watching it'
  $ ./diagnose.sh | pd note 12 -

  Edit or delete a note (`pd log 12 -o wide` shows note IDs):
  $ pd note 12 'restarted both replicas' --edit Q1A2B3C4D5E6F7
  $ pd note 12 --delete Q1A2B3C4D5E6F7";

/// Add, edit or delete a note
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// Note text; `-` reads standard input [default: prompt in a terminal]
    #[arg(value_name = "TEXT")]
    text: Vec<String>,
    /// Note text, as an option
    #[arg(short, long, value_name = "TEXT", conflicts_with = "delete")]
    message: Option<String>,
    /// ID of the note to edit
    #[arg(long, value_name = "NOTE", conflicts_with = "delete")]
    edit: Option<String>,
    /// ID of the note to delete
    #[arg(long, value_name = "NOTE", conflicts_with = "text")]
    delete: Option<String>,
    #[command(flatten)]
    confirmation: Confirmation,
    #[command(flatten)]
    dry: DryRun,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    if let Some(note) = &args.delete {
        return delete(session, args.incident, note, args.confirmation, args.dry).await;
    }
    let content = if args.message.is_none() && args.text.concat().is_empty() {
        session.out.prompt("Note:")?
    } else {
        message_option::text(args.message, &args.text)?
    };
    let content = content.trim();
    if content.is_empty() {
        anyhow::bail!(CliError::usage("the note is empty", "enter the text of the note"));
    }
    let client = session.client().await?;
    let mut incident = find_incident(&client, args.incident).await?;
    if args.edit.is_none() {
        incident = follow_duplicates(&client, incident).await?;
    }
    view::warn_if_merged(session, &incident);
    let id = &incident.head.id;
    let new = NoteCreate { content: content.to_owned() };
    let action = match &args.edit {
        None => format!("add a note to {}", view::headline(&incident)),
        Some(_) => format!("edit a note on {}", view::headline(&incident)),
    };
    let call = match &args.edit {
        None => endpoints::CREATE_NOTE.send_to(id, One(new.clone())),
        Some(note) => endpoints::UPDATE_NOTE.send_to((id, note), One(new.clone())),
    };
    let explain = |error| explain_not_found(error, &incident);
    if let Some(preview) = args.dry.check(&client, &call).await.map_err(explain)? {
        return preview.report(session, "note", &new, &action);
    }
    let note = client.submit(call).await.map_err(explain)?;
    let now = session.now();
    let verb = if args.edit.is_some() { "edited a note on" } else { "added a note to" };
    session.out.object("note", &note, |_| format!("{verb} {}", view::headline(&incident)), now)?;
    Ok(Exit::Ok)
}

async fn delete(
    session: &mut Session,
    incident: String,
    note: &str,
    confirmation: Confirmation,
    dry: DryRun,
) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let incident = crate::session::find_incident(&client, incident).await?;
    let deleted = json!({"id": note, "type": "note"});
    let action = format!("delete a note on {}", view::headline(&incident));
    let call = endpoints::DELETE_NOTE.call_at((&incident.head.id, &note));
    if let Some(preview) =
        dry.check(&client, &call).await.map_err(|error| explain_not_found(error, &incident))?
    {
        return preview.report(session, "note", &deleted, &action);
    }
    confirmation.ask(session, &action)?;
    client.execute(call).await.map_err(|error| explain_not_found(error, &incident))?;
    let now = session.now();
    session.out.object(
        "note",
        &deleted,
        |_| format!("deleted a note on {}", view::headline(&incident)),
        now,
    )?;
    Ok(Exit::Ok)
}

fn explain_not_found(error: pd_client::Error, incident: &Incident) -> anyhow::Error {
    if !matches!(error, pd_client::Error::NotFound { is_unknown_path: false, .. }) {
        return error.into();
    }
    let hint = format!("run `pd log {} -o wide` to see the note IDs", incident.incident_number);
    CliError::not_found(error.to_string(), hint).into()
}
