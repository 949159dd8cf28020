//! Users, and how to reach them.

pub mod channel;
pub mod consent;
pub mod subscription;
pub mod team;

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::is_default;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::VariantArray;

use self::consent::{Consent, ConsentChange};
use self::subscription::Subscription;
use super::id::{ContactMethodId, NotificationRuleId, ObjectId, UserId};
use crate::object::sealed::{Sealed, SealedKey};
use crate::object::{Object, object_fields};

pub use self::channel::Channel;

/// A person who can be paged and respond.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct User {
    pub id: UserId,
    /// The key that encrypts this user's personal data.
    pub key: SealedKey,
    /// At most 100 characters.
    pub name: Arc<str>,
    /// The email address that identifies the user and is used to sign in. Uniqueness is checked by fingerprint.
    pub email: Sealed,
    pub role: Role,
    /// An IANA time zone.
    pub time_zone: Arc<str>,
    pub job_title: Option<Arc<str>>,
    pub description: Option<Arc<str>>,
    /// A color name, used to display the user in schedules.
    pub color: Arc<str>,
    pub created_at: Timestamp,
    /// The user's contact methods, in order of creation.
    pub contact_methods: Vec<ContactMethod>,
    /// The user's notification rules, in order of creation.
    pub notification_rules: Vec<NotificationRule>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub preferences: Preferences,
}

/// A user's preferences for messages other than pages.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Preferences {
    /// Whether to suppress shift change notices and handoff summaries.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mutes_shift_notices: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subscriptions: Vec<Subscription>,
}

impl Object for User {
    object_fields!(Kind::User, id: UserId, name: name);

    /// Returns the fingerprint of the email address, which ignores case.
    fn unique_key(&self) -> Option<&Arc<str>> {
        Some(&self.email.fingerprint)
    }

    fn references(&self) -> Vec<ObjectId> {
        Vec::new()
    }
}

impl User {
    pub(crate) fn rules_for(
        &self,
        on: Occasion,
        urgency: Urgency,
    ) -> impl Iterator<Item = &NotificationRule> {
        self.notification_rules.iter().filter(move |rule| rule.on == on && rule.urgency == urgency)
    }

    pub fn contact_method(&self, id: ContactMethodId) -> Option<&ContactMethod> {
        self.contact_methods.iter().find(|method| method.id == id)
    }
}

/// PagerDuty's roles.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// All permissions. An admin cannot delete an owner.
    Owner,
    /// All permissions.
    Admin,
    /// Called "Manager" in PagerDuty, where it is the default role.
    User,
    /// Called "Responder" in PagerDuty.
    LimitedUser,
    /// Read only.
    Observer,
    /// Read only.
    ReadOnlyUser,
    /// Read only, with limited visibility.
    ReadOnlyLimitedUser,
    /// In PagerDuty, this role gets its permissions from teams.
    RestrictedAccess,
}

/// An address at which a user can be reached.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ContactMethod {
    pub id: ContactMethodId,
    pub channel: Channel,
    /// A label such as `Work` or `Default`.
    pub label: Arc<str>,
    /// The address in the form that the channel needs, such as an email address, a URL or a phone number.
    pub address: Sealed,
    /// Set only for phone numbers.
    pub country_code: Option<u16>,
    /// Whether to send a shortened message. Applies only to email.
    pub send_short_email: bool,
    /// Authenticates `pd` to the receiver, for example by signing webhook bodies.
    pub secret: Option<Sealed>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub health: ContactHealth,
}

impl ContactMethod {
    /// Whether the encrypted address and secret are too large for a journal entry. Pages skip such a contact
    /// method. It can exist because releases before 0.4.0 did not limit the size of addresses.
    pub fn is_oversized(&self) -> bool {
        self.address.text.len() + self.secret.as_ref().map_or(0, |secret| secret.text.len())
            > SEALED_BYTES_MAX
    }
}

/// The delivery status of a contact method. Timestamps that relate to test messages are exact, and the others are
/// accurate only to the hour.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ContactHealth {
    /// When a provider last accepted a message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_at: Option<Timestamp>,
    /// Why the last message failed, or `None` if it was sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Arc<str>>,
    /// Whether the failed message may have been delivered anyway.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unconfirmed: bool,
    /// Whether the owner has yet to prove, with a code or a reply, that messages arrive at this address.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unverified: bool,
    /// When the owner last replied to a test sent to this address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_answered_at: Option<Timestamp>,
    /// The owner's latest opt-out or opt-in with the provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consent: Option<ConsentChange>,
}

impl ContactHealth {
    /// Whether the last message is known to have failed.
    pub fn has_failed(&self) -> bool {
        self.failure.is_some() && !self.is_unconfirmed
    }

    /// Returns when the owner opted out by texting STOP, if the provider is blocking messages as a result.
    pub fn opted_out_at(&self) -> Option<Timestamp> {
        self.consent.filter(|change| change.consent == Consent::Withdrawn).map(|change| change.at)
    }

    /// Whether the owner has replied to a test that was sent at `sent_at`.
    pub fn has_answered_test(&self, sent_at: Timestamp) -> bool {
        self.test_answered_at.is_some_and(|at| at >= sent_at)
    }

    /// Returns the initial health of a new address.
    pub(crate) fn initial(channel: Channel) -> Self {
        Self { unverified: channel.spec().needs_code, ..Self::default() }
    }
}

/// A rule such as "when an incident of this urgency is assigned to me, use this contact method after this delay." A
/// rule for any occasion other than a page sends a purely informational message.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NotificationRule {
    pub id: NotificationRuleId,
    #[serde(default, skip_serializing_if = "is_default")]
    pub on: Occasion,
    /// The urgency of the incidents that the rule applies to. Always high for shift rules.
    pub urgency: Urgency,
    /// The delay between the page and the notification. For a shift rule, this is instead how long before the shift
    /// change the notification is sent.
    pub delay: Duration,
    /// One of the same user's contact methods.
    pub contact_method: ContactMethodId,
}

/// The event that triggers a notification rule.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "snake_case")]
pub enum Occasion {
    #[default]
    Page,
    /// Someone else acknowledges an incident that was assigned to the user.
    Acknowledged,
    /// Someone else, or an alert source, resolves an incident that was assigned to the user.
    Resolved,
    ShiftStart,
    ShiftEnd,
    /// Both the start and the end of a shift.
    Handoff,
}

impl Occasion {
    pub fn is_about_shifts(self) -> bool {
        matches!(self, Self::ShiftStart | Self::ShiftEnd | Self::Handoff)
    }
}

/// The maximum combined size of an encrypted address and secret, in bytes. It is large enough for the longest
/// address, a secret and the encryption overhead.
const SEALED_BYTES_MAX: usize = 16 << 10;

/// The label of the contact method that is created automatically for a new user's email address.
pub const DEFAULT_EMAIL_LABEL: &str = "Default";

/// The address of a console contact method.
pub const CONSOLE_ADDRESS: &str = "console";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "lowercase")]
pub enum Urgency {
    /// Urgent enough to wake someone up.
    High,
    /// Can wait.
    Low,
}

impl Urgency {
    pub const BOTH: [Urgency; 2] = [Self::High, Self::Low];

    /// Returns the name that PagerDuty uses for this urgency.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::High => "high",
            Self::Low => "low",
        }
    }
}
