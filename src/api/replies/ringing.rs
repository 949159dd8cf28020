//! Tracks messages that keep ringing until someone confirms them. While a message needs a response, this module
//! waits for the confirmation. Once no response is needed, the message is canceled, even if the user responded on
//! another channel.
//!
//! Sent messages are recorded in the state, so tracking resumes after a restart. Every process tracks all messages,
//! because canceling a message twice is harmless.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::within;
use pd_base::time::Timestamp;
use pd_channels::replies::{RingingMessage, Rings, Silence};
use pd_domain::access::actor::Agent;
use pd_domain::id::{LongId, UserId};
use pd_domain::incident::{Incident, LogEntry, LogEntryKind, Status};
use pd_domain::notification::limits::CLOCK_SKEW_MAX;
use pd_domain::notification::reply::ReplyGrant;
use pd_domain::notification::reply::conversation::{About, Delivery, SentMessage};
use pd_domain::state::State;
use pd_domain::user::channel::Channel;

use super::intake::SENDING_MAX;
use crate::deps::Deps;

/// The minimum time between rounds of checks. State changes within this interval are handled together.
const ROUND_MIN: Duration = Duration::from_millis(500);
/// The maximum time between rounds while any message may be ringing. A message can stop ringing without a state
/// change.
const ROUND_MAX: Duration = Duration::from_secs(5);
/// Maximum number of cancellations that are sent in one round.
const SILENCED_MAX: usize = 20;
/// Bounds of the backoff after the provider fails to confirm a cancellation.
const RETRY_MIN: Duration = Duration::from_secs(5);
const RETRY_MAX: Duration = Duration::from_secs(60);

/// A channel's messages that may be ringing.
#[derive(PartialEq, Eq, Debug, Default)]
struct Ringing {
    /// The messages that are still waiting for a confirmation, keyed by receipt.
    needed: BTreeMap<Arc<str>, ReplyGrant>,
    /// The cancellations to send, each with the time by which the provider will have received all affected
    /// messages. A message that reaches the provider after the cancellation still rings.
    unneeded: BTreeMap<Silence, Timestamp>,
}

/// Tracks a provider's ringing messages indefinitely.
pub async fn follow(deps: &Deps, provider: &dyn Rings) {
    let mut incidents = deps.incidents.clone();
    let mut silenced_at: BTreeMap<Silence, Timestamp> = BTreeMap::new();
    let mut retry_at = Duration::ZERO;
    let mut backoff = Backoff::new(RETRY_MIN, RETRY_MAX);
    loop {
        let state = Arc::clone(&incidents.borrow_and_update());
        let now = deps.clock.now();
        let window = provider.duration() + SENDING_MAX + CLOCK_SKEW_MAX;
        let Ringing { needed, unneeded: vain } = ringing(&state, provider.channel(), now, window);
        drop(state);
        let is_awaiting = !needed.is_empty();
        let signed =
            |(receipt, grant)| RingingMessage { receipt, token: deps.keyring.sign_reply_token(&grant) };
        provider.watch(needed.into_iter().map(signed).collect());

        silenced_at.retain(|target, _| vain.contains_key(target));
        if deps.clock.monotonic() >= retry_at {
            let is_due = |(target, sent_by): &(&Silence, &Timestamp)| {
                silenced_at.get(*target).is_none_or(|at| at < *sent_by && **sent_by <= now)
            };
            let due: Vec<_> =
                vain.iter().filter(is_due).take(SILENCED_MAX).map(|(target, _)| target).collect();
            for target in due {
                if !provider.silence(target).await {
                    retry_at = deps.clock.monotonic() + backoff.next_limit();
                    break;
                }
                silenced_at.insert(target.clone(), now);
                backoff.reset();
            }
        }
        let is_silent =
            vain.iter().all(|(target, sent_by)| silenced_at.get(target).is_some_and(|at| at >= sent_by));
        deps.clock.sleep(ROUND_MIN).await;
        let changed = incidents.changed();
        if is_awaiting || !is_silent {
            within(&*deps.clock, ROUND_MAX, changed).await;
        } else if changed.await.is_err() {
            return;
        }
    }
}

