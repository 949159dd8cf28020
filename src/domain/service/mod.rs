//! Services and their integrations: where events come in, and what happens with them.

pub mod business_service;
pub mod cron;
pub mod dependency;
pub mod heartbeat;
pub mod maintenance;
pub mod support_hours;
pub mod vendor;

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::{is_default, present};
use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::Settings;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::VariantArray;

use self::support_hours::{ScheduledAction, SupportHours, UrgencyChange};
use super::event::Severity;
use super::id::{IntegrationId, ObjectId, PolicyId, ServiceId};
use super::user::Urgency;
use crate::event::orchestration::Orchestration;
use crate::event::routing_key::RoutingKey;
use crate::object::sealed::{Sealed, SealedKey};
use crate::object::{Object, fold_name, object_fields};

/// The name of the service on which `pd` reports its own problems.
pub const OWN_SERVICE: &str = "pd";

/// Something that can fail, and that users are responsible for.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Service {
    pub id: ServiceId,
    /// Unique, at most 255 characters.
    pub name: Arc<str>,
    pub description: Option<Arc<str>>,
    /// A disabled service records events and opens no incident.
    pub disabled: bool,
    pub escalation_policy: PolicyId,
    pub urgency_rule: UrgencyRule,
    /// An acknowledged incident is triggered again after this time. `None`: never.
    pub acknowledgement_timeout: Option<Duration>,
    /// An open incident is resolved automatically after this time. `None`: never.
    pub auto_resolve_timeout: Option<Duration>,
    /// How often those who acknowledged an incident are reminded of it. `None`: never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reminder_interval: Option<Duration>,
    /// Hand over acknowledged incidents when the shift of those who acknowledged ends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hand_over: bool,
    /// A trigger within this time after its alert's incident was resolved reopens that incident. `None`: it opens a new
    /// one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reopen_within: Option<Duration>,
    /// Set if `urgency_rule` needs them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub support_hours: Option<SupportHours>,
    /// Changes of open incidents' urgency when support hours begin and end.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scheduled_actions: Vec<ScheduledAction>,
    pub created_at: Timestamp,
    /// Which alerts join one incident; `None`: each has its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grouping: Option<Grouping>,
    /// How long an alert must fire before it pages, unless a rule says otherwise. `None`: it pages at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_pause: Option<Duration>,
    /// `None`: it has no rules and no catch-all actions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orchestration: Option<Arc<Orchestration>>,
    /// Whether the orchestration is kept but skipped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub orchestration_disabled: bool,
    /// Services and business services, sorted; see [`self::dependency`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub depends_on: Vec<ObjectId>,
    /// In order of creation.
    pub integrations: Vec<Integration>,
}

impl Object for Service {
    object_fields!(Kind::Service, id: ServiceId, name: name);

    /// Includes its integrations, because alerts refer only to these.
    fn references(&self) -> Vec<ObjectId> {
        let integrations = self.integrations.iter().map(|integration| integration.id.object_id());
        integrations
            .chain([self.escalation_policy.object_id()])
            .chain(self.depends_on.iter().copied())
            .collect()
    }
}

impl Service {
    /// The urgency of an incident that opens at `now` with this severity; `None`: opened by hand without one.
    pub fn urgency(&self, severity: Option<Severity>, now: Timestamp) -> Urgency {
        let (during, outside) = match self.urgency_rule {
            UrgencyRule::Constant(urgency) => return urgency,
            UrgencyRule::SeverityBased => return HoursUrgency::SeverityBased.urgency(severity),
            UrgencyRule::SupportHours { during, outside } => (during, outside),
        };
        let within = self.support_hours.as_ref().is_some_and(|hours| hours.contains(now));
        if within { during.urgency(severity) } else { outside.urgency(severity) }
    }

    /// The next change for an incident that has this urgency at `now`.
    pub(crate) fn next_urgency_change(&self, urgency: Urgency, now: Timestamp) -> Option<UrgencyChange> {
        support_hours::next_change(self.support_hours.as_ref()?, &self.scheduled_actions, urgency, now)
    }

