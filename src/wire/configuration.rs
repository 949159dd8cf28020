//! The format of the configuration files that `pd apply` reads and `pd export` writes. Objects are referenced by
//! name, so that a file works in any installation. Unknown fields are rejected, to catch typos.
//!
//! Omitting a list leaves the objects of that kind unchanged. An empty list declares that there are none.

mod catalog;
mod duration;
mod plan;
mod policy;
pub mod seconds;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::catalog::{BusinessService, Orchestration, SupportingService, Tag};
pub use self::duration::DurationValue;
pub use self::plan::{Apply, Change, Field, Plan, Rename, ShiftChange, UnmanagedObject};
pub use self::policy::{Level, Policy, Target};
use pd_base::kind::Kind;

use super::rest::forward::ForwardSettings;
use super::webhook::WebhookInFile;

/// Weekday names as they are written in configuration files.
pub const DAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Configuration {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub users: Option<Vec<User>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<Team>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub team_channels: Option<Vec<TeamChannel>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedules: Option<Vec<Schedule>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub escalation_policies: Option<Vec<Policy>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub services: Option<Vec<Service>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub heartbeats: Option<Vec<Heartbeat>>,
    /// The global event rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event_rules: Option<Vec<Rule>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maintenance_windows: Option<Vec<Window>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook_subscriptions: Option<Vec<WebhookInFile>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forwards: Option<Vec<ForwardSettings>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub business_services: Option<Vec<BusinessService>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tags: Option<Vec<Tag>>,
}

impl Configuration {
    /// Whether the configuration contains only schedules and escalation policies.
    pub fn is_on_call_only(&self) -> bool {
        Self { schedules: None, escalation_policies: None, ..self.clone() } == Self::default()
    }
}

/// Returns the object kinds that a file can contain, in the order in which `pd apply` applies them.
///
/// Each kind is paired with the field that identifies its objects. The field is `None` if the order of the objects
/// matters, in which case the whole list is treated as one object.
pub fn kinds() -> impl DoubleEndedIterator<Item = (Kind, Option<&'static str>)> {
    Kind::ALL.iter().filter_map(|kind| {
        let field = match kind {
            Kind::User => Some("email"),
            Kind::Team
            | Kind::TeamChannel
            | Kind::Schedule
            | Kind::Policy
            | Kind::Service
            | Kind::Forward
            | Kind::BusinessService
            | Kind::Heartbeat => Some("name"),
            Kind::Tag => Some("label"),
            Kind::EventRule => None,
            Kind::Window | Kind::Webhook => Some("description"),
            Kind::Calendar | Kind::Feed | Kind::Token | Kind::Priority => return None,
        };
        Some((*kind, field))
    })
}

/// A user in a configuration file, identified by email address.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "UserInFile")]
pub struct User {
    pub email: String,
    pub name: String,
    /// A PagerDuty role, such as `owner`, `admin`, `user`, `limited_user` or `observer`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job_title: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub color: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contact_methods: Option<Vec<ContactMethod>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notification_rules: Option<Vec<NotificationRule>>,
}

