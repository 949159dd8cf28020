//! The inputs of commands that create or change users and their contact methods.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::{is_default, present};
use serde::{Deserialize, Serialize};

use crate::id::ContactMethodId;
use crate::object::sealed::{Sealed, SealedKey};
use crate::user::{Channel, NotificationRule, Occasion, Role, Urgency};

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewUser {
    /// The data key that was generated for this user.
    pub key: SealedKey,
    /// 1 to 100 characters.
    pub name: Arc<str>,
    /// Must be unique among users.
    pub email: Sealed,
    pub role: Role,
    /// A known IANA time zone.
    pub time_zone: Arc<str>,
    pub job_title: Option<Arc<str>>,
    pub description: Option<Arc<str>>,
    /// A color name.
    pub color: Option<Arc<str>>,
}

/// A change to a user. A field that is `None` is left unchanged.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct UserChange {
    /// 1 to 100 characters.
    pub name: Option<Arc<str>>,
    /// Must be unique among users.
    pub email: Option<Sealed>,
    pub role: Option<Role>,
    /// A known IANA time zone.
    pub time_zone: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub job_title: Option<Option<Arc<str>>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<Arc<str>>>,
    /// A color name.
    pub color: Option<Arc<str>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewContactMethod {
    pub channel: Channel,
    pub label: Arc<str>,
    pub address: Sealed,
    /// Applies only to phone numbers.
    pub country_code: Option<u16>,
    /// Applies only to email addresses.
    pub send_short_email: bool,
    /// Applies only to webhooks.
    pub secret: Option<Sealed>,
}

/// A change to a contact method. A field that is `None` is left unchanged.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ContactMethodChange {
    pub label: Option<Arc<str>>,
    pub address: Option<Sealed>,
    /// Applies only to phone numbers.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub country_code: Option<Option<u16>>,
    /// Applies only to email addresses.
    pub send_short_email: Option<bool>,
    /// Applies only to webhooks.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub secret: Option<Option<Sealed>>,
}

/// A notification rule without its ID.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NotificationRuleFields {
    #[serde(default, skip_serializing_if = "is_default")]
    pub on: Occasion,
    /// The urgency of the incidents that the rule applies to. Always high for shift notifications.
    pub urgency: Urgency,
    /// How long after the page, or before the shift change, to notify.
    pub delay: Duration,
    /// A contact method that belongs to the same user.
    pub contact_method: ContactMethodId,
}

impl NotificationRule {
    pub fn fields(&self) -> NotificationRuleFields {
        let Self { id: _, on, urgency, delay, contact_method } = *self;
        NotificationRuleFields { on, urgency, delay, contact_method }
    }
}
