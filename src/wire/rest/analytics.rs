//! PagerDuty's aggregated analytics. Durations are in whole seconds. A mean or percentile is null if there is no
//! data.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::incident::Urgency;

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AnalyticsRequest {
    pub filters: AnalyticsFilters,
    /// The time zone for day, week and month boundaries, and for timestamps without an offset. Default: UTC.
    pub time_zone: Option<String>,
    /// Default: `desc`.
    pub order: Option<SortOrder>,
    /// The field to sort the rows by.
    pub order_by: Option<String>,
    /// Splits each row by the day, week or month in which the incidents opened. Only for incident metrics.
    pub aggregate_unit: Option<AggregateUnit>,
}

/// Filters for an analytics request. Unknown filters are rejected, because ignoring them would produce
/// incorrect results.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AnalyticsFilters {
    /// Incidents opened at or after this time. Default: 30 days before the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_at_start: Option<String>,
    /// Incidents opened before this time, at most a year after the start. Default: now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_at_end: Option<String>,
    /// An alias for `created_at_start`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub date_range_start: Option<String>,
    /// An alias for `created_at_end`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub date_range_end: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub urgency: Option<Urgency>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub team_ids: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_ids: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub escalation_policy_ids: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub responder_ids: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority_ids: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority_names: Option<Vec<String>>,
    /// A major incident has one of the two highest priorities, or more than one engaged user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub major: Option<bool>,
    /// Accepted for compatibility with PagerDuty. No incidents match `true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pd_advance_used: Option<bool>,
    /// Misspelled as in PagerDuty; `min_acknowledgements` also works.
    #[serde(alias = "min_acknowledgements", skip_serializing_if = "Option::is_none")]
    pub min_ackowledgements: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_timeout_escalations: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_manual_escalations: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SortOrder {
    Asc,
    Desc,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AggregateUnit {
    Day,
    /// Weeks start on Monday.
    Week,
    Month,
}

/// The result rows, together with the request parameters that produced them.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "{Row}Result")]
pub struct Analytics<Row> {
    pub data: Vec<Row>,
    #[serde(flatten)]
    pub request: AnalyticsRequest,
}

/// The values that a row is grouped by. Fields that the endpoint does not group by are omitted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RowKey {
    /// The local time at which the row's day, week or month begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub range_start: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub responder_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub responder_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub team_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub team_id: Option<String>,
}

/// An interruption is a notification that paged a user; pages that arrive together count once. Hours are in the user's time zone.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct EffortMetrics {
    pub total_interruptions: u64,
    /// Interruptions from Monday to Friday between 08:00 and 18:00 in the user's time zone.
    pub total_business_hour_interruptions: u64,
    /// Interruptions outside both business hours and sleep hours.
    pub total_off_hour_interruptions: u64,
    /// Interruptions between 22:00 and 08:00 in the user's time zone.
    pub total_sleep_hour_interruptions: u64,
    pub total_notifications: u64,
    /// The total time from when a user acknowledged or joined an incident until it was resolved.
    pub total_engaged_seconds: u64,
}

/// One row of incident metrics. Grouping fields that the endpoint does not use are omitted.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct IncidentMetrics {
    #[serde(flatten)]
    pub key: RowKey,
    #[serde(flatten)]
    pub effort: EffortMetrics,
    pub total_incident_count: u64,
    pub total_high_urgency_incidents: u64,
    pub total_low_urgency_incidents: u64,
    pub total_major_incidents: u64,
    pub total_incidents_acknowledged: u64,
    pub total_incidents_auto_resolved: u64,
    pub total_incidents_manual_escalated: u64,
    pub total_incidents_timeout_escalated: u64,
    pub total_incidents_reassigned: u64,
    pub total_escalation_count: u64,
    pub total_snoozed_seconds: u64,
    /// Measured from the end of the hold, if the incident was held.
    pub mean_seconds_to_first_ack: Option<u64>,
    pub mean_seconds_to_resolve: Option<u64>,
    pub mean_seconds_to_engage: Option<u64>,
    pub mean_seconds_to_mobilize: Option<u64>,
    pub mean_engaged_seconds: Option<u64>,
    pub mean_engaged_user_count: Option<u64>,
    pub mean_assignment_count: Option<u64>,
    pub p50_seconds_to_first_ack: Option<u64>,
    pub p75_seconds_to_first_ack: Option<u64>,
    pub p90_seconds_to_first_ack: Option<u64>,
    pub p95_seconds_to_first_ack: Option<u64>,
    pub p50_seconds_to_resolve: Option<u64>,
    pub p75_seconds_to_resolve: Option<u64>,
    pub p90_seconds_to_resolve: Option<u64>,
    pub p95_seconds_to_resolve: Option<u64>,
    /// The percentage of the time range without an open major incident.
    pub up_time_pct: f64,
}

/// One row of responder metrics. Grouping fields that the endpoint does not use are omitted.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ResponderMetrics {
    #[serde(flatten)]
    pub key: RowKey,
    #[serde(flatten)]
    pub effort: EffortMetrics,
    /// An incident counts once for each responder who was involved in it.
    pub total_incident_count: u64,
    pub total_incidents_acknowledged: u64,
    pub total_incidents_manual_escalated_from: u64,
    pub total_incidents_manual_escalated_to: u64,
    pub total_incidents_timeout_escalated_from: u64,
    pub total_incidents_timeout_escalated_to: u64,
    pub total_incidents_reassigned_from: u64,
    pub total_incidents_reassigned_to: u64,
    pub total_seconds_on_call: u64,
    pub total_seconds_on_call_level_1: u64,
    pub total_seconds_on_call_level_2_plus: u64,
    pub mean_time_to_acknowledge_seconds: Option<u64>,
    pub mean_engaged_seconds: Option<u64>,
}
