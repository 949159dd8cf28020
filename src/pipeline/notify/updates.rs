//! Updates messages that were already sent, so that they show the current status of their incidents.
//!
//! Every message is recorded in its incidents' timelines, so nothing else needs to be stored. Updates are
//! idempotent, so it is safe for every process to send them, and for a process to repeat the most recent updates
//! when it starts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use imbl::ordmap::DiffItem;
use pd_base::clock::{SharedClock, within};
use pd_base::time::Timestamp;
use pd_domain::id::{ContactMethodId, IncidentNumber, UserId};
use pd_domain::incident::responder::{Responder, ResponderReply};
use pd_domain::incident::{Incident, LogEntry, LogEntryKind, NotifyOutcome, Status};
use pd_domain::notification::purpose::{Audience, Purpose};
use pd_domain::notification::recipient::Recipient;
use pd_domain::notification::reply::ReplyGrant;
use pd_domain::state::State;
use pd_domain::user::channel::Channel;
use tokio::sync::watch;

use super::compose::{self, Links, MessageContext};
use super::events::EventLoader;
use super::explanation;
use super::transport::{
    AboutIncident, Addressee, Message, MessageKind, Transport, UNCONFIRMED_POST, UpdateOutcome,
};
use crate::keyring::Keyring;

/// Minimum time between rounds of updates. A single reply can change an incident several times, and this delay
/// combines those changes into one update.
const ROUND_MIN: Duration = Duration::from_millis(200);
/// Maximum number of messages that are updated concurrently.
const ROUND_MESSAGES_MAX: usize = 4;
/// The delay before retrying a failed update, unless the provider requests one.
const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// How long an update is retried.
const RETRY_AGE_MAX: Duration = Duration::from_secs(3600);
/// At startup, updates are resent for changes that happened at most this long before the latest change. The
/// previous process may have exited before sending them.
const STARTUP_REPEAT_WINDOW: Duration = Duration::from_secs(60);

pub struct Deps {
    pub incidents: watch::Receiver<Arc<State>>,
    pub keyring: Arc<Keyring>,
    pub links: Links,
    pub clock: SharedClock,
    pub events: EventLoader,
    /// The channels whose messages can be updated.
    pub channels: BTreeMap<Channel, Arc<dyn Transport>>,
}

/// A channel, and the provider's ID for a message on it.
type MessageKey = (Channel, Arc<str>);

/// A sent message, as recorded in the incident timelines.
#[derive(Clone, PartialEq, Eq, Debug)]
struct SentMessage {
    recipient: Recipient,
    /// The contact method, or `None` if the recipient is a team channel.
    contact_method: Option<ContactMethodId>,
    sent_at: Timestamp,
    /// The message's incidents, in ascending order.
    incidents: Vec<IncidentNumber>,
}

/// A pending update. Both times are monotonic.
#[derive(Clone, Copy, Debug)]
struct Due {
    since: Duration,
    next: Duration,
}

/// Watches the incidents indefinitely, and updates their messages. The task is idle until an incident changes.
pub async fn run(deps: Deps) {
    if deps.channels.is_empty() {
        return;
    }
    let mut incidents = deps.incidents.clone();
    let mut known = Arc::new(State::default());
    let mut due: BTreeMap<MessageKey, Due> = BTreeMap::new();
    loop {
        let state = Arc::clone(&incidents.borrow_and_update());
        let now = deps.clock.monotonic();
        for key in
            outdated(&known, &state).into_iter().filter(|(channel, _)| deps.channels.contains_key(channel))
        {
            due.insert(key, Due { since: now, next: now });
        }
        known = state;
        round(&deps, &known, &mut due).await;

        deps.clock.sleep(ROUND_MIN).await;
        let changed = incidents.changed();
        match due.values().map(|due| due.next).min() {
            Some(next) => {
                let pause = next.saturating_sub(deps.clock.monotonic());
                within(&*deps.clock, pause, changed).await;
            }
            None if changed.await.is_err() => return,
            None => {}
        }
    }
}

