//! `/incidents/{id}/notes`

use axum::extract::Path;
use pd_domain::command::{CommandOutput, Operation};
use pd_wire::rest::envelope::One;
use pd_wire::rest::note::NoteCreate;

use super::entry_of;
use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::reply;

/// Newest first.
pub(super) async fn list(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let found = cx.find(&id).await?;
    let view = cx.view_of(found.closed())?;
    let entries = found.incident().log_entries().rev();
    reply::many(entries.filter_map(|(index, entry)| view.note(found.incident(), index, entry)).collect())
}

/// Answers 200, as PagerDuty does.
pub(super) async fn create(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(One(note)): Body<One<NoteCreate>>,
) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    let subject = incident.to_string();
    let ask = Operation::AddNote { incident, content: note.content.into() };
    let CommandOutput::Note(number, index) = cx.submit(ask, Some(&subject)).await? else {
        return Err(Error::internal("writing a note returned an unexpected result"));
    };
    let found = cx.find_number(number).await?.ok_or_else(|| Error::unknown_id("incident", &id))?;
    let view = cx.view_of(found.closed())?;
    let entry = found.incident().log_entries().find(|(i, _)| *i == index);
    let note = entry.and_then(|(index, entry)| view.note(found.incident(), index, entry));
    reply::one(note.ok_or_else(|| Error::internal("the note that was written is not there"))?)
}

pub(super) async fn update(
    mut cx: RequestContext,
    Path((id, note_id)): Path<(String, String)>,
    Body(One(note)): Body<One<NoteCreate>>,
) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    let entry = entry_of(&cx, "note", incident, &note_id)?;
    let subject = format!("{entry} of incident #{incident}");
    cx.submit(Operation::EditNote { incident, entry, content: note.content.into() }, Some(&subject)).await?;
    let found = cx.find(&id).await?;
    let view = cx.view_of(found.closed())?;
    let note = found.incident().log_entry(entry).and_then(|it| view.note(found.incident(), entry, it));
    reply::one(note.ok_or_else(|| Error::unknown_id("note", &note_id))?)
}

pub(super) async fn delete(mut cx: RequestContext, Path((id, note_id)): Path<(String, String)>) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    let entry = entry_of(&cx, "note", incident, &note_id)?;
    let subject = format!("{entry} of incident #{incident}");
    cx.submit(Operation::DeleteNote { incident, entry }, Some(&subject)).await?;
    reply::no_content()
}
