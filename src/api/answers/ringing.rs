//! Messages that ring until somebody confirms them: a confirmation is awaited while they are needed, and they are stopped as
//! soon as they are not, wherever somebody answered.
//!
//! The incidents' timelines say what was sent, so this continues after a restart. Each process does it: cancelling twice is
//! harmless.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::within;
use pd_base::time::Timestamp;
use pd_channels::answers::{RingingMessage, Rings, Silence};
use pd_domain::answer::AnswerGrant;
use pd_domain::channel::Channel;
use pd_domain::id::{ContactMethodId, IncidentNumber, LongId, UserId};
use pd_domain::incident::{Agent, Incident, LogEntry, LogEntryKind, NotifyOutcome, Status};
use pd_domain::incidents::state::State;
use pd_domain::notify::limits::CLOCK_SKEW_MAX;

use crate::deps::Deps;

/// Changes of the state within this time are looked at together.
const ROUND_MIN: Duration = Duration::from_millis(500);
/// How often messages are checked that stop by themselves.
const ROUND_MAX: Duration = Duration::from_secs(5);
/// Maximum number of messages that are stopped in one round.
const SILENCED_MAX: usize = 20;
/// Pauses after the provider has not confirmed.
const RETRY_MIN: Duration = Duration::from_secs(5);
const RETRY_MAX: Duration = Duration::from_secs(60);

/// A message in the timelines.
#[derive(Clone, PartialEq, Eq, Debug)]
struct SentMessage {
    contact_method: ContactMethodId,
    sent_at: Timestamp,
    /// In order.
    incidents: Vec<IncidentNumber>,
    /// Whether one of its incidents still needs the recipient.
    is_needed: bool,
}

/// Follows the messages of a provider, for ever.
pub async fn follow(deps: &Deps, provider: &dyn Rings) {
    let mut incidents = deps.incidents.clone();
    let mut silenced: BTreeSet<Silence> = BTreeSet::new();
    let (mut retry_at, mut backoff) = (Duration::ZERO, Backoff::new(RETRY_MIN, RETRY_MAX));
    loop {
        let state = Arc::clone(&incidents.borrow_and_update());
        let since = deps.clock.now().minus(provider.duration() + CLOCK_SKEW_MAX);
        let sent = sent_messages(&state, provider.channel(), since);
        let (needed, vain): (BTreeMap<_, _>, BTreeMap<_, _>) =
            sent.into_iter().partition(|(_, message)| message.is_needed);
        let idle = needed.is_empty();
        let ringing = needed.into_iter().filter_map(|it| ringing(deps, &state, it));
        provider.watch(ringing.collect());
        drop(state);

        silenced.retain(|what| vain.contains_key(what));
        if deps.clock.monotonic() >= retry_at {
            let loud: Vec<_> = vain.keys().filter(|what| !silenced.contains(what)).cloned().collect();
            for what in loud.into_iter().take(SILENCED_MAX) {
                if !provider.silence(&what).await {
                    retry_at = deps.clock.monotonic() + backoff.next_limit();
                    break;
                }
                silenced.insert(what);
                backoff.reset();
            }
        }
        let idle = idle && silenced.len() == vain.len();
        deps.clock.sleep(ROUND_MIN).await;
        let changed = incidents.changed();
        if !idle {
            within(&*deps.clock, ROUND_MAX, changed).await;
        } else if changed.await.is_err() {
            return;
        }
    }
}

fn ringing(deps: &Deps, state: &State, (what, message): (Silence, SentMessage)) -> Option<RingingMessage> {
    let Silence::Message(receipt) = what else { return None };
    let SentMessage { contact_method, sent_at, incidents, .. } = message;
    let grant = AnswerGrant::new(state, contact_method, incidents, sent_at);
    let token = deps.keyring.sign_answer(&grant);
    Some(RingingMessage { receipt, token })
}

/// The messages that a channel has, or may have, accepted since then.
fn sent_messages(state: &State, channel: Channel, since: Timestamp) -> BTreeMap<Silence, SentMessage> {
    let mut sent = BTreeMap::new();
    let Some(account) = &state.account else { return sent };
    for incident in state.incidents.values().filter(|incident| incident.updated_at >= since) {
        for entry in incident.timeline.iter().filter(|entry| entry.at >= since) {
            let LogEntryKind::Notified { user, channel: by, contact_method, outcome } = &entry.what else {
                continue;
            };
            let what = match outcome {
                _ if *by != channel => continue,
                NotifyOutcome::Sent { receipt } => Silence::Message(Arc::clone(receipt)),
                NotifyOutcome::Unknown { .. } => {
                    Silence::Incident(account.id_key.encode(LongId::Incident(incident.number)))
                }
                NotifyOutcome::Failed { .. } | NotifyOutcome::Undelivered { .. } => continue,
            };
            let message = sent.entry(what).or_insert_with(|| SentMessage {
                contact_method: *contact_method,
                sent_at: entry.at,
                incidents: Vec::new(),
                is_needed: false,
            });
            if message.incidents.last() != Some(&incident.number) {
                message.incidents.push(incident.number);
            }
            message.is_needed |= is_needed(incident, entry, *user);
        }
    }
    sent
}

