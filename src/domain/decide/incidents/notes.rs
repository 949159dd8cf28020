//! Commands for notes and links.

use std::sync::Arc;

use crate::access::Access;
use crate::access::actor::{Actor, Agent};
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors, LABEL_MAX};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::{Incident, LogEntry, LogEntryKind};
use crate::user::Role;

pub(super) const NOTE_MAX: usize = 25_000;
/// Maximum number of notes per incident. Like links and status updates, notes are never trimmed from the timeline.
pub(super) const NOTES_MAX: usize = 200;
const LINKS_MAX: usize = 50;
const HREF_MAX: usize = 2_048;

impl Incident {
    /// Whether the incident has room for another note.
    pub(crate) fn accepts_notes(&self) -> bool {
        count_entries(self, |what| matches!(what, LogEntryKind::Annotated { .. })) < NOTES_MAX
    }
}

/// Adds a note. Resolved incidents accept notes until they are archived, since the cause is often written down
/// afterward.
pub(crate) fn add_note(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    content: &Arc<str>,
) -> Result<CommandOutput, Rejection> {
    let incident = check::incident(draft, number)?;
    let mut errors = Errors::default();
    errors.required_text("content", content, NOTE_MAX);
    let notes = count_entries(&incident, |what| matches!(what, LogEntryKind::Annotated { .. }));
    errors.unless(notes < NOTES_MAX, || {
        format!("incident #{number} already has {notes} notes (maximum {NOTES_MAX})")
    });
    errors.into_invalid()?;
    let index = incident.log_entries_total();
    draft.emit(Fact::NoteAdded { number, by, content: content.clone(), at: draft.written_at });
    Ok(CommandOutput::Note(number, index))
}

pub(super) fn count_entries(incident: &Incident, predicate: impl Fn(&LogEntryKind) -> bool) -> usize {
    incident.timeline.iter().filter(|entry| predicate(&entry.what)).count()
}

pub(crate) fn edit_note(
    draft: &mut Draft,
    actor: Actor,
    number: IncidentNumber,
    entry: u32,
    content: &Arc<str>,
) -> Result<CommandOutput, Rejection> {
    let incident = check::incident(draft, number)?;
    let old = editable_note(draft, actor, &incident, entry)?;
    let mut errors = Errors::default();
    errors.required_text("content", content, NOTE_MAX);
    errors.into_invalid()?;
    if !matches!(&old.what, LogEntryKind::Annotated { content: old, .. } if old == content) {
        draft.emit(Fact::NoteEdited {
            number,
            entry,
            by: actor.agent(),
            content: content.clone(),
            at: draft.now,
        });
    }
    Ok(CommandOutput::Changed)
}

pub(crate) fn delete_note(
    draft: &mut Draft,
    actor: Actor,
    number: IncidentNumber,
    entry: u32,
) -> Result<CommandOutput, Rejection> {
    let incident = check::incident(draft, number)?;
    editable_note(draft, actor, &incident, entry)?;
    draft.emit(Fact::NoteDeleted { number, entry, by: actor.agent(), at: draft.now });
    Ok(CommandOutput::Changed)
}

/// Returns the note if `actor` may change it. The actor must be the note's author, or an owner or admin with an
/// unrestricted token.
fn editable_note(
    draft: &Draft,
    actor: Actor,
    incident: &Incident,
    entry: u32,
) -> Result<LogEntry, Rejection> {
    let found =
        incident.log_entry(entry).filter(|found| matches!(found.what, LogEntryKind::Annotated { .. }));
    let found = found.ok_or_else(|| check::not_found("note", entry_name(entry, incident.number)))?;
    let token = actor.token.map(|id| draft.state.tokens.get(&id));
    let token_administers = token.is_none_or(|stored| {
        stored.is_some_and(|actor_token| actor_token.access(&draft.state) == Access::Administer)
    });
    let role = actor.user.map(|id| draft.state.users.get(&id).map(|user| user.role));
    let is_admin = token_administers && matches!(role, None | Some(Some(Role::Owner | Role::Admin)));
    // Any account token can claim to act for any user, so that claim does not prove authorship.
    let is_proven =
        token_administers || token.flatten().is_some_and(|actor_token| actor_token.user == actor.user);
    if is_admin || (is_proven && found.agent == actor.agent()) {
        Ok(found.clone())
    } else {
        Err(check::invalid("only the author or an admin can change this note"))
    }
}

fn entry_name(entry: u32, number: IncidentNumber) -> String {
    format!("{entry} of incident #{number}")
}

pub(crate) fn add_link(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    href: &Arc<str>,
    text: &Arc<str>,
) -> Result<CommandOutput, Rejection> {
    let incident = check::incident(draft, number)?;
    let mut errors = Errors::default();
    errors.required_text("href", href, HREF_MAX);
    let host = href.strip_prefix("https://").or_else(|| href.strip_prefix("http://"));
    let plain = !href.contains(|c: char| c.is_whitespace() || c.is_control());
    errors.unless(plain && host.is_some_and(|host| !host.is_empty()), || {
        "href must be an http:// or https:// URL without spaces".to_owned()
    });
    errors.text("text", text, LABEL_MAX);
    let links = count_entries(&incident, |what| matches!(what, LogEntryKind::Linked { .. }));
    errors.unless(links < LINKS_MAX, || {
        format!("incident #{number} already has {links} links (maximum {LINKS_MAX})")
    });
    errors.into_invalid()?;
    let is_same_link = |entry: &LogEntry| matches!(&entry.what, LogEntryKind::Linked { href: h, text: t } if h == href && t == text);
    if let Some((index, _)) = incident.log_entries().find(|(_, entry)| is_same_link(entry)) {
        return Ok(CommandOutput::Entry(number, index));
    }
    let index = incident.log_entries_total();
    let href = href.clone();
    let text = text.clone();
    draft.emit(Fact::LinkAdded { number, by, href, text, at: draft.written_at });
    Ok(CommandOutput::Entry(number, index))
}

pub(crate) fn remove_link(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    entry: u32,
) -> Result<CommandOutput, Rejection> {
    let incident = check::incident(draft, number)?;
    let found = incident.log_entry(entry).filter(|found| matches!(found.what, LogEntryKind::Linked { .. }));
    found.ok_or_else(|| check::not_found("link", entry_name(entry, number)))?;
    draft.emit(Fact::LinkRemoved { number, entry, by, at: draft.now });
    Ok(CommandOutput::Changed)
}
