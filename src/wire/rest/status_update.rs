//! An incident's status updates and their subscribers.

use std::fmt;
use std::time::Duration;

use pd_base::config::exact_duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct StatusUpdate {
    pub id: String,
    pub subject: Option<String>,
    pub message: String,
    pub created_at: String,
    pub sender: Reference,
    /// A `pd` extension. Who the update was sent to. Omitted within an incident, and if they were not recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipients: Option<Recipients>,
}

/// The people and channels that messages were queued for. The incident's timeline records each delivery.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Recipients {
    pub users: Vec<Recipient>,
    /// Users without a contact method that this server can send to.
    pub unreachable_users: Vec<Reference>,
    /// The names of team channels.
    pub team_channels: Vec<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Recipient {
    pub user: Reference,
    pub destinations: Vec<Destination>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Destination {
    /// The channel's display name, such as `email` or `SMS`.
    pub channel: String,
    /// The email address or phone number, masked if the caller may not see it. Null for other channels.
    pub address: Option<String>,
    /// How long the user's current notification rules delay a status update to this destination. Omitted if there is
    /// no delay, for archived incidents, and for other kinds of messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after_seconds: Option<u64>,
    /// True if the latest message to this destination failed. Omitted otherwise.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub failing: bool,
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.channel)?;
        if let Some(address) = &self.address {
            write!(f, " {address}")?;
        }
        if let Some(seconds) = self.after_seconds {
            write!(f, " after {}", exact_duration(Duration::from_secs(seconds)))?;
        }
        if self.failing {
            f.write_str(" [failing]")?;
        }
        Ok(())
    }
}

impl fmt::Display for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let destinations: Vec<_> = self.destinations.iter().map(Destination::to_string).collect();
        write!(f, "{} ({})", self.user.name(), destinations.join(", "))
    }
}

impl Recipients {
    pub fn is_empty(&self) -> bool {
        self.users.is_empty() && self.team_channels.is_empty()
    }

    /// Adds the recipients that are not listed yet.
    pub fn merge(&mut self, other: Self) {
        fn add_missing<T: PartialEq>(known: &mut Vec<T>, mut new: Vec<T>) {
            new.retain(|item| !known.contains(item));
            known.extend(new);
        }
        add_missing(&mut self.users, other.users);
        add_missing(&mut self.unreachable_users, other.unreachable_users);
        add_missing(&mut self.team_channels, other.team_channels);
    }

    /// Keeps only the users whose ID matches the predicate. Team channels are always kept.
    #[must_use]
    pub fn only(mut self, predicate: impl Fn(&str) -> bool) -> Self {
        self.users.retain(|recipient| predicate(&recipient.user.id));
        self.unreachable_users.retain(|user| predicate(&user.id));
        self
    }

    /// Lists at most `max` recipients by name, as in `channel ops, Ann (email ann@example.org) and 3 more`.
    pub fn describe(&self, max: usize) -> String {
        let channels = self.team_channels.iter().map(|name| format!("channel {name}"));
        let all: Vec<_> = channels.chain(self.users.iter().map(Recipient::to_string)).collect();
        match all.split_at_checked(max) {
            Some((named, rest)) if !rest.is_empty() => {
                format!("{} and {} more", named.join(", "), rest.len())
            }
            _ => all.join(", "),
        }
    }
}

named! { StatusUpdate: "status_update", "status_updates"; }

/// A request to post a status update. `html_message` is ignored, because `pd` uses its own email layout.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct StatusUpdateCreate {
    pub message: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Subscriber {
    pub subscriber_id: String,
    /// Always `user`.
    pub subscriber_type: String,
    /// The user's name. A `pd` extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
}

named! { Subscriber: "subscriber", "subscribers"; }

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Subscribers {
    pub subscribers: Vec<Subscriber>,
}

/// The result of adding one subscriber.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Subscription {
    pub subscriber_id: String,
    pub subscriber_type: String,
    pub subscribable_id: String,
    /// Always `incident`.
    pub subscribable_type: String,
    /// Always `success`.
    pub result: String,
}

named! { Subscription: "subscription", "subscriptions"; }

/// The result of removing subscriptions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Unsubscribed {
    pub deleted_count: usize,
    pub unauthorized_count: usize,
    pub non_existent_count: usize,
}
