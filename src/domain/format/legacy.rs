//! Replays journals that were written in formats 1 to 5, and migrates the resulting state.
//!
//! Some facts had a different effect in those formats. Replay must reproduce it exactly, because servers compare digests
//! of their states with snapshots written by older releases. Nothing is ever decided in these formats.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::answer::conversation::{About, Conversations, Delivery, SentMessage};
use crate::forward::events::queued_by;
use crate::id::IncidentNumber;
use crate::incident::{LogEntryKind, NotifyOutcome};
use crate::incidents::evolve::enqueue_forward;
use crate::incidents::fact::Fact;
use crate::incidents::state::State;
use crate::notify;
use crate::notify::limits::{BUNDLE_WINDOW, CALL_WINDOW};

/// The first format with notification ranks, hourly limits and delivery reports.
const RANKS: u16 = 4;

/// The first format with facts for sent messages and forwarded events.
const CONVERSATIONS: u16 = 6;

/// The first format in which the webhooks of a quiet service skip the queue.
const QUIET_SOURCES: u16 = 7;

/// Applies what a fact of the incidents stage implied in an older format. Call it before the fact is applied.
pub(crate) fn before_incidents_fact(state: &mut State, fact: &Fact) {
    if state.format >= CONVERSATIONS {
        return;
    }
    for (forwards, event) in queued_by(state, fact) {
        enqueue_forward(state, &forwards, &event);
    }
    if matches!(fact, Fact::FormatEnabled { format: CONVERSATIONS.., .. }) {
        // Users can still reply to messages that were sent before the migration.
        state.conversations = conversations_from_timelines(state);
    }
}

/// Migrates the state of the notify stage. Call it before the state's format is changed to `format`.
pub(crate) fn migrate_notify(state: &mut notify::state::State, format: u16) {
    if state.format >= RANKS || format < RANKS {
        return;
    }
    // No delivery report is expected for messages that were sent before the migration.
    let reached: Vec<_> = state.pages.iter().filter(|(_, page)| page.reached).map(|(id, _)| *id).collect();
    for id in reached {
        if let Some(page) = state.pages.get_mut(&id) {
            Arc::make_mut(page).delivered = true;
        }
    }
}

/// How facts of the notify stage affect its queues.
#[derive(Clone, Copy)]
pub(crate) struct QueueRules {
    /// Urgent notifications have their own bundling window, and can skip it.
    pub(crate) has_ranks: bool,
    pub(crate) has_hourly_limits: bool,
    pub(crate) awaits_delivery_reports: bool,
    pub(crate) prefers_quiet_sources: bool,
    /// The bundling window after a phone call.
    pub(crate) call_window: Duration,
}

impl QueueRules {
    pub(crate) fn of(state: &notify::state::State) -> Self {
        if state.format >= RANKS {
            Self {
                has_ranks: true,
                has_hourly_limits: true,
                awaits_delivery_reports: true,
                prefers_quiet_sources: state.format >= QUIET_SOURCES,
                call_window: CALL_WINDOW,
            }
        } else {
            Self {
                has_ranks: false,
                has_hourly_limits: false,
                awaits_delivery_reports: false,
                prefers_quiet_sources: false,
                call_window: BUNDLE_WINDOW,
            }
        }
    }
}

/// Rebuilds the sent messages from incident timelines, the only place where older formats recorded them.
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
                // The incidents of one message have the same time and receipt.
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
