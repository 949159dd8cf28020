//! Event rules, and tests of what they would do with an event; additions of `pd`.

use std::collections::BTreeMap;

use pd_base::fields::is_default;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::incident::{Hold, Urgency};
use super::reference::{Reference, ReferenceInput};
use crate::tolerant::OrUnknown;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EventRule {
    /// Unique in its list.
    pub name: String,
    /// When it applies. Default: always.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<String>,
    #[serde(default)]
    pub disabled: bool,
    /// Whether later rules are skipped when it applies.
    #[serde(default)]
    pub stop: bool,
    #[serde(default)]
    pub actions: RuleActions,
    /// Only in responses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counts: Option<RuleCounts>,
    /// Only record what it would do.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shadow: bool,
}

named! { Kind::EventRule: EventRule; }

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RuleActions {
    /// Only count the event.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub drop: bool,
    /// Record the alert, and page nobody.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suppress: bool,
    /// Seconds after which it pages if it still fires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pause: Option<u64>,
    /// The service that gets the event; global rules only.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub route_to: Option<ReferenceInput>,
    /// `critical`, `error`, `warning` or `info`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<ReferenceInput>,
    /// Fields to overwrite, each with a template.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub set: BTreeMap<String, String>,
    /// The template of a note on the incident.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// Effects of a rule that no incident shows.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RuleCounts {
    pub dropped: u64,
    /// Number of events for which it could not be evaluated.
    pub failed: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<String>,
    /// ISO 8601.
    #[serde(default)]
    pub last_at: Option<String>,
    /// Number of events that it matched in shadow.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shadowed: u64,
}

/// The body of `POST /event_rules/test`: an event as it would be sent to `/v2/enqueue`.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct RouteTest {
    pub event: Value,
}

/// Where an event would go, and why.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Route {
    /// `opens`, `joins`, `repeats`, `acknowledges`, `resolves`, `drops` or `nothing`.
    pub outcome: String,
    /// The same in words.
    pub summary: String,
    /// The service that would get it.
    pub service: Reference,
    pub integration: Reference,
    pub dedup_key: String,
    /// The incident that it would open, join or change.
    pub incident: Option<RouteIncident>,
    /// Who would be paged, by name.
    pub pages: Vec<String>,
    /// The result of each rule, in order.
    pub steps: Vec<RouteStep>,
    /// Entries that would be added to the timeline, in order.
    pub timeline: Vec<String>,
}

named! { Route: "route", "routes"; }

/// The incident that an event would open or change.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct RouteIncident {
    /// Null: it would be a new one.
    pub existing: Option<Reference>,
    pub title: String,
    pub urgency: OrUnknown<Urgency>,
    /// By name.
    pub priority: Option<String>,
    /// Why nobody would be paged for the time being.
    pub hold: Option<Hold>,
}

/// The result of one rule.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RouteStep {
    /// `global` or `service`.
    pub scope: String,
    pub rule: String,
    /// `applied`, `not_matched`, `disabled`, `failed` or `passed_over`.
    pub outcome: String,
    /// What it did, or why not.
    pub detail: String,
}
