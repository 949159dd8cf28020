//! `/incidents/{id}/notes`

use pd_domain::command::{CommandOutput, Operation};
use pd_wire::endpoint::Ids;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::envelope::One;
use pd_wire::rest::note::Note;
use pd_wire::rest::note::NoteCreate;

use super::entry_index;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};

/// Lists an incident's notes, newest first.
pub(super) async fn list(cx: RequestContext, id: String) -> ApiResult<Many<Note>> {
    let found = cx.find(&id).await?;
    let view = cx.view_of(found.closed())?;
    let entries = found.incident().log_entries().rev();
    Ok(Many(entries.filter_map(|(index, entry)| view.note(found.incident(), index, entry)).collect()))
}

/// Adds a note. Responds with 200, as PagerDuty does.
pub(super) async fn create(
    mut cx: RequestContext,
    id: String,
    One(note): One<NoteCreate>,
) -> ApiResult<One<Note>> {
    cx.require_involvement(&id).await?;
    let incident = cx.find(&id).await?.incident().number;
    let subject = incident.to_string();
    let operation = Operation::AddNote { incident, content: note.content.into() };
    let CommandOutput::Note(number, index) = cx.amend(incident, operation, &subject).await? else {
        return Err(Error::internal("adding a note returned an unexpected result"));
    };
    let found = cx.find_number(number).await?.ok_or_else(|| Error::unknown_id("incident", &id))?;
    let view = cx.view_of(found.closed())?;
    let entry = found.incident().log_entries().find(|(i, _)| *i == index);
    let note = entry.and_then(|(index, entry)| view.note(found.incident(), index, entry));
    Ok(One(note.ok_or_else(|| Error::internal("note not found after it was added"))?))
}

pub(super) async fn update(
    mut cx: RequestContext,
    (id, note_id): Ids,
    One(note): One<NoteCreate>,
) -> ApiResult<One<Note>> {
    let incident = cx.find(&id).await?.incident().number;
    let entry = entry_index(&cx, "note", incident, &note_id)?;
    let subject = format!("{entry} of incident #{incident}");
    cx.amend(incident, Operation::EditNote { incident, entry, content: note.content.into() }, &subject)
        .await?;
    let found = cx.find(&id).await?;
    let view = cx.view_of(found.closed())?;
    let note =
        found.incident().log_entry(entry).and_then(|log_entry| view.note(found.incident(), entry, log_entry));
    Ok(One(note.ok_or_else(|| Error::unknown_id("note", &note_id))?))
}

pub(super) async fn delete(mut cx: RequestContext, (id, note_id): Ids) -> ApiResult<()> {
    let incident = cx.find(&id).await?.incident().number;
    let entry = entry_index(&cx, "note", incident, &note_id)?;
    let subject = format!("{entry} of incident #{incident}");
    cx.amend(incident, Operation::DeleteNote { incident, entry }, &subject).await?;
    Ok(())
}
