//! `channel`, which the CLI has no counterpart for.

use std::sync::Arc;
use std::time::Duration;

use pd_api::Error;
use pd_base::clock::within;
use pd_channels::chat::{Span, Text};
use pd_domain::id::IncidentNumber;
use pd_domain::notification::incident_channel::IncidentChannel;
use pd_domain::state::State;
use pd_wire::endpoints;

use super::selection::implied;
use super::{Command, reject_extra_words};
use crate::arguments::Arguments;
use crate::caller::Caller;

/// How long the reply waits for the channel.
const CREATION_WAIT: Duration = Duration::from_secs(10);

pub(super) const COMMAND: Command = Command {
    names: &["channel"],
    summary: "Create an incident's channel, or join it",
    examples: &["12"],
    flags: &[],
    route: || endpoints::REQUEST_INCIDENT_CHANNEL.route,
    run: |caller, arguments| Box::pin(run(caller, arguments)),
};

async fn run(caller: &Caller<'_>, arguments: Arguments<'_>) -> Result<Text, Error> {
    caller.user()?;
    let number = match arguments.words.split_first() {
        Some((first, rest)) => {
            reject_extra_words(rest, "name one incident")?;
            caller.find_incident(first.value)?
        }
        None => implied(caller)?,
    };
    request(caller, number).await
}

pub(crate) async fn request(caller: &Caller<'_>, number: IncidentNumber) -> Result<Text, Error> {
    let app = &caller.service.app;
    if app.workspace.is_none() {
        return Err(Error::invalid(format!("pd cannot create channels in {}", app.label)));
    }
    let mut channel = join(caller, number, "first").await?;
    // The invitation reveals it if someone has archived the channel in the meantime.
    if channel.is_archived {
        channel = join(caller, number, "second").await?;
    }
    Ok(match (&channel.conversation, &channel.failure) {
        (Some(id), _) => {
            Text::plain(format!("The channel of #{number} is ")).then(Span::Conversation(id.to_string()))
        }
        (None, Some(failure)) => {
            Text::prose(&format!("The channel does not exist yet: {failure}. pd keeps trying."))
        }
        (None, None) => {
            Text::plain("The channel does not exist yet. You will be invited once pd has created it.")
        }
    })
}

/// Requests the channel, and waits until the caller is invited or something has failed.
async fn join(
    caller: &Caller<'_>,
    number: IncidentNumber,
    attempt: &str,
) -> Result<Arc<IncidentChannel>, Error> {
    let user = caller.user()?.id;
    let request = endpoints::REQUEST_INCIDENT_CHANNEL.call_at(&number.to_string());
    caller.call(request.with_key(attempt.to_owned())).await?;
    let deps = &caller.service.deps;
    let has_news = |state: &Arc<State>| {
        let channel = state.incident_channels.get(&number);
        channel.is_none_or(|channel| {
            channel.invited.contains(&user) || channel.is_archived || channel.failure.is_some()
        })
    };
    let mut states = deps.incidents.clone();
    within(&*deps.clock, CREATION_WAIT, async { states.wait_for(has_news).await.is_ok() }).await;
    Ok(caller.state().incident_channels.get(&number).cloned().unwrap_or_default())
}