/// A contact method in a configuration file, identified by its type and address.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ContactMethodInFile")]
pub struct ContactMethod {
    /// The notification channel, such as `email` or `webhook`.
    #[serde(rename = "type")]
    pub kind: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub label: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub address: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub country_code: Option<u16>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub send_short_email: bool,
    /// Authenticates `pd` to the receiver, for example by signing webhook payloads. Never exported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "NotificationRuleInFile")]
pub struct NotificationRule {
    /// `page` (the default), `acknowledged`, `resolved`, `shift_start`, `shift_end` or `handoff`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// The incident urgency that the rule applies to. Not allowed in shift rules.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub urgency: String,
    /// The label of a contact method, or its type and address, such as `sms +49 151 1`.
    pub contact_method: String,
    /// How long after the page to notify the user, such as `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay: Option<DurationValue>,
    /// How long before the shift starts or ends to notify the user, such as `1d`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<DurationValue>,
}

/// A team in a configuration file, identified by its name. Schedules and escalation policies list the teams
/// that they belong to.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TeamInFile")]
pub struct Team {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The name of its parent team.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<Member>>,
    /// How long before each shift the incoming user receives a test page, such as `4h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_before_shift: Option<DurationValue>,
}

/// A team channel in a configuration file, identified by its name.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TeamChannelInFile")]
pub struct TeamChannel {
    pub name: String,
    /// The channel type, such as `slack` or `email`.
    #[serde(rename = "type")]
    pub kind: String,
    pub address: String,
    /// The access token of an ntfy topic. Never exported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// The names of the schedules whose handoffs are announced here.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub handoffs: Vec<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "MemberInFile")]
pub struct Member {
    /// The user's email address.
    pub user: String,
    /// `manager` (the default), `responder` or `observer`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
}

/// A schedule in a configuration file, identified by its name.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ScheduleInFile")]
pub struct Schedule {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    pub time_zone: String,
    /// The names of the teams that the schedule belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<String>>,
    /// The layers, from lowest to highest precedence.
    #[serde(default)]
    pub layers: Vec<Layer>,
}

/// A schedule layer, identified by its name. Layers with the same name are matched by their order.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "LayerInFile")]
pub struct Layer {
    pub name: String,
    /// The email addresses of the users, in rotation order.
    pub users: Vec<String>,
    /// The start of one of the first user's shifts, in local time or with a UTC offset.
    pub rotation_start: String,
    /// The length of a shift, such as `7d`.
    pub turn: DurationValue,
    /// When the layer takes effect. Default: unchanged for an existing layer, or now for a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restrictions: Vec<Restriction>,
    /// Whether only Monday to Friday count toward a shift's length. Weekends belong to Friday's shift.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub working_days: bool,
    /// The time zone for the layer's times and restrictions. Default: the schedule's time zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RestrictionInFile")]
pub struct Restriction {
    /// The day of the week, such as `monday`. Default: every day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub day: Option<String>,
    /// The start time, such as `09:00`.
    pub start: String,
    /// How long the layer is active, such as `8h`.
    pub duration: DurationValue,
}

/// A service in a configuration file, identified by its name. Omitted lists are left unchanged, and other
/// omitted fields are reset to their defaults.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ServiceInFile")]
pub struct Service {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    /// The name of the escalation policy.
    pub escalation_policy: String,
    /// `high` (the default), `low`, `severity_based`, or `support_hours`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency: Option<String>,
    /// The urgency during support hours if `urgency` is `support_hours`: `high`, `low` or `severity_based`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub during_support_hours: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outside_support_hours: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledgement_timeout: Option<DurationValue>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_resolve_timeout: Option<DurationValue>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reminder_interval: Option<DurationValue>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hand_over_acknowledged: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reopen_within: Option<DurationValue>,
    /// How long an alert must fire before it pages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_pause: Option<DurationValue>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub support_hours: Option<SupportHours>,
    /// The new urgency of open incidents when support hours start: `high` or `low`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency_at_start: Option<String>,
    /// The new urgency of open incidents when support hours end: `high` or `low`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency_at_end: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grouping: Option<Grouping>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub depends_on: Option<Vec<SupportingService>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub integrations: Option<Vec<Integration>>,
    /// Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orchestration: Option<Orchestration>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event_rules: Option<Vec<Rule>>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SupportHoursInFile")]
pub struct SupportHours {
    pub time_zone: String,
    /// The days of the week, such as `monday`.
    pub days: Vec<String>,
    pub start: String,
    pub end: String,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Grouping {
    /// The fields to group alerts by. If omitted, alerts are grouped by time only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Vec<String>>,
    /// Whether to group alerts if any of the fields match, instead of all of them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any: bool,
    /// The grouping window. Default: one day if `fields` is set, otherwise until the incident is resolved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within: Option<DurationValue>,
}

/// An integration in a configuration file, identified by its key, or by its name if `key` is omitted.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "IntegrationInFile")]
pub struct Integration {
    pub name: String,
    /// A vendor's name or ID. Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vendor: Option<String>,
    /// A PagerDuty integration type. Default: the vendor's type, or Events API v2 if there is no vendor.
    #[serde(default, rename = "type", skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// The routing key. Generated if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The secret that the alert source signs requests with. Never exported. An empty string removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<pd_base::integration::settings::Settings>,
}

/// A heartbeat in a configuration file, identified by its name.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HeartbeatInFile")]
pub struct Heartbeat {
    pub name: String,
    /// The name of the service. It cannot be changed after the heartbeat is created.
    pub service: String,
    /// Expected time between two pings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub period: Option<DurationValue>,
    /// How late a ping can be. Default: 10% of `period` but at least a minute, or five minutes with `cron`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace: Option<DurationValue>,
    /// Time allowed from a start ping to the end of the run. Default: unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_runtime: Option<DurationValue>,
    /// Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,
    /// The key that authenticates pings. Generated if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// A cron expression for when pings are expected, such as `0 6-23 * * *`. Used instead of `period`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron: Option<String>,
    /// The time zone for `cron`. Default: UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    pub name: String,
    /// The condition that an event must match. If omitted, the rule matches every event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stop: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drop: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suppress: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pause: Option<DurationValue>,
    /// The name of the service to route the event to. Only allowed in global rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub route: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    /// The name of a priority, such as `P1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub set: BTreeMap<String, String>,
    /// Run the rule in shadow mode, which records what it would do without applying its actions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shadow: bool,
}

/// A maintenance window in a configuration file, identified by its description.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Window {
    pub description: String,
    /// The names of the services that the window covers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weekly: Option<Weekly>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Weekly {
    pub time_zone: String,
    pub days: Vec<String>,
    pub start: String,
    pub duration: DurationValue,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}
