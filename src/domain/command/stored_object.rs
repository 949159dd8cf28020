//! Configuration objects that share one set of operations and facts.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{ObjectId, ScheduleId, TeamId};
use crate::notification::endpoint::Endpoint;
use crate::notification::forward::Forward;
use crate::notification::team_channel::{OnCallSync, TeamChannel};
use crate::notification::webhook::WebhookSubscription;
use crate::object::AnyObject;
use crate::object::tag::Tag;
use crate::service::business_service::BusinessService;
use crate::user::ContactHealth;
use crate::user::channel::Channel;

/// An object of a kind that has no dedicated facts or operations. All such kinds use the same generic facts and
/// operations, which carry this enum.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoredObject {
    Webhook(WebhookSubscription),
    TeamChannel(TeamChannel),
    Forward(Forward),
    BusinessService(BusinessService),
    Tag(Tag),
}

impl StoredObject {
    pub(crate) fn get(&self) -> &dyn AnyObject {
        match self {
            Self::Webhook(webhook) => webhook,
            Self::TeamChannel(channel) => channel,
            Self::Forward(forward) => forward,
            Self::BusinessService(business) => business,
            Self::Tag(tag) => tag,
        }
    }
}

impl Tag {
    pub fn stored(self) -> Box<StoredObject> {
        Box::new(StoredObject::Tag(self))
    }
}

impl BusinessService {
    pub fn stored(self) -> Box<StoredObject> {
        Box::new(StoredObject::BusinessService(self))
    }
}

impl Forward {
    pub fn stored(self) -> Box<StoredObject> {
        Box::new(StoredObject::Forward(self))
    }
}

impl TeamChannel {
    /// Builds a team channel for a command. Its ID and creation time are placeholders until the command is decided.
    pub fn requested(
        name: &str,
        channel: Channel,
        endpoint: Endpoint,
        handoffs: Vec<ScheduleId>,
        team: Option<TeamId>,
        on_call: Option<OnCallSync>,
    ) -> Box<StoredObject> {
        let id = ObjectId::FIRST;
        let health = ContactHealth::default();
        let created_at = Timestamp::EPOCH;
        let name = name.trim().into();
        Self { id, name, channel, endpoint, handoffs, team, on_call, health, created_at }.stored()
    }

    pub fn stored(self) -> Box<StoredObject> {
        Box::new(StoredObject::TeamChannel(self))
    }
}
