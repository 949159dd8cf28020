//! Adds a chat message to an incident's timeline as a note, from where it reaches the postmortem.

use pd_api::Error;
use pd_base::text::truncate;
use pd_channels::chat::{ChatMessage, Text};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{LogEntry, LogEntryKind};

use crate::caller::Caller;
use crate::commands::notes::add_note;

/// This leaves room for the attribution within the limit on a note.
const BODY_CHARS_MAX: usize = 20_000;
/// Maximum number of mentions that are replaced with names.
const MENTIONS_MAX: usize = 5;

pub(crate) async fn save(caller: &Caller<'_>, message: &ChatMessage) -> Result<Text, Error> {
    caller.user()?;
    if message.body.text.trim().is_empty() {
        return Err(Error::invalid("this message has no text, and files cannot be added to a timeline"));
    }
    let number = incident_of(caller, message)?;
    let number = caller.merged_into(number).unwrap_or(number);
    let state = caller.state();
    let timeline = state.incidents.get(&number).map_or(&[][..], |incident| &incident.timeline);
    let has_link = |entry: &LogEntry, url: &str| matches!(&entry.what, LogEntryKind::Annotated { content, .. } if content.ends_with(url));
    let outcome =
        if message.url.as_deref().is_some_and(|url| timeline.iter().any(|entry| has_link(entry, url))) {
            "This message is already on the timeline."
        } else {
            add_note(caller, number, note_text(caller, message).await).await?;
            "Added the message to the timeline."
        };
    let mut reply = Text::plain(outcome);
    reply.add_line(caller.status_line(number));
    Ok(reply)
}

/// Returns the incident whose post starts the message's thread, or else the one whose channel the message is in.
fn incident_of(caller: &Caller<'_>, message: &ChatMessage) -> Result<IncidentNumber, Error> {
    let state = caller.state();
    let incidents = state.incidents.values();
    let mut posted =
        incidents.filter(|incident| incident.post_receipts().any(|receipt| receipt == message.thread));
    let by_thread = posted.next().filter(|_| posted.next().is_none()).map(|incident| incident.number);
    by_thread.or_else(|| caller.channel_incident()).ok_or_else(|| {
        Error::invalid(format!(
            "this message is neither in an incident's channel nor in one incident's thread; use `{} note 12 TEXT`",
            caller.slash()
        ))
    })
}

async fn note_text(caller: &Caller<'_>, message: &ChatMessage) -> String {
    let mut body = message.body.text.clone();
    for (mention, id) in message.body.mentions.iter().take(MENTIONS_MAX) {
        body = body.replace(mention, &format!("@{}", name_of(caller, id).await));
    }
    let author = match &message.author {
        Some(id) => name_of(caller, id).await,
        None => "A bot".to_owned(),
    };
    let time = message.written_at.map(|at| format!(" on {}", caller.zone().format_with_zone(at)));
    let link = message.url.as_ref().map(|url| format!("\n{url}"));
    format!(
        "{author} wrote in {}{}: {}{}",
        caller.service.app.label,
        time.unwrap_or_default(),
        truncate(&body, BODY_CHARS_MAX, "…"),
        link.unwrap_or_default()
    )
}

/// Prefers the name in `pd`, which the rest of the timeline uses.
async fn name_of(caller: &Caller<'_>, member_id: &str) -> String {
    let Ok(member) = caller.service.app.platform.member(member_id).await else { return member_id.to_owned() };
    let user = member.email.as_deref().and_then(|email| caller.service.user_with_email(email));
    user.map_or(member.name, |user| user.name.to_string())
}