/// Sorts recent messages into those that still need a response and those that should be canceled. Only messages
/// that the provider accepted, or may have accepted, within `window` are considered.
fn ringing(state: &State, channel: Channel, now: Timestamp, window: Duration) -> Ringing {
    let conversations = &state.conversations;
    let mut ringing = Ringing::default();
    let mut needed_tags = BTreeSet::new();
    for (user, message) in conversations.recent(now, window).filter(|(_, message)| message.channel == channel)
    {
        match (&message.delivery, is_needed(state, user, message)) {
            (Delivery::Undelivered(_), _) => {}
            (Delivery::Accepted(receipt), true) => {
                let grant =
                    ReplyGrant::new(state, message.contact_method, message.asks().to_vec(), message.at);
                ringing.needed.insert(Arc::clone(receipt), grant);
                needed_tags.extend(tags(state, user, message));
            }
            (Delivery::Unconfirmed, true) => needed_tags.extend(tags(state, user, message)),
            (Delivery::Accepted(receipt), false) => {
                ringing.unneeded.insert(Silence::Message(Arc::clone(receipt)), Timestamp::MIN);
            }
            (Delivery::Unconfirmed, false) => {
                for tag in tags(state, user, message) {
                    let sent_by = ringing.unneeded.entry(tag).or_insert(Timestamp::MIN);
                    *sent_by = message.at.plus(SENDING_MAX).max(*sent_by);
                }
            }
        }
    }
    // Do not cancel a tag that is still needed. A tag covers all of an incident's messages, so canceling it would
    // also silence the messages sent to the next level.
    ringing.unneeded.retain(|target, _| !needed_tags.contains(target));
    ringing
}

/// Returns the tags by which a message without a receipt can be canceled. Canceling a tag also cancels the other
/// messages that have it.
fn tags(state: &State, user: UserId, message: &SentMessage) -> Vec<Silence> {
    let Some(account) = &state.account else { return Vec::new() };
    match &message.about {
        About::Incidents { asks, .. } => asks
            .iter()
            .map(|number| Silence::Incident(account.long_ids().encode(LongId::Incident(*number))))
            .collect(),
        About::Test => vec![Silence::Tests(user)],
        About::Shift => Vec::new(),
    }
}

fn is_needed(state: &State, user: UserId, message: &SentMessage) -> bool {
    match &message.about {
        About::Incidents { asks, .. } => asks
            .iter()
            .filter_map(|number| state.incidents.get(number))
            .any(|incident| waits_for(incident, user, message.at)),
        About::Test => state.users.get(&user).is_some_and(|user| {
            user.contact_method(message.contact_method).is_some()
                && !user.contact_methods.iter().any(|method| method.health.has_answered_test(message.at))
        }),
        About::Shift => false,
    }
}

