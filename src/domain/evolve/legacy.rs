//! Replays journals that were written in formats 1 to 5, and migrates the resulting state.
//!
//! Some facts had a different effect in those formats. Replay must reproduce the old effect exactly, because
//! servers compare their state digests with snapshots written by older releases. This release can read these
//! formats, but it never writes new facts in them.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::evolve::enqueue_forward;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::{LogEntryKind, NotifyOutcome};
use crate::notification::reply::conversation::{About, Conversations, Delivery, SentMessage};
use crate::query::forwarding::queued_by;
use crate::state::State;

/// The first format with facts for sent messages and forwarded events.
const CONVERSATIONS: u16 = 6;

/// Applies any side effects that an incidents-stage fact had in an older format. Call this before applying the fact
/// itself.
pub(crate) fn before_incidents_fact(state: &mut State, fact: &Fact) {
    if state.format >= CONVERSATIONS {
        return;
    }
    for (forwards, event) in queued_by(state, fact) {
        enqueue_forward(state, &forwards, &event);
    }
    if matches!(fact, Fact::FormatEnabled { format: CONVERSATIONS.., .. }) {
        // Rebuild the conversations, so that users can still reply to messages sent before the migration.
        state.conversations = conversations_from_timelines(state);
    }
}

/// Rebuilds the sent messages from incident timelines. Older formats did not record the messages anywhere else.
fn conversations_from_timelines(state: &State) -> Conversations {
    let mut found: BTreeMap<_, Vec<IncidentNumber>> = BTreeMap::new();
    for incident in state.incidents.values() {
        for entry in incident.timeline.iter() {
            let LogEntryKind::Notified { user, channel, contact_method, outcome } = &entry.what else {
                continue;
            };
            let receipt = match outcome {
                NotifyOutcome::Sent { receipt } => Some(receipt),
                NotifyOutcome::Unknown { .. } => None,
                NotifyOutcome::Failed { .. } | NotifyOutcome::Undelivered { .. } => continue,
            };
            if channel.has_conversations() && state.users.contains_key(user) {
                // Timeline entries that belong to the same message have the same time and receipt.
                let message = (entry.at, *user, *channel, *contact_method, receipt);
                found.entry(message).or_default().push(incident.number);
            }
        }
    }
    let mut conversations = Conversations::default();
    for ((at, user, channel, contact_method, receipt), mut asks) in found {
        asks.dedup();
        let about = About::Incidents { asks, informs: Vec::new() };
        let delivery = receipt.cloned().map_or(Delivery::Unconfirmed, Delivery::Accepted);
        let message = SentMessage { id: None, channel, contact_method, at, about, delivery };
        conversations.add_message(user, Arc::new(message));
    }
    conversations
}
