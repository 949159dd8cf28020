//! Services, integrations, heartbeats, event rules and maintenance windows in configuration files.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DurationValue, Orchestration, SupportingService};

/// A service, identified by its name.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ServiceInFile")]
pub struct Service {
    /// The service's unique name.
    pub name: String,
    /// Free text that describes the service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Record events without opening incidents.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    /// The name of the escalation policy that pages for the service's incidents.
    pub escalation_policy: String,
    /// The urgency of new incidents. `severity_based` is high for critical and error alerts, and low for warning
    /// and info. `support_hours` depends on the time of day. Default: `high`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency: Option<String>,
    /// The urgency during support hours. Required if `urgency` is `support_hours`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub during_support_hours: Option<String>,
    /// The urgency outside support hours. Required if `urgency` is `support_hours`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outside_support_hours: Option<String>,
    /// How long after an acknowledgment an unresolved incident pages again. Default: never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledgement_timeout: Option<DurationValue>,
    /// How long an incident stays open before it is resolved automatically. Default: never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_resolve_timeout: Option<DurationValue>,
    /// How often to remind users of an incident that they acknowledged. At least `1m`. Default: never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reminder_interval: Option<DurationValue>,
    /// Reassign acknowledged incidents to the next on-call user when the acknowledging user's shift ends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hand_over_acknowledged: bool,
    /// Reopen a resolved incident if its alert triggers again within this time, up to `24h`. Default: always open a
    /// new incident.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reopen_within: Option<DurationValue>,
    /// How long an alert must fire before it pages, up to `24h`. Default: page immediately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_pause: Option<DurationValue>,
    /// The service's support hours. Required if `urgency` is `support_hours`, or if `urgency_at_start` or
    /// `urgency_at_end` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub support_hours: Option<SupportHours>,
    /// The urgency that open incidents change to when support hours start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency_at_start: Option<String>,
    /// The urgency that open incidents change to when support hours end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency_at_end: Option<String>,
    /// How to group alerts into incidents. Default: one incident per alert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grouping: Option<Grouping>,
    /// The services and business services that this service depends on. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub depends_on: Option<Vec<SupportingService>>,
    /// The endpoints through which alert sources send events. Existing integrations that are not listed are removed
    /// only by `--prune`. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub integrations: Option<Vec<Integration>>,
    /// Event rules in PagerDuty's format. An empty table removes them. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orchestration: Option<Orchestration>,
    /// The service's event rules, in evaluation order. The list replaces all of its existing rules. Default:
    /// unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event_rules: Option<Vec<Rule>>,
}

/// The weekly hours on which a service's urgency can depend.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SupportHoursInFile")]
pub struct SupportHours {
    /// The IANA time zone for `start` and `end`, such as `Europe/Berlin`.
    pub time_zone: String,
    /// The days of the week that have support hours.
    pub days: Vec<String>,
    /// The time of day at which support hours start, such as `09:00`.
    pub start: String,
    /// The time of day at which support hours end, such as `17:00`.
    pub end: String,
}

/// How a service groups alerts into incidents.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Grouping {
    /// The alert fields that must be equal: `summary`, `source`, `severity`, `component`, `group`, `class` or
    /// `custom_details.NAME`. Default: group by time only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Vec<String>>,
    /// Group alerts if any of the fields are equal, instead of all of them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any: bool,
    /// With `fields`, the maximum time between two alerts in a group. Without, how long after an incident opens new
    /// alerts join it. Up to `24h`. Default: `24h` with `fields`, otherwise until the incident is resolved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within: Option<DurationValue>,
}

