//! Recognizes replies that may be about a page of which a database outage has left no record in this state.

use std::time::Duration;

use crate::id::{IncidentNumber, UserId};
use crate::incident::LogEntry;
use crate::notification::reply::Reply;
use crate::notification::reply::conversation::SentMessage;
use crate::state::State;
use crate::system::activity::{Disruption, DisruptionKind};

/// Nobody replies to a page sooner. A reply from the start of an outage must get its usual result, because the
/// database may have decided it too.
const REACTION_TIME_MIN: Duration = Duration::from_secs(2);

/// Whether such a page may have come between `message` and the reply. Before format 8, that is any page from an outage.
/// `counts_suspected` adds those that an unreachable server may have sent, and those from just before a local state.
pub(super) fn may_follow(
    state: &State,
    reply: &Reply,
    message: &SentMessage,
    counts_suspected: bool,
) -> bool {
    let has_paged_since = |disruption: &Disruption| {
        matches!(disruption.kind, DisruptionKind::Buffered { outage_pages: 1.., is_merged: false, .. })
            && disruption.span.start <= reply.written_at
            && disruption.span.end >= message.at
    };
    let follows_gap = state
        .outages
        .message_gap
        .is_some_and(|gap| message.at < gap.end && reply.written_at > gap.start.plus(REACTION_TIME_MIN));
    let is_suspected = reply.during_outage || follows_gap;
    (is_suspected && counts_suspected) || state.ledger.disruptions.iter().any(has_paged_since)
}

/// Whether the user has an unacknowledged incident that no recorded message is about.
pub(super) fn is_waiting_for(state: &State, user: UserId) -> bool {
    let is_recorded =
        |number| state.conversations.messages_to(user).any(|message| message.asks().contains(&number));
    !state.waiting_for(user).all(is_recorded)
}

/// Whether the incident's timeline names the user, for example as paged or asked to help.
pub(super) fn involves(state: &State, number: IncidentNumber, user: UserId) -> bool {
    let timeline = state.incidents.get(&number).into_iter().flat_map(|incident| &incident.timeline);
    timeline.flat_map(LogEntry::users).any(|(named, _)| named == user)
}
