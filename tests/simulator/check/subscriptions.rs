//! The receiver of a subscription gets the events of each incident, all and in order. It recognises repeats by their ids.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::time::Timestamp;
use pd_domain::fact::Fact;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::event_type::EventType;
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::purpose::Purpose;
use pd_domain::notify;
use pd_domain::state::State;
use pd_pipeline::notify::transport::Message;

use crate::providers::id_of;

#[derive(Clone, Default)]
pub(super) struct SubscriptionChecks {
    /// Of the incidents that were opened in this epoch: nothing of an earlier one is sent.
    incidents: BTreeMap<IncidentNumber, History>,
    epoch: u32,
}

#[derive(Clone, Default)]
struct History {
    events: Vec<(EventType, Timestamp)>,
    received: BTreeSet<NotificationId>,
}

impl SubscriptionChecks {
    /// Records what a fact means for the receiver; `state` is that before it.
    pub(super) fn record_fact(&mut self, state: &State, fact: &Fact) {
        let (number, what, at) = match fact {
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
        // Nobody hears of an incident that is resolved before it pages.
        if events.is_empty() && what != EventType::Resolved {
            events.push((EventType::Triggered, *at));
        }
        if !events.is_empty() && what != EventType::Triggered {
            events.push((what, *at));
        }
    }

    /// Events are given up when their incident is in the archive, which takes only a minute here.
    pub(super) fn record_notify_fact(&mut self, incidents: &State, fact: &notify::Fact) {
        if let notify::Fact::NotificationsCancelled { number: Some(number), recipient, .. } = fact
            && incidents.webhooks.contains_key(&recipient.object_id())
            && !incidents.incidents.contains_key(number)
        {
            self.incidents.remove(number);
        }
    }

    /// The receiver takes a message.
    pub(super) fn check_received(&mut self, message: &Message) -> Option<String> {
        let about = message.about().first().filter(|_| id_of(message).page().epoch() == self.epoch)?;
        let (Purpose::Event(event), number) = (about.purpose, about.incident.number) else { return None };
        let history = self.incidents.get_mut(&number)?;
        let expected = history.events.get(history.received.len()).map(|(what, _)| *what);
        (history.received.insert(id_of(message)) && expected != Some(event.what))
            .then(|| format!("the subscription gets {:?} of #{number}, but {expected:?} is next", event.what))
    }

    /// What has happened before this time, and has not arrived.
    pub(super) fn missing(&self, before: Timestamp) -> Vec<String> {
        let missing = |(number, history): (&IncidentNumber, &History)| {
            let (what, _) = history.events.get(history.received.len()).filter(|(_, at)| *at < before)?;
            Some(format!("the subscription never got {what:?} of #{number}"))
        };
        self.incidents.iter().filter_map(missing).collect()
    }
}
