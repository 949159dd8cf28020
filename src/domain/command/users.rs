//! The inputs of commands about users and their contact methods.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::{is_default, present};
use serde::{Deserialize, Serialize};

use crate::id::ContactMethodId;
use crate::object::sealed::{Sealed, SealedKey};
use crate::user::{Channel, NotificationRule, Occasion, Role, Urgency};

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewUser {
    /// Generated for this user.
    pub key: SealedKey,
    /// 1 to 100 characters.
    pub name: Arc<str>,
    /// Unique.
    pub email: Sealed,
    pub role: Role,
    /// A known IANA time zone.
    pub time_zone: Arc<str>,
    pub job_title: Option<Arc<str>>,
    pub description: Option<Arc<str>>,
    /// A colour name.
    pub color: Option<Arc<str>>,
}

/// A change of a user. `None` leaves a field unchanged.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct UserChange {
    /// 1 to 100 characters.
    pub name: Option<Arc<str>>,
    /// Unique.
    pub email: Option<Sealed>,
    pub role: Option<Role>,
    /// A known IANA time zone.
    pub time_zone: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub job_title: Option<Option<Arc<str>>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<Arc<str>>>,
    /// A colour name.
    pub color: Option<Arc<str>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewContactMethod {
    pub channel: Channel,
    pub label: Arc<str>,
    pub address: Sealed,
    /// Telephone numbers only.
    pub country_code: Option<u16>,
    /// E-mail only.
    pub send_short_email: bool,
    /// Webhook only.
    pub secret: Option<Sealed>,
}

/// A change of a contact method. `None` leaves a field unchanged.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ContactMethodChange {
    pub label: Option<Arc<str>>,
    pub address: Option<Sealed>,
    /// Telephone numbers only.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub country_code: Option<Option<u16>>,
    /// E-mail only.
    pub send_short_email: Option<bool>,
    /// Webhook only.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub secret: Option<Option<Sealed>>,
}

/// A notification rule without its id.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NotificationRuleFields {
    #[serde(default, skip_serializing_if = "is_default")]
    pub on: Occasion,
    /// Of the incidents it applies to; for shifts always high.
    pub urgency: Urgency,
    /// After the page, or before the change of shifts.
    pub delay: Duration,
    /// One of the same user's.
    pub contact_method: ContactMethodId,
}

impl NotificationRule {
    pub fn fields(&self) -> NotificationRuleFields {
        let Self { id: _, on, urgency, delay, contact_method } = *self;
        NotificationRuleFields { on, urgency, delay, contact_method }
    }
}