/// Updates the messages that have been due the longest.
async fn round(deps: &Deps, state: &State, due: &mut BTreeMap<MessageKey, Due>) {
    let now = deps.clock.monotonic();
    let mut ready: Vec<_> =
        due.iter().filter(|(_, due)| due.next <= now).map(|(key, due)| (due.since, key.clone())).collect();
    ready.sort();
    ready.truncate(ROUND_MESSAGES_MAX);
    if ready.is_empty() {
        return;
    }
    let sent = sent_messages(state);
    let updates = ready.into_iter().map(async |(since, key)| {
        let updated = match (deps.channels.get(&key.0), sent.get(&key)) {
            (Some(provider), Some(sent)) => match message(deps, state, sent) {
                Some(mut message) => {
                    deps.events.add_to(message.about_mut(), &*deps.clock).await;
                    message.hide_keys(state);
                    provider.update(&key.1, &message).await
                }
                None => UpdateOutcome::Done,
            },
            // The message's incidents have been archived.
            _ => UpdateOutcome::Done,
        };
        (since, key, updated)
    });
    for (since, key, updated) in join_all(updates).await {
        let now = deps.clock.monotonic();
        match updated {
            UpdateOutcome::Retry { after } if now.saturating_sub(since) < RETRY_AGE_MAX => {
                let next = now + after.unwrap_or(RETRY_PAUSE);
                due.insert(key.clone(), Due { since, next });
                // The provider's rate limit applies to all messages on this channel.
                if after.is_some() {
                    let same_channel = due.iter_mut().filter(|((channel, _), _)| *channel == key.0);
                    same_channel.for_each(|(_, due)| due.next = due.next.max(next));
                }
            }
            UpdateOutcome::Retry { .. } | UpdateOutcome::Done => {
                due.remove(&key);
            }
        }
    }
}

/// Returns the messages that no longer match the new state.
fn outdated(old: &State, new: &State) -> Vec<MessageKey> {
    let latest = new.incidents.values().map(|incident| incident.updated_at).max().unwrap_or(Timestamp::EPOCH);
    let is_outdated = |item: &DiffItem<'_, '_, IncidentNumber, Arc<Incident>>| match item {
        DiffItem::Add(_, incident) => latest.since(incident.status_changed_at) < STARTUP_REPEAT_WINDOW,
        DiffItem::Update { old: (_, old), new: (_, new) } => {
            // Also update when a new receipt appears. The message may have been composed before a status change,
            // but recorded after it.
            let has_changed = new.status != Status::Triggered || new.latest_update().is_some();
            let is_late = has_changed && receipts(new).count() > receipts(old).count();
            is_late || visible_fields(old) != visible_fields(new)
        }
        DiffItem::Remove(..) => false,
    };
    let changed = old.incidents.diff(&new.incidents).filter(is_outdated).filter_map(|item| match item {
        DiffItem::Add(_, incident) | DiffItem::Update { new: (_, incident), .. } => Some(incident),
        DiffItem::Remove(..) => None,
    });
    changed.flat_map(|incident| receipts(incident).map(|(key, _)| key)).collect()
}

/// Returns the fields of an incident that messages show, apart from event details.
fn visible_fields(incident: &Incident) -> impl PartialEq + '_ {
    (
        &incident.status,
        &incident.acknowledgements,
        &incident.assignments,
        incident.urgency,
        &incident.title,
        (incident.priority, incident.lead, &incident.conference_bridge),
        (incident.escalation.level, incident.latest_update().map(|(index, _)| index)),
    )
}

