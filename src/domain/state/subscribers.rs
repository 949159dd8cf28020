//! Objects that receive a message for each incident event they subscribe to.

use std::sync::Arc;

use super::State;
use crate::command::stored_object::StoredObject;
use crate::id::{ObjectId, ScheduleId, ServiceId, TeamId};
use crate::incident::event_type::EventType;
use crate::notification::endpoint::Endpoint;
use crate::notification::forward::Forward;
use crate::notification::team_channel::TeamChannel;
use crate::notification::webhook::{Scope, WebhookSubscription};
use crate::object::AnyObject;

/// An object that receives a message for each event it subscribes to.
pub trait Subscriber: AnyObject {
    fn endpoint(&self) -> &Endpoint;

    /// Whether the object subscribes to this event. The incident belongs to `service` and `teams`.
    fn wants(&self, event: EventType, service: ServiceId, teams: &[TeamId]) -> bool;

    fn with_endpoint(&self, endpoint: Endpoint) -> Box<StoredObject>;
}

impl Subscriber for WebhookSubscription {
    fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    fn wants(&self, event: EventType, service: ServiceId, teams: &[TeamId]) -> bool {
        let covers = match self.scope {
            Scope::Account => true,
            Scope::Service(id) => service == id,
            Scope::Team(id) => teams.contains(&id),
        };
        covers && self.events.iter().any(|name| name.strip_prefix("incident.") == Some(event.into()))
    }

    fn with_endpoint(&self, endpoint: Endpoint) -> Box<StoredObject> {
        Box::new(StoredObject::Webhook(Self { endpoint, ..self.clone() }))
    }
}

impl Subscriber for Forward {
    fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Always returns false. A forward gets its events from a separate queue, so that forwarding does not compete
    /// with pages.
    fn wants(&self, _: EventType, _: ServiceId, _: &[TeamId]) -> bool {
        false
    }

    fn with_endpoint(&self, endpoint: Endpoint) -> Box<StoredObject> {
        Self { endpoint, ..self.clone() }.stored()
    }
}

impl Subscriber for TeamChannel {
    fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Always false. Escalation policies, rather than subscriptions, determine what is posted to a team channel.
    fn wants(&self, _: EventType, _: ServiceId, _: &[TeamId]) -> bool {
        false
    }

    fn with_endpoint(&self, endpoint: Endpoint) -> Box<StoredObject> {
        Self { endpoint, ..self.clone() }.stored()
    }
}

impl State {
    /// Returns the team channels that announce this schedule's handoffs.
    pub(crate) fn handoff_channels(&self, schedule: ScheduleId) -> impl Iterator<Item = &Arc<TeamChannel>> {
        self.team_channels.referrers(schedule).filter(move |channel| channel.handoffs.contains(&schedule))
    }

    /// Returns all subscribers with their IDs.
    pub fn subscribers(&self) -> impl Iterator<Item = (ObjectId, &dyn Subscriber)> {
        let webhooks = self.webhooks.iter().map(|(id, webhook)| (*id, &**webhook as &dyn Subscriber));
        let forwards = self.forwards.iter().map(|(id, forward)| (*id, &**forward as &dyn Subscriber));
        webhooks
            .chain(forwards)
            .chain(self.team_channels.iter().map(|(id, channel)| (*id, &**channel as &dyn Subscriber)))
    }

    pub fn subscriber(&self, id: ObjectId) -> Option<&dyn Subscriber> {
        let webhook = self.webhooks.get(&id).map(|webhook| &**webhook as &dyn Subscriber);
        let forward = || self.forwards.get(&id).map(|forward| &**forward as &dyn Subscriber);
        webhook
            .or_else(forward)
            .or_else(|| self.team_channels.get(&id).map(|channel| &**channel as &dyn Subscriber))
    }
}
