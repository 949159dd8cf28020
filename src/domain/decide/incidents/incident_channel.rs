//! Requests for incident channels, and the progress of the work on them.

use std::sync::Arc;

use pd_base::error_text::excerpt;
use pd_base::time::Timestamp;

use super::notes;
use crate::access::actor::{Actor, Agent};
use crate::command::{CommandOutput, Rejection};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{IncidentNumber, UserId};
use crate::notification::incident_channel::{
    INVITED_MAX, IncidentChannel, IncidentChannelChange, OPEN_MAX, SUMMARY_CLAIM, Summary, channel_name,
};
use crate::query::privacy::without_keys;

pub(crate) fn change(
    draft: &mut Draft,
    actor: Actor,
    number: IncidentNumber,
    change: &IncidentChannelChange,
) -> Result<CommandOutput, Rejection> {
    let old = draft.state.incident_channels.get(&number).map(|old| IncidentChannel::clone(old));
    let new = match (change, old.clone()) {
        (IncidentChannelChange::Request, existing) => Some(request(draft, actor.user, number, existing)?),
        _ if actor != Actor::SERVER => {
            return Err(check::invalid("only the server records a channel's progress"));
        }
        (_, Some(existing)) => advance(existing, change, draft.now),
        (_, None) => return Err(check::not_found("channel of incident", number)),
    };
    if new == old {
        return Ok(CommandOutput::Unchanged);
    }
    draft.emit(Fact::IncidentChannelSet { number, channel: new.map(Arc::new) });
    if let IncidentChannelChange::Created { name, url, .. } = change
        && let Some(service) = draft.incident(number).map(|incident| incident.service)
    {
        // The channel is worth having even if the incident has no room for another link.
        let _ = notes::add_link(draft, Agent::Service(service), number, url, &format!("#{name}").into());
    }
    Ok(CommandOutput::Changed)
}

fn request(
    draft: &Draft,
    user: Option<UserId>,
    number: IncidentNumber,
    existing: Option<IncidentChannel>,
) -> Result<IncidentChannel, Rejection> {
    let mut channel = match existing.filter(|channel| !channel.is_archived) {
        Some(channel) => channel,
        None => new_channel(draft, user, number)?,
    };
    if let Some(user) = user.filter(|_| channel.requesters.len() < INVITED_MAX) {
        channel.requesters.insert(user);
        // Someone who has left the channel and asks for it is invited again.
        channel.invited.remove(&user);
    }
    Ok(channel)
}

fn new_channel(
    draft: &Draft,
    user: Option<UserId>,
    number: IncidentNumber,
) -> Result<IncidentChannel, Rejection> {
    let incident = draft.open_incident(number).ok_or(Rejection::AlreadyResolved { number })?;
    if user.is_none() && draft.state.automatic_channels_left(draft.now) == 0 {
        return Err(check::invalid("too many incident channels were created automatically"));
    }
    if draft.state.open_incident_channels() >= OPEN_MAX {
        return Err(check::invalid(format!(
            "{OPEN_MAX} incident channels are open, which is the limit; resolve some of their incidents"
        )));
    }
    Ok(IncidentChannel {
        name: channel_name(number, &without_keys(&draft.state, &incident.title)).into(),
        requested_at: draft.now,
        is_automatic: user.is_none(),
        ..IncidentChannel::default()
    })
}

/// Applies a step that a server has completed. Returns `None` if the record is to be deleted.
fn advance(
    mut channel: IncidentChannel,
    change: &IncidentChannelChange,
    now: Timestamp,
) -> Option<IncidentChannel> {
    match change {
        IncidentChannelChange::Request => {}
        IncidentChannelChange::Created { conversation, .. } => {
            channel.conversation.get_or_insert_with(|| Arc::clone(conversation));
        }
        IncidentChannelChange::ClaimSummary => {
            let is_free = match channel.summary {
                Summary::Missing => true,
                Summary::Claimed(at) => now.since(at) >= SUMMARY_CLAIM,
                Summary::Posted(_) => false,
            };
            if is_free {
                channel.summary = Summary::Claimed(now);
            }
        }
        IncidentChannelChange::SummaryPosted(message) => {
            channel.summary = Summary::Posted(Arc::clone(message))
        }
        IncidentChannelChange::Shown(hash) => channel.shown = Some(Arc::clone(hash)),
        IncidentChannelChange::Invited(user) => _ = channel.invited.insert(*user),
        IncidentChannelChange::Closed => _ = channel.closed_at.get_or_insert(now),
        IncidentChannelChange::Archived => channel.is_archived = true,
        IncidentChannelChange::Reopened => channel.closed_at = None,
        IncidentChannelChange::Failed(reason) => {
            channel.failure = reason.as_deref().map(|reason| excerpt(reason).into());
        }
        IncidentChannelChange::Forget => return None,
    }
    Some(channel)
}