/// An integration, identified by its key, or by its name if `key` is omitted.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "IntegrationInFile")]
pub struct Integration {
    /// The integration's name, such as `Prometheus`.
    pub name: String,
    /// The name or PagerDuty ID of the product that sends the alerts, such as `Prometheus`. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vendor: Option<String>,
    /// The format of the incoming alerts. PagerDuty's integration types are also accepted. Default: the vendor's
    /// type, or `events` (Events API v2).
    #[serde(default, rename = "type", skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// The routing key that alert sources authenticate with. Default: unchanged, or generated for a new
    /// integration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The secret that a `grafana`, `sentry` or `github` source signs requests with. Never exported. An empty
    /// string removes it. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// The settings of an `email`, `webhook` or `opsgenie` integration. The table replaces all existing settings.
    /// Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<pd_base::integration::settings::Settings>,
}

/// A heartbeat, identified by its name. It opens an incident when a ping is late.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HeartbeatInFile")]
pub struct Heartbeat {
    /// The heartbeat's unique name.
    pub name: String,
    /// The name of the service on which incidents open. It cannot be changed after the heartbeat is created.
    pub service: String,
    /// The expected time between two pings. At least `10s`. Either `period` or `cron` is required.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub period: Option<DurationValue>,
    /// How late a ping can be. Default: 10% of `period` but at least `1m`, or `5m` with `cron`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace: Option<DurationValue>,
    /// The time allowed from a start ping to the end of the run. Default: unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_runtime: Option<DurationValue>,
    /// Stop expecting pings. Default: unchanged, or `false` for a new heartbeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,
    /// The key that authenticates pings. It cannot be changed. Default: unchanged, or generated for a new
    /// heartbeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// A cron expression for when pings are expected, such as `0 6-23 * * *`. Used instead of `period`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron: Option<String>,
    /// The IANA time zone for `cron`. Default: `UTC`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

/// An event rule. Every matching rule applies, in order.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    /// The rule's name, unique within its list.
    pub name: String,
    /// The condition that an event must match, such as `severity == 'info'`. Default: every event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<String>,
    /// Keep the rule, but do not run it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    /// Skip the remaining rules in this list.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stop: bool,
    /// Discard the event. Cannot be combined with other actions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drop: bool,
    /// Record the alert without paging.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suppress: bool,
    /// Page only if the alert is still open after this delay, up to `24h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pause: Option<DurationValue>,
    /// The name of the service to route the event to. Only allowed in global rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub route: Option<String>,
    /// The severity to give the event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    /// The name of the priority to give a new incident, such as `P1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<String>,
    /// A template for a note to add to the incident.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// Templates that replace event fields, keyed by field: `dedup_key`, `summary`, `source`, `component`, `group`
    /// or `class`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub set: BTreeMap<String, String>,
    /// Run the rule in shadow mode, which records what it would do without applying its actions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shadow: bool,
    /// Also apply this global rule to protected teams. Only admins can change such a rule.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub include_protected_teams: bool,
}

/// A maintenance window, identified by its description. Incidents that open during it page only if they are still
/// open when it ends. A window that has already ended is ignored.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Window {
    /// The reason for the window, such as `Database upgrade`.
    pub description: String,
    /// The names of the services that the window covers. Required unless `when` is set. Default: all services.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
    /// Also apply a window without services to protected teams. Only admins can change such a window.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub include_protected_teams: bool,
    /// An event rule condition that limits the window to matching alerts. Default: every alert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<String>,
    /// The time at which the window starts, in UTC unless it has an offset. Default: unchanged, or now for a new
    /// window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    /// The time at which the window ends, in UTC unless it has an offset. Required unless `weekly` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<String>,
    /// Repeat the window every week.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weekly: Option<Weekly>,
}

/// The weekly recurrence of a maintenance window.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Weekly {
    /// The IANA time zone for `start` and `until`, such as `Europe/Berlin`.
    pub time_zone: String,
    /// The days of the week on which the window starts.
    pub days: Vec<String>,
    /// The time of day at which the window starts, such as `03:00`.
    pub start: String,
    /// The length of each occurrence, from `1m` to `24h`.
    pub duration: DurationValue,
    /// The time after which the window no longer repeats. Default: repeat indefinitely.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}
