//! `note` and `update`.

use pd_api::Error;
use pd_base::error_text::excerpt;
use pd_channels::chat::Text;
use pd_domain::id::IncidentNumber;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::note::NoteCreate;
use pd_wire::rest::status_update::StatusUpdateCreate;

use super::page::describe_recipients;
use super::selection::{check_not_merged, leading_incident};
use super::{Command, MESSAGE, free_text};
use crate::arguments::{Arguments, Flag};
use crate::caller::Caller;

const SUBJECT: Flag = Flag::word("subject");

pub(super) const NOTE: Command = Command {
    names: &["note"],
    summary: "Add a note to the timeline",
    examples: &["12 restarted the replica"],
    flags: &[MESSAGE],
    route: || endpoints::CREATE_NOTE.route,
    run: |caller, arguments| Box::pin(note(caller, arguments)),
};

pub(super) const UPDATE: Command = Command {
    names: &["update"],
    summary: "Send a status update to subscribers and team channels",
    examples: &["12 orders are slow; we have found the cause", "12 --subject Shop orders work again"],
    flags: &[MESSAGE, SUBJECT],
    route: || endpoints::CREATE_STATUS_UPDATE.route,
    run: |caller, arguments| Box::pin(update(caller, arguments)),
};

async fn note(caller: &Caller<'_>, arguments: Arguments<'_>) -> Result<Text, Error> {
    caller.user()?;
    let (number, words) = leading_incident(caller, &arguments.words)?;
    check_not_merged(caller, number)?;
    let text = free_text(words, &arguments, &format!("note {number} restarted it"))?;
    let mut reply = Text::plain(format!("Note added: {}", excerpt(&text)));
    add_note(caller, number, text).await?;
    reply.add_line(caller.status_line(number));
    Ok(reply)
}

pub(crate) async fn add_note(
    caller: &Caller<'_>,
    number: IncidentNumber,
    content: String,
) -> Result<(), Error> {
    caller
        .call(endpoints::CREATE_NOTE.send_to(&number.to_string(), One(NoteCreate { content })))
        .await
        .map(drop)
}

async fn update(caller: &Caller<'_>, arguments: Arguments<'_>) -> Result<Text, Error> {
    caller.user()?;
    let (number, words) = leading_incident(caller, &arguments.words)?;
    check_not_merged(caller, number)?;
    let message = free_text(words, &arguments, &format!("update {number} we have found the cause"))?;
    // The reply repeats the text, because a leading number may have been taken for the incident.
    let mut reply = Text::plain(format!("Status update added: {}", excerpt(&message)));
    let new = StatusUpdateCreate { message, subject: arguments.one(SUBJECT)? };
    let One(sent) = caller.call(endpoints::CREATE_STATUS_UPDATE.send_to(&number.to_string(), new)).await?;
    let recipients = sent.recipients.unwrap_or_default();
    let delivery =
        describe_recipients(&recipients, "Sending it to", "It has no subscribers or team channels to go to.");
    reply.add_line(Text::plain(delivery));
    reply.add_line(caller.status_line(number));
    Ok(reply)
}
