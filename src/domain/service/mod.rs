//! Services and their integrations, which determine where events are received and how they are handled.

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
use pd_base::kind::{EVENTS_V2, Kind};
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

/// A system or component that can fail, and that on-call users are responsible for.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Service {
    pub id: ServiceId,
    /// Unique, at most 255 characters.
    pub name: Arc<str>,
    pub description: Option<Arc<str>>,
    /// A disabled service records events but does not open incidents.
    pub disabled: bool,
    pub escalation_policy: PolicyId,
    pub urgency_rule: UrgencyRule,
    /// How long after an acknowledgment the incident is triggered again, or `None` to disable the timeout.
    pub acknowledgement_timeout: Option<Duration>,
    /// How long an incident stays open before it is resolved automatically, or `None` to disable the timeout.
    pub auto_resolve_timeout: Option<Duration>,
    /// How often users are reminded of an incident that they acknowledged, or `None` to disable reminders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reminder_interval: Option<Duration>,
    /// Whether acknowledged incidents are handed over when the acknowledging users' shift ends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hand_over: bool,
    /// If an alert triggers again within this time after its incident was resolved, that incident is reopened. If
    /// `None`, a new incident is always opened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reopen_within: Option<Duration>,
    /// The service's support hours. They are set if `urgency_rule` depends on them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub support_hours: Option<SupportHours>,
    /// Urgency changes that are applied to open incidents when support hours begin or end.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scheduled_actions: Vec<ScheduledAction>,
    pub created_at: Timestamp,
    /// How alerts are grouped into incidents. If `None`, each alert opens its own incident.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grouping: Option<Grouping>,
    /// How long an alert must fire before it pages, unless a rule overrides this. If `None`, it pages immediately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_pause: Option<Duration>,
    /// The service's event rules and catch-all actions, or `None` if it has neither.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orchestration: Option<Arc<Orchestration>>,
    /// If true, the orchestration stays configured but is not evaluated.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub orchestration_disabled: bool,
    /// The services and business services that this service depends on, sorted. See [`self::dependency`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub depends_on: Vec<ObjectId>,
    /// The service's integrations, in order of creation.
    pub integrations: Vec<Integration>,
}

impl Object for Service {
    object_fields!(Kind::Service, id: ServiceId, name: name);

    /// Returns the IDs that the service refers to, including those of its own integrations. An alert records only
    /// its integration, so it must be possible to look up the service by integration ID.
    fn references(&self) -> Vec<ObjectId> {
        let integrations = self.integrations.iter().map(|integration| integration.id.object_id());
        integrations
            .chain([self.escalation_policy.object_id()])
            .chain(self.depends_on.iter().copied())
            .collect()
    }
}

impl Service {
    /// Returns the urgency of an incident that opens at `now`. `severity` is `None` if the incident was opened
    /// manually without a severity.
    pub fn urgency(&self, severity: Option<Severity>, now: Timestamp) -> Urgency {
        let (during, outside) = match self.urgency_rule {
            UrgencyRule::Constant(urgency) => return urgency,
            UrgencyRule::SeverityBased => return HoursUrgency::SeverityBased.urgency(severity),
            UrgencyRule::SupportHours { during, outside } => (during, outside),
        };
        let within = self.support_hours.as_ref().is_some_and(|hours| hours.contains(now));
        if within { during.urgency(severity) } else { outside.urgency(severity) }
    }

    /// Returns the next scheduled urgency change for an incident that has this urgency at `now`.
    pub(crate) fn next_urgency_change(&self, urgency: Urgency, now: Timestamp) -> Option<UrgencyChange> {
        support_hours::next_change(self.support_hours.as_ref()?, &self.scheduled_actions, urgency, now)
    }

    pub fn integration(&self, id: IntegrationId) -> Option<&Integration> {
        self.integrations.iter().find(|integration| integration.id == id)
    }

