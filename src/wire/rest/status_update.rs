//! Status updates of an incident, and their subscribers.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct StatusUpdate {
    pub id: String,
    pub subject: Option<String>,
    pub message: String,
    pub created_at: String,
    pub sender: Reference,
}

named! { StatusUpdate: "status_update", "status_updates"; }

/// `html_message` is ignored, since mails have their own layout.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StatusUpdateCreate {
    pub message: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Subscriber {
    pub subscriber_id: String,
    /// `user`.
    pub subscriber_type: String,
    /// An addition of `pd`: the user's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
}

named! { Subscriber: "subscriber", "subscribers"; }

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Subscribers {
    pub subscribers: Vec<Subscriber>,
}

/// The result of one subscription.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Subscription {
    pub subscriber_id: String,
    pub subscriber_type: String,
    pub subscribable_id: String,
    /// `incident`.
    pub subscribable_type: String,
    /// `success`.
    pub result: String,
}

named! { Subscription: "subscription", "subscriptions"; }

/// The result of removing subscriptions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Unsubscribed {
    pub deleted_count: usize,
    pub unauthorized_count: usize,
    pub non_existent_count: usize,
}
