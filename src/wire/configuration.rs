//! Configuration files: `pd apply` reads them, `pd export` writes them. Objects are referenced by name, so that a file
//! works in every installation. Unknown fields are refused, to catch misspelt ones.
//!
//! An omitted list leaves the objects of its kind unchanged; an empty one says that there are none.

mod plan;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::plan::{Apply, Change, Field, Plan, Rename, ShiftChange, UnmanagedObject};
use pd_base::fields::is_default;
use pd_base::kind::Kind;

use super::rest::forward::ForwardSettings;
use super::webhook::WebhookInFile;

/// Days of the week in files.
pub const DAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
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
    /// Global rules only.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event_rules: Option<Vec<Rule>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maintenance_windows: Option<Vec<Window>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook_subscriptions: Option<Vec<WebhookInFile>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forwards: Option<Vec<ForwardSettings>>,
}

impl Configuration {
    /// Whether it has nothing but schedules and escalation policies.
    pub fn is_on_call_only(&self) -> bool {
        Self { schedules: None, escalation_policies: None, ..self.clone() } == Self::default()
    }
}

/// The kinds that files hold, in the order of `pd apply`, each with the field that identifies an object. `None`: the
/// list is one object, because its order matters.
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
            | Kind::Heartbeat => Some("name"),
            Kind::EventRule => None,
            Kind::Window | Kind::Webhook => Some("description"),
            Kind::Calendar | Kind::Feed | Kind::Token | Kind::Priority => return None,
        };
        Some((*kind, field))
    })
}

/// Identified by its e-mail address.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct User {
    pub email: String,
    pub name: String,
    /// `owner`, `admin`, `user`, `limited_user`, `observer` and PagerDuty's other roles.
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

/// Identified by its type and address.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ContactMethod {
    /// The channel: `email`, `webhook`, …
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
    /// Proves the sender to the receiver: signs a webhook's bodies, for example. Never exported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NotificationRule {
    /// `page` (the default), `acknowledged`, `resolved`, `shift_start`, `shift_end` or `handoff`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// Of incidents; shifts have none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub urgency: String,
    /// The label of a contact method, or its type and address: `sms +49 151 1`.
    pub contact_method: String,
    /// After the page: `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay: Option<DurationValue>,
    /// Before the shift starts or ends: `1d`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<DurationValue>,
}

/// Identified by its name. Schedules and escalation policies name their teams.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Team {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<Member>>,
    /// So long before each shift, its user gets a test page: `4h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_before_shift: Option<DurationValue>,
}

/// Identified by its name.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TeamChannel {
    pub name: String,
    /// `slack`, `email`, …
    #[serde(rename = "type")]
    pub kind: String,
    pub address: String,
    /// The access token of an ntfy topic. Never exported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// An e-mail address.
    pub user: String,
    /// `manager` (the default), `responder` or `observer`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
}

/// Identified by its name.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schedule {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    pub time_zone: String,
    /// Names of its teams.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<String>>,
    /// From the lowest to the highest.
    #[serde(default)]
    pub layers: Vec<Layer>,
}

/// Identified by its name; layers of the same name by their order.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Layer {
    pub name: String,
    /// E-mail addresses.
    pub users: Vec<String>,
    /// When a turn of the first user starts: local time, or with an offset.
    pub rotation_start: String,
    /// Length of a turn: `7d`.
    pub turn: DurationValue,
    /// When it takes effect. Default: unchanged, or now if it is new.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restrictions: Vec<Restriction>,
    /// Whether turns count Monday to Friday only; a weekend belongs to the turn of its Friday.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub working_days: bool,
    /// Of its times and restrictions. Default: the schedule's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restriction {
    /// `monday`. Default: every day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub day: Option<String>,
    /// `09:00`
    pub start: String,
    /// `8h`
    pub duration: DurationValue,
}

/// Identified by its name.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub num_loops: u8,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hand_off_always: bool,
    /// Names of its teams.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<String>>,
    #[serde(default)]
    pub levels: Vec<Level>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Level {
    /// How long to wait for an acknowledgement.
    pub delay: DurationValue,
    pub targets: Vec<Target>,
    /// Names of the team channels in which it posts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub round_robin: bool,
}

/// Either a user or a schedule.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Target {
    /// An e-mail address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// A name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
}

/// Identified by its name. An omitted field gets its default, except for lists.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Service {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    /// A name.
    pub escalation_policy: String,
    /// `high` (the default), `low`, `severity_based`, or `support_hours`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency: Option<String>,
    /// For `support_hours`: `high`, `low` or `severity_based`.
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
    /// New urgency of open incidents when support hours start or end: `high` or `low`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency_at_start: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency_at_end: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grouping: Option<Grouping>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub integrations: Option<Vec<Integration>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event_rules: Option<Vec<Rule>>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SupportHours {
    pub time_zone: String,
    /// `monday` …
    pub days: Vec<String>,
    pub start: String,
    pub end: String,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Grouping {
    /// Default: group by time alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Vec<String>>,
    /// Whether one equal field suffices, rather than all.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any: bool,
    /// Default: until the incident is resolved; with fields: a day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within: Option<DurationValue>,
}

/// Identified by its key, or by its name if it has none.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Integration {
    pub name: String,
    /// PagerDuty's types. Default: Events API V2.
    #[serde(default, rename = "type", skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Generated if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// What its sender signs with; never exported. An empty text removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<pd_base::integration::settings::Settings>,
}

/// Identified by its name.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Heartbeat {
    pub name: String,
    /// A name; fixed once the heartbeat exists.
    pub service: String,
    /// Expected time between two pings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub period: Option<DurationValue>,
    /// Default: a tenth of the period, at least a minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace: Option<DurationValue>,
    /// Time allowed from a start ping to the end of the run. Default: unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_runtime: Option<DurationValue>,
    /// Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,
    /// Generated if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// When pings are expected, instead of a period: `0 6-23 * * *`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron: Option<String>,
    /// Of `cron`. Default: UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    pub name: String,
    /// Default: always.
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
    /// The name of a service; global rules only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub route: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    /// `P1` …
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub set: BTreeMap<String, String>,
    /// Only record what it would do.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shadow: bool,
}

/// Identified by its description.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Window {
    pub description: String,
    /// By name.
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

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Weekly {
    pub time_zone: String,
    pub days: Vec<String>,
    pub start: String,
    pub duration: DurationValue,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}

/// `90s`, `5m`, `8h`, `7d`, `1h 30m`, or a number of seconds.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum DurationValue {
    Seconds(u64),
    Text(String),
}

impl Default for DurationValue {
    fn default() -> Self {
        Self::Seconds(0)
    }
}
