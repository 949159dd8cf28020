//! Event rules, and dry runs that show how they would handle an event. These are `pd` extensions.

use std::collections::BTreeMap;

use pd_base::fields::is_default;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::incident::{Hold, Urgency};
use super::reference::{Reference, ReferenceInput};
use crate::tolerant::OrUnknown;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EventRule {
    /// Must be unique within the list of rules.
    pub name: String,
    /// The condition that an event must match. If omitted, the rule matches every event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<String>,
    #[serde(default)]
    pub disabled: bool,
    /// Whether to skip the remaining rules if this rule matches.
    #[serde(default)]
    pub stop: bool,
    #[serde(default)]
    pub actions: RuleActions,
    /// Statistics for the rule. Present only in responses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counts: Option<RuleCounts>,
    /// Run the rule in shadow mode, which records what it would do without applying its actions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shadow: bool,
    /// Also apply this global rule to protected teams. Only admins can change such a rule.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub include_protected_teams: bool,
}

named! { Kind::EventRule: EventRule; }

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RuleActions {
    /// Discard the event. It is counted, but does not create an alert.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub drop: bool,
    /// Record the alert without paging.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suppress: bool,
    /// Page only if the alert is still open after this many seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pause: Option<u64>,
    /// The service to route the event to. Only allowed in global rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub route_to: Option<ReferenceInput>,
    /// `critical`, `error`, `warning` or `info`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<ReferenceInput>,
    /// The event fields to overwrite, as a map from field name to template.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub set: BTreeMap<String, String>,
    /// A template for a note to add to the incident.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// Counters for the effects of a rule that are not visible on any incident.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RuleCounts {
    pub dropped: u64,
    /// The number of events for which the rule could not be evaluated.
    pub failed: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<String>,
    /// When the most recent event was counted, in ISO 8601 format.
    #[serde(default)]
    pub last_at: Option<String>,
    /// The number of events that the rule matched in shadow mode.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shadowed: u64,
}

/// The body of `POST /event_rules/test`: an event as it would be sent to `/v2/enqueue`.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RouteTest {
    pub event: Value,
}

/// How an event would be routed, and why.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Route {
    /// `opens`, `joins`, `repeats`, `acknowledges`, `resolves`, `drops` or `nothing`.
    pub outcome: String,
    /// A human-readable description of the outcome.
    pub summary: String,
    /// The service that would receive the event.
    pub service: Reference,
    pub integration: Reference,
    pub dedup_key: String,
    /// The incident that the event would open, join or update.
    pub incident: Option<RouteIncident>,
    /// The names of the users who would be paged.
    pub pages: Vec<String>,
    /// The result of each rule, in order.
    pub steps: Vec<RouteStep>,
    /// Entries that would be added to the timeline, in order.
    pub timeline: Vec<String>,
    /// The timestamps that appear in `summary` and `timeline`, so that clients can display them in local
    /// time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentioned_times: Vec<String>,
}

named! { Route: "route", "routes"; }

/// The incident that an event would open or change.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RouteIncident {
    /// The existing incident, or null if the event would open a new one.
    pub existing: Option<Reference>,
    pub title: String,
    pub urgency: OrUnknown<Urgency>,
    /// The name of the priority.
    pub priority: Option<String>,
    /// Why the incident would be held instead of paging anyone.
    pub hold: Option<Hold>,
}

/// The result of one rule.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RouteStep {
    /// `global` or `service`.
    pub scope: String,
    pub rule: String,
    /// `applied`, `not_matched`, `disabled`, `failed` or `passed_over`.
    pub outcome: String,
    /// What the rule did, or why it was not applied.
    pub detail: String,
}
