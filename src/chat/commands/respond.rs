//! `ack` and `resolve`.

use pd_api::Error;
use pd_base::text::count_of;
use pd_channels::chat::Text;
use pd_domain::id::IncidentNumber;
use pd_domain::state::State;
use pd_wire::endpoints;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::incident::{IncidentStatus, IncidentUpdate};

use super::notes::add_note;
use super::selection::{ALL, YES, select};
use super::{Command, ME, MESSAGE, SERVICE, TEAM, URGENCY};
use crate::arguments::{Arguments, Flag};
use crate::caller::Caller;

pub(super) const OPEN: [&str; 2] = ["triggered", "acknowledged"];
const FLAGS: &[Flag] = &[MESSAGE, ME, ALL, SERVICE, TEAM, URGENCY, YES];
/// Maximum number of incidents whose status a reply shows.
const SHOWN_MAX: usize = 10;

pub(super) const ACK: Command = Command {
    names: &["ack", "acknowledge"],
    summary: "Acknowledge incidents",
    examples: &["12", "12 13 -m looking into it", "--me", "--all --service shop -y"],
    flags: FLAGS,
    route: || endpoints::UPDATE_INCIDENTS.route,
    run: |caller, arguments| Box::pin(acknowledge(caller, arguments)),
};

pub(super) const RESOLVE: Command = Command {
    names: &["resolve", "close"],
    summary: "Resolve incidents",
    examples: &["12 -m rolled back 2.4.1", "4-15 -y"],
    flags: FLAGS,
    route: || endpoints::UPDATE_INCIDENTS.route,
    run: |caller, arguments| Box::pin(resolve(caller, arguments)),
};

async fn acknowledge(caller: &Caller<'_>, arguments: Arguments<'_>) -> Result<Text, Error> {
    let numbers = select(caller, &arguments.words, &arguments, &["triggered"], arguments.has(ME)).await?;
    set_status(caller, &numbers, IncidentStatus::Acknowledged, arguments.one(MESSAGE)?).await
}

async fn resolve(caller: &Caller<'_>, arguments: Arguments<'_>) -> Result<Text, Error> {
    let numbers = select(caller, &arguments.words, &arguments, &OPEN, false).await?;
    set_status(caller, &numbers, IncidentStatus::Resolved, arguments.one(MESSAGE)?).await
}

pub(crate) async fn set_status(
    caller: &Caller<'_>,
    numbers: &[IncidentNumber],
    status: IncidentStatus,
    note: Option<String>,
) -> Result<Text, Error> {
    let before = caller.state();
    let (resolution, note) = if status == IncidentStatus::Resolved { (note, None) } else { (None, note) };
    let update = |number: &IncidentNumber| IncidentUpdate {
        id: Some(number.to_string()),
        status: Some(status),
        resolution: resolution.clone(),
        if_open: true,
        ..IncidentUpdate::default()
    };
    let updates = Many(numbers.iter().map(update).collect());
    caller.call(endpoints::UPDATE_INCIDENTS.send(updates).ignore_response()).await?;
    Ok(confirm(caller, &before, numbers, note).await)
}

/// Adds the note to the incidents that were open, and reports each incident's status. The main change has been made, so
/// a failure here is only part of the reply.
pub(super) async fn confirm(
    caller: &Caller<'_>,
    before: &State,
    numbers: &[IncidentNumber],
    note: Option<String>,
) -> Text {
    let was_open =
        |number: &IncidentNumber| before.incidents.get(number).is_none_or(|incident| incident.is_open());
    let mut reply = Text::default();
    for number in numbers.iter().take(SHOWN_MAX) {
        reply.add_line(caller.status_line(*number).and(if was_open(number) { "" } else { " (unchanged)" }));
    }
    if numbers.len() > SHOWN_MAX {
        reply.add_line(Text::plain(format!("and {}", count_of(numbers.len() - SHOWN_MAX, "more incident"))));
    }
    if let Some(note) = note {
        for number in numbers.iter().filter(|number| was_open(number)) {
            if let Err(error) = add_note(caller, *number, note.clone()).await {
                reply
                    .add_line(Text::prose(&format!("The note was not added to #{number}: {}", error.text())));
            }
        }
    }
    reply
}
