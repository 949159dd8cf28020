//! Checks that a subscription's receiver gets every event for each incident, in order. The receiver deduplicates by
//! ID.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::fact::Fact;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::event_type::EventType;
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::purpose::Purpose;
use pd_domain::notify;
use pd_domain::notify::state::State as NotifyState;
use pd_domain::state::State;
use pd_domain::user::Channel;
use pd_pipeline::notify::transport::Message;

use crate::providers::id_of;

/// After this many attempts, the delay before the next can exceed the time that the check allows for delivery. A
/// notification gets there when servers with very different clocks expire each other's claims.
const LONG_BACKOFF_ATTEMPTS: u32 = 8;
/// The longest delay between a subscription's attempts.
const BACKOFF_MAX: Duration = Duration::from_mins(10);

#[derive(Clone, Default)]
pub(super) struct SubscriptionChecks {
    /// The history of each incident that was opened in this epoch. Nothing is sent for earlier epochs.
    incidents: BTreeMap<IncidentNumber, History>,
    epoch: u32,
}

#[derive(Clone, Default)]
struct History {
    events: Vec<(EventType, Timestamp)>,
    received: BTreeSet<NotificationId>,
}

impl SubscriptionChecks {
    /// Records the events that the receiver should get because of a fact. `state` is the state before the fact is
    /// applied.
    pub(super) fn record_fact(&mut self, state: &State, fact: &Fact) {
        let (number, event_type, at) = match fact {
            Fact::EpochStarted { epoch, .. } => return *self = Self { epoch: *epoch, ..Self::default() },
            Fact::IncidentOpened(opened) if !state.webhooks.is_empty() => {
                self.incidents.insert(opened.number, History::default());
                return;
            }
            Fact::LevelEntered { number, at, .. } | Fact::IncidentAssigned { number, at, .. } => {
                (number, EventType::Triggered, at)
            }
            Fact::IncidentAcknowledged { number, at, .. } => (number, EventType::Acknowledged, at),
            Fact::IncidentResolved { number, at, .. } => (number, EventType::Resolved, at),
            _ => return,
        };
        let Some(History { events, .. }) = self.incidents.get_mut(number) else { return };
        // No events are published for an incident that is resolved before it pages anyone.
        if events.is_empty() && event_type != EventType::Resolved {
            events.push((EventType::Triggered, *at));
        }
        if !events.is_empty() && event_type != EventType::Triggered {
            events.push((event_type, *at));
        }
    }

    /// Stops expecting events for an incident that has been archived, once the notifications for those events are
    /// canceled. In the simulation, a closed incident is archived after only a minute.
    pub(super) fn record_notify_fact(&mut self, incidents: &State, fact: &notify::Fact) {
        if let notify::Fact::NotificationsCancelled { number: Some(number), recipient, .. } = fact
            && incidents.webhooks.contains_key(&recipient.object_id())
            && !incidents.incidents.contains_key(number)
        {
            self.incidents.remove(number);
        }
    }

    /// Checks a message that the receiver has accepted.
    pub(super) fn check_received(&mut self, message: &Message) -> Option<String> {
        let about = message.about().first().filter(|_| id_of(message).page().epoch() == self.epoch)?;
        let (Purpose::Event(event), number) = (about.purpose, about.incident.number) else { return None };
        let history = self.incidents.get_mut(&number)?;
        let expected = history.events.get(history.received.len()).map(|(event_type, _)| *event_type);
        (history.received.insert(id_of(message)) && expected != Some(event.what))
            .then(|| format!("the subscription gets {:?} of #{number}, but {expected:?} is next", event.what))
    }

    /// Reports events that happened before the given time and were never received, unless a long backoff holds them up.
    pub(super) fn missing(&self, notify: &NotifyState, before: Timestamp, now: Timestamp) -> Vec<String> {
        let backing_off: BTreeSet<_> = notify
            .notifications
            .iter()
            .filter(|(_, message)| message.contact.channel == Channel::Subscription)
            .filter(|(_, message)| message.attempts >= LONG_BACKOFF_ATTEMPTS)
            .filter(|(_, message)| message.due > before && message.due.since(now) <= BACKOFF_MAX)
            .filter_map(|(id, _)| notify.pages.get(&id.page())?.number)
            .collect();
        let missing = |(number, history): (&IncidentNumber, &History)| {
            let (event_type, _) =
                history.events.get(history.received.len()).filter(|(_, at)| *at < before)?;
            Some(format!("the subscription never got {event_type:?} of #{number}"))
        };
        self.incidents
            .iter()
            .filter(|(number, _)| !backing_off.contains(*number))
            .filter_map(missing)
            .collect()
    }
}