    /// Returns the integration that receives the events which name this service instead of a routing key.
    pub fn events_integration(&self) -> Option<&Integration> {
        self.integrations.iter().min_by_key(|integration| &*integration.kind != EVENTS_V2)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UrgencyRule {
    /// The same urgency for every incident.
    Constant(Urgency),
    /// High for critical and error severities, and low for warning and info.
    SeverityBased,
    SupportHours {
        during: HoursUrgency,
        outside: HoursUrgency,
    },
}

impl UrgencyRule {
    /// Whether the urgency depends on the severity, either always or at certain hours.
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

/// The urgency that applies during or outside support hours.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "snake_case")]
pub enum HoursUrgency {
    High,
    Low,
    /// High for critical and error severities, and low for warning and info. High if there is no severity.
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

/// How a service's alerts are grouped into incidents.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Grouping {
    /// Groups alerts that arrive within this time after the incident opened. If `None`, alerts are grouped until
    /// the incident is resolved.
    Time(Option<Duration>),
    /// Groups alerts whose fields are equal.
    Fields {
        /// The fields to compare, such as `source` and `custom_details.host`.
        fields: Vec<Arc<str>>,
        /// If true, all of the fields must be equal. If false, one equal field is enough.
        all: bool,
        /// The maximum time between two consecutive alerts in a group.
        within: Duration,
    },
}

/// An endpoint through which an alert source sends events to a service.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Integration {
    pub id: IntegrationId,
    pub name: Arc<str>,
    /// PagerDuty's type, such as `events_api_v2_inbound_integration`.
    pub kind: Arc<str>,
    /// The key that alert sources send as `routing_key`.
    pub routing_key: RoutingKey,
    pub vendor: Option<ObjectId>,
    pub created_at: Timestamp,
    #[serde(default, skip_serializing_if = "is_default")]
    pub settings: Arc<Settings>,
    /// If set, only signed requests are accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<SigningSecret>,
    /// The integration's previous routing keys, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_keys: Vec<FormerKey>,
}

/// A routing key that has been replaced by a new one. It is kept after it expires, because events that were
/// accepted before the expiry may still need to be routed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FormerKey {
    pub routing_key: RoutingKey,
    /// Events with this key are rejected from this time on.
    pub until: Timestamp,
}

impl Integration {
    /// Returns the current routing key and all former ones.
    pub fn keys(&self) -> impl Iterator<Item = RoutingKey> {
        std::iter::once(self.routing_key).chain(self.former_keys.iter().map(|former| former.routing_key))
    }

    /// Returns when `key` expired, if it is a former key whose overlap period has ended.
    pub fn key_expired_at(&self, key: RoutingKey, now: Timestamp) -> Option<Timestamp> {
        let former = self.former_keys.iter().find(|former| former.routing_key == key)?;
        (former.until <= now).then_some(former.until)
    }

    pub fn source_kind(&self) -> IntegrationKind {
        IntegrationKind::from_type_name(&self.kind)
    }

    /// Returns the integration's email address in lowercase.
    pub fn email_address(&self) -> Option<String> {
        self.settings.integration_email.as_deref().map(fold_name)
    }
}

/// Returns a lowercase email address as given, and with its domain in Unicode and in Punycode, which is how mail
/// servers send an international domain.
pub fn address_spellings(address: &str) -> Vec<String> {
    let mut spellings = vec![address.to_owned()];
    if let Some((name, domain)) = address.rsplit_once('@') {
        let domains = [url::quirks::domain_to_unicode(domain), url::quirks::domain_to_ascii(domain)];
        spellings.extend(domains.map(|domain| fold_name(&format!("{name}@{domain}"))));
    }
    spellings
}

/// The secret that an alert source signs its requests with.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SigningSecret {
    /// The key that encrypts `text`.
    pub key: SealedKey,
    pub text: Sealed,
}

/// Changes to an integration's settings and secret. `None` leaves a field unchanged.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct IntegrationSetup {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<Arc<Settings>>,
    /// `Some(None)` removes the secret.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub secret: Option<Option<SigningSecret>>,
}
