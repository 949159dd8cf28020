//! Message recipients.
//!
//! Journals store a [`RecipientId`], which does not record what kind of object it identifies. The kind is inferred
//! from the contact method that is stored with the ID. A team channel or subscription has a single contact method,
//! and that method has the same ID as the recipient.

use std::fmt;

use crate::id::{ContactMethodId, ObjectId, RecipientId, UserId};
use crate::user::channel::Channel;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Recipient {
    User(UserId),
    TeamChannel(ObjectId),
    /// An object that subscribes to events.
    Subscription(ObjectId),
}

impl Recipient {
    /// Determines the recipient of a stored notification from its channel and contact method.
    pub fn of(id: RecipientId, channel: Channel, contact_method: ContactMethodId) -> Self {
        if channel == Channel::Subscription {
            Self::Subscription(id.object_id())
        } else if contact_method == id.only_contact_method() {
            Self::TeamChannel(id.object_id())
        } else {
            Self::User(id.assume_user())
        }
    }

    pub fn id(self) -> RecipientId {
        match self {
            Self::User(user) => user.into(),
            Self::TeamChannel(id) | Self::Subscription(id) => id.into(),
        }
    }

    pub fn user(self) -> Option<UserId> {
        match self {
            Self::User(user) => Some(user),
            Self::TeamChannel(_) | Self::Subscription(_) => None,
        }
    }
}

impl fmt::Display for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.id().fmt(f)
    }
}

impl RecipientId {
    /// Returns the single contact method of a team channel or subscription.
    pub(crate) fn only_contact_method(self) -> ContactMethodId {
        self.object_id().into()
    }

    /// Treats the ID as a user ID. Use this only for messages that are always sent to users.
    pub(crate) fn assume_user(self) -> UserId {
        self.object_id().into()
    }
}

impl From<UserId> for RecipientId {
    fn from(user: UserId) -> Self {
        user.object_id().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fact::PublishedEvent;
    use crate::id::{IdKey, IncidentNumber};
    use crate::notification::page::UserPaged;
    use crate::notification::purpose::Purpose;
    use pd_base::time::Timestamp;

    #[test]
    fn recipient_kind_is_inferred_from_contact_method() {
        let [id, other] = [1, 2].map(|n| IdKey::new([1, 2]).object_id(n));
        for (channel, contact_method, recipient) in [
            (Channel::Slack, other, Recipient::User(id.into())),
            (Channel::Slack, id, Recipient::TeamChannel(id)),
            (Channel::Subscription, id, Recipient::Subscription(id)),
        ] {
            assert_eq!(Recipient::of(recipient.id(), channel, contact_method.into()), recipient);
            assert_eq!(recipient.to_string(), id.as_str());
        }
    }

    #[test]
    fn missing_incident_number_is_serialized_as_zero() {
        for (stored, number) in [("0", None), ("7", Some(IncidentNumber::new(7)))] {
            let stored = format!(
                r#"{{"page":{{"epoch":0,"n":1}},"number":{stored},"service":"PSOURCE","user":"PTEAM01","urgency":"high","purpose":"ping","at":{at},"steps":[]}}"#,
                at = serde_json::json!(Timestamp::EPOCH),
            );
            let page: UserPaged = serde_json::from_str(&stored).expect("the stored page should parse");
            assert_eq!(
                (page.number, page.source.as_str(), page.recipient.as_str()),
                (number, "PSOURCE", "PTEAM01")
            );
            assert_eq!(serde_json::to_string(&page).ok(), Some(stored));
        }
        assert_eq!(
            serde_json::to_string(&PublishedEvent(None, Purpose::Ping)).ok().as_deref(),
            Some(r#"[0,"ping"]"#)
        );
    }
}