/// Whether the incident has stayed triggered since the message was sent, and the recipient has not replied.
fn waits_for(incident: &Incident, user: UserId, sent_at: Timestamp) -> bool {
    let is_reply = |entry: &LogEntry| {
        entry.at >= sent_at
            && entry.agent == Agent::User(user)
            && matches!(entry.what, LogEntryKind::Answered { .. })
    };
    // Allow for clock skew, because the timestamp may come from another process.
    let is_current = incident.status_changed_at <= sent_at.plus(CLOCK_SKEW_MAX);
    incident.status == Status::Triggered && is_current && !incident.timeline.iter().any(is_reply)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use serde_json::{Value, json};

    use super::*;
    use pd_domain::id::{IdKey, IncidentNumber};
    use pd_domain::state::Account;

    const START: i64 = 1_767_225_600_000;
    const USER: &str = "PANN001";

    fn incident(number: u64, status: &str, changed_at: i64, timeline: &[Value]) -> Arc<Incident> {
        let incident = json!({
            "number": number, "title": "disk full", "service": "PSERVIC", "urgency": "high", "policy": "PPOLICY",
            "status": status, "created_at": START, "updated_at": START, "status_changed_at": changed_at,
            "status_changed_by": "account", "assignments": [], "acknowledgements": [],
            "escalation": {"level": 1, "round": 0}, "alerts": [], "timeline": timeline, "revision": 1,
        });
        Arc::new(serde_json::from_value(incident).unwrap())
    }

    /// Builds a sent message. If it has no receipt, its outcome is unknown.
    fn message(receipt: Option<&str>, asks: &[u64], at: i64) -> Arc<SentMessage> {
        let asks = asks.iter().copied().map(IncidentNumber::new).collect();
        Arc::new(SentMessage {
            id: None,
            channel: Channel::Pushover,
            contact_method: "PMETHOD".parse().unwrap(),
            at: Timestamp::from_millis(at),
            about: About::Incidents { asks, informs: Vec::new() },
            delivery: receipt.map_or(Delivery::Unconfirmed, |receipt| Delivery::Accepted(receipt.into())),
        })
    }

    /// Returns the receipts of the messages that should keep ringing, and the cancellations to send.
    fn classify(incidents: &[Arc<Incident>], messages: &[Arc<SentMessage>]) -> (Vec<String>, Vec<Silence>) {
        let user = USER.parse().unwrap();
        let account = Account {
            id_key: IdKey::new([1, 2]),
            id_shifts: Vec::new(),
            default_user_role: None,
            founded_at: Timestamp::EPOCH,
            fallback_user: user,
            epoch: 0,
        };
        let incidents = incidents.iter().map(|incident| (incident.number, Arc::clone(incident))).collect();
        let mut state = State { account: Some(account), incidents, ..State::default() };
        state.conversations.messages.insert(user, messages.iter().cloned().collect());
        let now = Timestamp::from_millis(START + 120_000);
        let Ringing { needed, unneeded: vain } =
            ringing(&state, Channel::Pushover, now, Duration::from_secs(1500));
        (needed.keys().map(ToString::to_string).collect(), vain.into_keys().collect())
    }

    #[test]
    fn message_keeps_ringing_while_any_incident_needs_the_recipient() {
        let a = message(Some("a"), &[1], START);
        let b = message(Some("b"), &[1, 2], START);
        let stop_a = vec![Silence::Message("a".into())];
        let incidents = [incident(1, "acknowledged", START + 1, &[]), incident(2, "triggered", START, &[])];
        assert_eq!(classify(&incidents, &[Arc::clone(&a), b]), (vec!["b".to_owned()], stop_a.clone()));

        let reply = json!({"at": START + 5, "agent": {"user": USER}, "what": {"answered": {
            "channel": "pushover", "contact_method": "PMETHOD",
        }}});
        let sent = [a];
        for (case, incidents) in [
            ("answered", vec![incident(1, "triggered", START, &[reply])]),
            ("triggered again, for which others ring", vec![incident(1, "triggered", START + 60_000, &[])]),
            ("in the archive", Vec::new()),
        ] {
            assert_eq!(classify(&incidents, &sent), (Vec::new(), stop_a.clone()), "{case}");
        }
    }

    #[test]
    fn message_without_receipt_is_canceled_only_if_its_tag_is_unneeded() {
        let unknown = message(None, &[7], START);
        let id = IdKey::new([1, 2]).encode(LongId::Incident(IncidentNumber::new(7)));
        let retriggered = [incident(7, "triggered", START + 60_000, &[])];
        assert_eq!(
            classify(&retriggered, &[Arc::clone(&unknown)]),
            (Vec::new(), vec![Silence::Incident(id)])
        );
        let later = message(Some("a"), &[7], START + 60_000);
        assert_eq!(classify(&retriggered, &[unknown, later]), (vec!["a".to_owned()], Vec::new()));
    }
}
