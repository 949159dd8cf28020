//! Finds an incident's post in a team channel, in order to edit it or to reply in its thread.
//!
//! The timeline normally has the post's receipt. It has none if Slack's response was lost or the server was killed, so
//! each post also carries a marker by which it can be found among the channel's latest messages.

use std::time::Duration;

use pd_domain::incident::{Incident, LogEntry, LogEntryKind, NotifyOutcome};
use pd_domain::notification::purpose::{Audience, Purpose};
use pd_domain::notification::recipient::Recipient;
use pd_pipeline::notify::transport::{AboutIncident, Message, Outcome};

use super::messenger::{SEPARATOR, before_sending};
use super::web_api::{CallError, WebApi};

/// How long after an incident opens a status update waits for the post that starts its thread.
const FIRST_POST_WAIT: Duration = Duration::from_secs(20);
/// How many of a channel's latest messages are searched.
const SEARCHED_MAX: &str = "200";

/// Returns the ID for the first block of a post about these incidents.
pub(super) fn marker(about: &[AboutIncident]) -> Option<String> {
    let oldest = about.iter().min_by_key(|about| about.incident.number)?;
    let is_digest = about.iter().any(|other| other.id != oldest.id);
    Some(format!("pd_{}_{}", if is_digest { "digest" } else { "post" }, oldest.id))
}

pub(super) fn is_status_update(about: &AboutIncident) -> bool {
    matches!(about.purpose, Purpose::StatusUpdate { .. })
}

/// Returns the ID of the post about the same incidents as `message`, if there is one that the app may read.
pub(super) async fn find_post(api: &WebApi, message: &Message) -> Result<Option<String>, CallError> {
    let Some(marker) = marker(message.about()) else { return Ok(None) };
    let fields = [("channel", &*message.to.address), ("limit", SEARCHED_MAX)];
    let history = match api.call_form("conversations.history", &fields).await {
        Err(error) if !error.is_transient() => return Ok(None),
        result => result?,
    };
    let mut latest = history["messages"].as_array().into_iter().flatten();
    let post = latest.find(|post| post["blocks"][0]["block_id"] == marker.as_str());
    Ok(post.and_then(|post| post["ts"].as_str()).map(str::to_owned))
}

/// Returns the ID of the post that starts the thread for this message, if the message is about one incident that
/// already has a post in this channel.
pub(super) async fn thread_of(api: &WebApi, message: &Message) -> Result<Option<String>, Outcome> {
    let (Recipient::TeamChannel(_), [first, rest @ ..]) = (message.to.recipient, message.about()) else {
        return Ok(None);
    };
    if rest.iter().any(|about| about.incident.number != first.incident.number) {
        return Ok(None);
    }
    let recorded = first.incident.post_receipts().find_map(|receipt| {
        let (conversation, message_id) = receipt.split_once(SEPARATOR)?;
        (conversation == message.to.address).then(|| message_id.to_owned())
    });
    if recorded.is_some() {
        return Ok(recorded);
    }
    // If a server was killed, some time passes before the timeline calls its post unconfirmed.
    let is_update = message.about().iter().all(is_status_update);
    if (is_update || has_unconfirmed_post(&first.incident, message.to.recipient))
        && let Some(post) = find_post(api, message).await.map_err(before_sending)?
    {
        return Ok(Some(post));
    }
    if is_update && message.at.since(first.incident.created_at) < FIRST_POST_WAIT {
        let reason = "waiting for the incident's first post".to_owned();
        return Err(Outcome::Deferred { reason, after: FIRST_POST_WAIT / 10 });
    }
    Ok(None)
}

fn has_unconfirmed_post(incident: &Incident, recipient: Recipient) -> bool {
    let is_unconfirmed = |entry: &LogEntry| match &entry.what {
        LogEntryKind::Informed { to: Audience::TeamChannel { id, .. }, outcome, .. } => {
            Recipient::TeamChannel(*id) == recipient && matches!(**outcome, NotifyOutcome::Unknown { .. })
        }
        _ => false,
    };
    incident.timeline.iter().any(is_unconfirmed)
}