/// Whether nobody works on the incident since the message was sent, and its recipient has not answered.
fn is_needed(incident: &Incident, sent: &LogEntry, user: UserId) -> bool {
    let answered = |entry: &LogEntry| {
        entry.at >= sent.at
            && entry.agent == Agent::User(user)
            && matches!(entry.what, LogEntryKind::Answered { .. })
    };
    // The clock of another process may have given the time.
    let is_current = incident.status_changed_at <= sent.at.plus(CLOCK_SKEW_MAX);
    incident.status == Status::Triggered && is_current && !incident.timeline.iter().any(answered)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use serde_json::{Value, json};

    use super::*;
    use pd_domain::id::IdKey;
    use pd_domain::incidents::state::Account;

    const START: i64 = 1_767_225_600_000;
    const USER: &str = "PANN001";

    fn notified(outcome: &Value) -> Value {
        json!({"at": START, "agent": "account", "what": {"notified": {
            "user": USER, "channel": "pushover", "contact_method": "PMETHOD", "outcome": outcome,
        }}})
    }

    fn incident(number: u64, status: &str, changed_at: i64, timeline: &[Value]) -> Arc<Incident> {
        let incident = json!({
            "number": number, "title": "disk full", "service": "PSERVIC", "urgency": "high", "policy": "PPOLICY",
            "status": status, "created_at": START, "updated_at": START, "status_changed_at": changed_at,
            "status_changed_by": "account", "assignments": [], "acknowledgements": [],
            "escalation": {"level": 1, "round": 0}, "alerts": [], "timeline": timeline, "revision": 1,
        });
        Arc::new(serde_json::from_value(incident).unwrap())
    }

    fn found(incidents: &[Arc<Incident>]) -> Vec<(Silence, Vec<u64>, bool)> {
        let fallback_user = USER.parse().unwrap();
        let account =
            Account { id_key: IdKey::new([1, 2]), founded_at: Timestamp::EPOCH, fallback_user, epoch: 0 };
        let incidents = incidents.iter().map(|it| (it.number, Arc::clone(it))).collect();
        let state = State { account: Some(account), incidents, ..State::default() };
        let since = Timestamp::from_millis(START - 60_000);
        let sent = sent_messages(&state, Channel::Pushover, since);
        let entry = |(what, it): (Silence, SentMessage)| {
            (what, it.incidents.iter().map(|number| number.get()).collect(), it.is_needed)
        };
        sent.into_iter().map(entry).collect()
    }

    #[test]
    fn a_message_rings_while_one_of_its_incidents_needs_its_recipient() {
        let sent = |receipt: &str| notified(&json!({"sent": {"receipt": receipt}}));
        let message = |receipt: &str| Silence::Message(receipt.into());
        let triggered = incident(1, "triggered", START, &[sent("a")]);
        assert_eq!(found(&[triggered]), [(message("a"), vec![1], true)]);
        let acknowledged = incident(1, "acknowledged", START + 1, &[sent("a"), sent("b")]);
        let other = incident(2, "triggered", START, &[sent("b")]);
        let expected = [(message("a"), vec![1], false), (message("b"), vec![1, 2], true)];
        assert_eq!(found(&[acknowledged, other]), expected);

        let answer = json!({"at": START + 5, "agent": {"user": USER}, "what": {"answered": {
            "channel": "pushover", "contact_method": "PMETHOD",
        }}});
        assert!(!found(&[incident(1, "triggered", START, &[sent("a"), answer])])[0].2);
        // It was acknowledged, and is triggered again: other messages ring for that.
        assert!(!found(&[incident(1, "triggered", START + 60_000, &[sent("a")])])[0].2);
        assert_eq!(
            found(&[incident(1, "triggered", START, &[notified(&json!({"failed": {"reason": "x"}}))])]),
            []
        );
    }

    #[test]
    fn a_message_without_a_receipt_is_stopped_by_its_incident() {
        let unknown = notified(&json!({"unknown": {"reason": "reset"}}));
        let sent = found(&[incident(7, "acknowledged", START + 1, &[unknown])]);
        let id = IdKey::new([1, 2]).encode(LongId::Incident(IncidentNumber::new(7)));
        assert_eq!(sent, [(Silence::Incident(id), vec![7], false)]);
    }
}