    pub fn integration(&self, id: IntegrationId) -> Option<&Integration> {
        self.integrations.iter().find(|integration| integration.id == id)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UrgencyRule {
    /// The same for all.
    Constant(Urgency),
    /// Critical and error are high, warning and info low.
    SeverityBased,
    SupportHours {
        during: HoursUrgency,
        outside: HoursUrgency,
    },
}

impl UrgencyRule {
    /// Whether the urgency depends on the severity, at least at some hours.
    pub(crate) fn follows_severity(self) -> bool {
        match self {
            Self::Constant(_) => false,
            Self::SeverityBased => true,
            Self::SupportHours { during, outside } => {
                [during, outside].contains(&HoursUrgency::SeverityBased)
            }
        }
    }
}

/// Urgency within support hours, or outside of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "snake_case")]
pub enum HoursUrgency {
    High,
    Low,
    /// Critical and error are high, warning and info low; without a severity it is high.
    SeverityBased,
}

impl HoursUrgency {
    fn urgency(self, severity: Option<Severity>) -> Urgency {
        match (self, severity) {
            (Self::High, _) => Urgency::High,
            (Self::Low, _) | (Self::SeverityBased, Some(Severity::Warning | Severity::Info)) => Urgency::Low,
            (Self::SeverityBased, Some(Severity::Critical | Severity::Error) | None) => Urgency::High,
        }
    }
}

/// Which alerts of a service join one incident.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Grouping {
    /// Alerts within this time after the incident was opened; `None`: until it is resolved.
    Time(Option<Duration>),
    /// Alerts with equal fields.
    Fields {
        /// Such as `source` and `custom_details.host`.
        fields: Vec<Arc<str>>,
        /// Whether all fields must be equal, rather than any.
        all: bool,
        /// Maximum time between an alert and the one before it.
        within: Duration,
    },
}

/// A way for events to reach a service.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Integration {
    pub id: IntegrationId,
    pub name: Arc<str>,
    /// PagerDuty's type, such as `events_api_v2_inbound_integration`.
    pub kind: Arc<str>,
    /// Senders put it into `routing_key`.
    pub routing_key: RoutingKey,
    pub vendor: Option<ObjectId>,
    pub created_at: Timestamp,
    #[serde(default, skip_serializing_if = "is_default")]
    pub settings: Arc<Settings>,
    /// If it has one, only signed requests are accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<SigningSecret>,
    /// Keys that it had before, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_keys: Vec<FormerKey>,
}

/// A routing key that was replaced. It stays known after its end, for the events that were accepted before.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FormerKey {
    pub routing_key: RoutingKey,
    /// Events with it are refused from this time on.
    pub until: Timestamp,
}

impl Integration {
    /// The present key, and the former ones.
    pub fn keys(&self) -> impl Iterator<Item = RoutingKey> {
        std::iter::once(self.routing_key).chain(self.former_keys.iter().map(|former| former.routing_key))
    }

    /// When this key has ended, if it is a former one whose overlap is over.
    pub fn key_expired_at(&self, key: RoutingKey, now: Timestamp) -> Option<Timestamp> {
        let former = self.former_keys.iter().find(|former| former.routing_key == key)?;
        (former.until <= now).then_some(former.until)
    }

    pub fn source_kind(&self) -> IntegrationKind {
        IntegrationKind::from_type_name(&self.kind)
    }

    /// Its mail address, in lower case.
    pub fn email_address(&self) -> Option<String> {
        self.settings.integration_email.as_deref().map(fold_name)
    }
}

/// What a sender signs its requests with.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SigningSecret {
    /// Seals the text.
    pub key: SealedKey,
    pub text: Sealed,
}

/// A change of an integration's settings and secret. `None` leaves a field unchanged.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct IntegrationSetup {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<Arc<Settings>>,
    /// `Some(None)` removes it.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub secret: Option<Option<SigningSecret>>,
}