/// Returns an incident's messages that were accepted by a provider, and its posts that may have been.
fn receipts(incident: &Incident) -> impl Iterator<Item = (MessageKey, SentMessage)> + '_ {
    incident.timeline.iter().filter_map(|entry| {
        let (recipient, contact_method, channel, outcome) = match &entry.what {
            LogEntryKind::Notified { user, channel, contact_method, outcome } => {
                (Recipient::User(*user), Some(*contact_method), channel, outcome)
            }
            LogEntryKind::Informed { to: Audience::TeamChannel { id, .. }, channel, outcome } => {
                (Recipient::TeamChannel(*id), None, channel, &**outcome)
            }
            _ => return None,
        };
        let receipt = match (outcome, recipient) {
            // A status update is never edited, so its receipt is not recorded.
            (NotifyOutcome::Sent { receipt }, _) if !receipt.is_empty() => Arc::clone(receipt),
            (NotifyOutcome::Unknown { .. }, Recipient::TeamChannel(id)) if channel.spec().threads => {
                format!("{UNCONFIRMED_POST}{id} {}", entry.at.as_millis()).into()
            }
            _ => return None,
        };
        let sent =
            SentMessage { recipient, contact_method, sent_at: entry.at, incidents: vec![incident.number] };
        Some(((*channel, receipt), sent))
    })
}

/// Returns every message that is recorded in a timeline, with all of its incidents.
fn sent_messages(state: &State) -> BTreeMap<MessageKey, SentMessage> {
    let mut all: BTreeMap<MessageKey, SentMessage> = BTreeMap::new();
    for (key, sent) in state.incidents.values().flat_map(|incident| receipts(incident)) {
        match all.get_mut(&key) {
            Some(known) => known.incidents.extend(sent.incidents),
            None => {
                all.insert(key, sent);
            }
        }
    }
    all
}

/// Recomposes a sent message from the current state.
fn message(deps: &Deps, state: &State, sent: &SentMessage) -> Option<Message> {
    let context = MessageContext { keyring: &deps.keyring, links: &deps.links };
    let to = match sent.recipient.user() {
        Some(user) => {
            let user = state.users.get(&user)?;
            let method = user.contact_method(sent.contact_method?)?;
            Addressee::for_user(user, deps.keyring.open(&user.key, &method.address).ok()?)
        }
        None => Addressee::for_subscriber(state, sent.recipient, &deps.keyring).ok()??,
    };
    let token = |incidents| {
        let grant = ReplyGrant::for_sent_message(state, sent.contact_method?, incidents, sent.sent_at);
        Some(deps.keyring.sign_reply_token(&grant))
    };
    let about = |number: &IncidentNumber| {
        let incident = state.incidents.get(number)?;
        let purpose = purpose_for(sent.recipient, incident)?;
        let about = compose::about(state, incident, purpose, sent.recipient, &context, sent.sent_at)?;
        Some(AboutIncident {
            explanation: explanation::status(state, incident).or(about.explanation),
            reply_url: token(vec![*number]).map(|token| deps.links.reply_page(&token)),
            ..about
        })
    };
    let mut about: Vec<_> = sent.incidents.iter().filter_map(about).collect();
    about.sort_by_cached_key(|about| state.rank(&about.incident));
    if about.is_empty() {
        return None;
    }
    let token = token(about.iter().map(|about| about.incident.number).collect());
    Some(Message { token, ..context.message(to, MessageKind::Incidents(about), deps.clock.now()) })
}

/// Returns the purpose to recompose a message with, or `None` if the user only subscribes to status updates. Such a
/// user cannot act on the incident, and their messages are left unchanged.
fn purpose_for(recipient: Recipient, incident: &Incident) -> Option<Purpose> {
    let Some(user) = recipient.user() else { return Some(Purpose::Post) };
    let is_pending =
        |responder: &Responder| responder.user == user && responder.reply == ResponderReply::Pending;
    if incident.responders.iter().any(is_pending) {
        return Some(Purpose::Responder);
    }
    was_responder(incident, user).then_some(Purpose::Triggered)
}

/// Whether the user was ever responsible for the incident, or was asked to help with it.
fn was_responder(incident: &Incident, user: UserId) -> bool {
    let mut users = incident.timeline.iter().flat_map(LogEntry::users);
    incident.responders.iter().any(|responder| responder.user == user)
        || users.any(|(involved, responds)| responds && involved == user)
}

#[cfg(test)]
mod tests;
