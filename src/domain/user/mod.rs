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
    /// Seals this user's personal data.
    pub key: SealedKey,
    /// At most 100 characters.
    pub name: Arc<str>,
    /// For logging in and for naming the user; unique by its fingerprint.
    pub email: Sealed,
    pub role: Role,
    /// An IANA time zone.
    pub time_zone: Arc<str>,
    pub job_title: Option<Arc<str>>,
    pub description: Option<Arc<str>>,
    /// A colour name, for schedules.
    pub color: Arc<str>,
    pub created_at: Timestamp,
    /// In order of creation.
    pub contact_methods: Vec<ContactMethod>,
    /// In order of creation.
    pub notification_rules: Vec<NotificationRule>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub preferences: Preferences,
}

/// What a user is told besides pages.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Preferences {
    /// No notices of changed shifts, and no summaries at handoffs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mutes_shift_notices: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subscriptions: Vec<Subscription>,
}

impl Object for User {
    object_fields!(Kind::User, id: UserId, name: name);

    /// The e-mail address, regardless of case.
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
    /// All rights; an admin cannot delete an owner.
    Owner,
    /// All rights.
    Admin,
    /// "Manager": PagerDuty's default.
    User,
    /// "Responder".
    LimitedUser,
    /// Read only.
    Observer,
    /// Read only.
    ReadOnlyUser,
    /// Read only, and not everything.
    ReadOnlyLimitedUser,
    /// In PagerDuty, teams give the rights.
    RestrictedAccess,
}

/// An address of a user.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ContactMethod {
    pub id: ContactMethodId,
    pub channel: Channel,
    /// Such as `Work` or `Default`.
    pub label: Arc<str>,
    /// As its channel needs it: an e-mail address, a URL, a telephone number, …
    pub address: Sealed,
    /// Telephone numbers only.
    pub country_code: Option<u16>,
    /// E-mail only: send a short text.
    pub send_short_email: bool,
    /// Proves the sender to the receiver: signs a webhook's bodies, for example.
    pub secret: Option<Sealed>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub health: ContactHealth,
}

impl ContactMethod {
    /// Releases before 0.4.0 stored addresses of any size. Pages skip these, because they would not fit in a journal entry.
    pub fn is_oversized(&self) -> bool {
        self.address.text.len() + self.secret.as_ref().map_or(0, |secret| secret.text.len())
            > SEALED_BYTES_MAX
    }
}

/// What is known of whether messages reach a contact method. Times are to the hour, except for those of tests.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ContactHealth {
    /// When a provider last accepted one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_at: Option<Timestamp>,
    /// Why the last one failed; `None`: it was sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Arc<str>>,
    /// Whether that one may have arrived all the same.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unconfirmed: bool,
    /// Whether its owner has not yet shown that messages arrive there, by a code or an answer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unverified: bool,
    /// When its owner last answered a test that was sent there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_answered_at: Option<Timestamp>,
    /// What its owner has last asked of the provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consent: Option<ConsentChange>,
}

impl ContactHealth {
    /// Whether the last message has certainly not arrived.
    pub fn has_failed(&self) -> bool {
        self.failure.is_some() && !self.is_unconfirmed
    }

    /// Since when the provider blocks messages, because its owner has texted STOP.
    pub fn opted_out_at(&self) -> Option<Timestamp> {
        self.consent.filter(|it| it.consent == Consent::Withdrawn).map(|it| it.at)
    }

    /// Whether a test that was sent there at this time has been answered.
    pub fn has_answered_test(&self, sent_at: Timestamp) -> bool {
        self.test_answered_at.is_some_and(|at| at >= sent_at)
    }

    /// The health of a new address.
    pub(crate) fn initial(channel: Channel) -> Self {
        Self { unverified: channel.spec().needs_code, ..Self::default() }
    }
}

/// "When an incident of this urgency is assigned to me, use this contact method after that delay." Other
/// occasions only inform.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NotificationRule {
    pub id: NotificationRuleId,
    #[serde(default, skip_serializing_if = "is_default")]
    pub on: Occasion,
    /// Of the incidents it applies to; for shifts always high.
    pub urgency: Urgency,
    /// After the page, or before the change of shifts.
    pub delay: Duration,
    /// One of the same user's.
    pub contact_method: ContactMethodId,
}

/// What a notification rule is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "snake_case")]
pub enum Occasion {
    #[default]
    Page,
    /// Somebody else acknowledges an incident that was assigned to the user.
    Acknowledged,
    /// Somebody else, or monitoring, resolves such an incident.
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

/// Leaves room for the encryption of the longest address and a secret.
const SEALED_BYTES_MAX: usize = 16 << 10;

/// The label of the contact method that a new user gets for the account's email.
pub const DEFAULT_EMAIL_LABEL: &str = "Default";

/// Address of the terminal.
pub const CONSOLE_ADDRESS: &str = "console";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "lowercase")]
pub enum Urgency {
    /// Wakes somebody up.
    High,
    /// Can wait.
    Low,
}

impl Urgency {
    pub const BOTH: [Urgency; 2] = [Self::High, Self::Low];

    /// As PagerDuty spells it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::High => "high",
            Self::Low => "low",
        }
    }
}
