//! The query parameters that endpoints declare.

use std::time::Duration;

use self::ValueType::{Flag, Integer, OneOf, Text, Time};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Param {
    /// The parameter's name, which ends in `[]` if the parameter is a list.
    pub name: &'static str,
    pub value_type: ValueType,
    pub description: &'static str,
    /// Whether the parameter is a `pd` extension. Clients omit it from requests to PagerDuty.
    pub is_extension: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ValueType {
    Text,
    Flag,
    Integer,
    /// A time in ISO 8601 format.
    Time,
    OneOf(&'static [&'static str]),
}

const fn param(name: &'static str, value_type: ValueType, description: &'static str) -> Param {
    Param { name, value_type, description, is_extension: false }
}

const fn extension(name: &'static str, value_type: ValueType, description: &'static str) -> Param {
    Param { name, value_type, description, is_extension: true }
}

pub const LIMIT: Param = param("limit", Integer, "Maximum number of results.");
pub const OFFSET: Param = param("offset", Integer, "Number of results to skip.");
pub const TOTAL: Param = param("total", Flag, "Also count all results.");
pub const AFTER: Param = param("after", Text, "Continue after this cursor from an earlier response.");
pub const CURSOR: Param = param("cursor", Text, "The `next_cursor` of the previous page.");
pub const INCLUDE: Param =
    param("include[]", Text, "Related objects to embed instead of references, such as `services`.");
pub const TIME_ZONE: Param =
    param("time_zone", Text, "IANA time zone of the response, and of times without an offset.");
pub const DRY_RUN: Param = param("dry_run", Flag, "Report the effect without changing anything.");

pub const QUERY: Param = param("query", Text, "Only results whose name contains this text.");
pub const NAME: Param = param("name", Text, "Only results with exactly this name.");
pub const SORT_BY_NAME: Param = param("sort_by", Text, "`name:asc` or `name:desc`.");
pub const IDS: Param = param("id[]", Text, "Only the objects with these IDs.");
pub const NAME_OR_KEY: Param =
    param("query", Text, "Part of a service's name, or one of its routing keys in full.");
pub const SERVICE_IDS: Param = param("service_ids[]", Text, "Only results for these services.");
pub const TEAM_IDS: Param = param("team_ids[]", Text, "Only results for these teams.");
pub const USER_IDS: Param = param("user_ids[]", Text, "Only results for these users.");
pub const POLICY_IDS: Param =
    param("escalation_policy_ids[]", Text, "Only results for these escalation policies.");
pub const SCHEDULE_IDS: Param = param("schedule_ids[]", Text, "Only results for these schedules.");
pub const INTEGRATION_IDS: Param = param("integration_ids[]", Text, "Only results from these integrations.");
pub const SINCE: Param = param("since", Time, "Start of the time range.");
pub const UNTIL: Param = param("until", Time, "End of the time range.");
pub const AT: Param = param("at", Time, "The time to use instead of now.");

pub const STATUSES: Param =
    param("statuses[]", Text, "`triggered`, `acknowledged` (incidents only) or `resolved`.");
pub const URGENCIES: Param =
    param("urgencies[]", OneOf(&["high", "low"]), "Only incidents with these urgencies.");
pub const INCIDENT_KEY: Param = param("incident_key", Text, "Only incidents with this dedup key.");
pub const DATE_RANGE: Param = param("date_range", OneOf(&["all"]), "Ignore `since` and `until`.");
pub const HELD: Param =
    extension("held", OneOf(&["all", "only"]), "Include held incidents, or list only those.");
/// Long enough for a standby server to take over, and well within the CLI's timeout.
pub const WAIT_FOR_EVENTS_MAX: Duration = Duration::from_secs(4);
pub const WAIT_FOR_EVENTS: Param = extension(
    "wait_for_events",
    Flag,
    "First wait up to 4 seconds for the events accepted so far to be processed. If some are not, the response has `incomplete: true`.",
);
pub const INVOLVED: Param = extension(
    "involved",
    Flag,
    "With `user_ids[]`, also incidents that these users lead, respond to, were handed, or took part in before they were resolved.",
);
pub const PRIORITY_IDS: Param = extension(
    "priority_ids[]",
    Text,
    "Only incidents with these priorities, or `none`. Searches at most the newest 10,000 archived incidents.",
);
pub const ORDER: Param = extension(
    "order",
    OneOf(&["importance"]),
    "Instead of `sort_by`: by priority, urgency, severity, status and age, with resolved incidents last.",
);
pub const SORT_INCIDENTS: Param = param(
    "sort_by",
    Text,
    "Up to two of `incident_number`, `created_at`, `resolved_at` and `urgency`, each with `:asc` or `:desc`.",
);
pub const ALERT_KEY: Param = param("alert_key", Text, "Only alerts with this dedup key.");
pub const SORT_ALERTS: Param =
    param("sort_by", Text, "`created_at` or `resolved_at`, with `:asc` or `:desc`.");
pub const IS_OVERVIEW: Param = param("is_overview", Flag, "Only the most important entries.");
pub const NOTIFICATION_TYPE: Param =
    param("filter", Text, "A notification type, such as `sms_notification`.");
pub const CHANNEL: Param = param("channel", Text, "A channel to preview, such as `sms`. Can be repeated.");

pub const OVERFLOW: Param = param("overflow", Flag, "Do not truncate shifts to the time range.");
pub const EARLIEST: Param = param("earliest", Flag, "Only the earliest shift of each user at each level.");
pub const EDITABLE: Param = param("editable", Flag, "Only overrides that have not ended.");
pub const FROM_FILE: Param = extension(
    "from_file",
    Flag,
    "Mark the objects as managed by a file, so that the web app warns before edits.",
);
pub const IMPORTED: Param =
    extension("imported", Flag, "The overrides come from a migration, so nobody is notified.");
pub const NEXT_ONCALL_FOR_USER: Param =
    param("include_next_oncall_for_user", Text, "Also return this user's next shift.");
pub const USER_ID: Param = param("user_id", Text, "The user whose shift to return. Required.");
pub const WEEKS: Param = param("weeks", Integer, "How many weeks ahead to check.");

pub const URGENCY: Param = param("urgency", Text, "`high`, `low` or `all`.");
pub const PRINT: Param = param("print", Flag, "Return the link instead of emailing it.");
pub const REASSIGNMENT_TEAM: Param =
    param("reassignment_team", Text, "The team that takes over the escalation policies.");
pub const SERVICE: Param =
    param("service", Text, "With `since`, only payloads for the service with this ID.");
pub const WINDOW_STATE: Param =
    param("filter", OneOf(&["past", "ongoing", "future", "open", "all"]), "Only windows in this state.");
pub const FILTER_TYPE: Param = param("filter_type", Text, "`account`, `service` or `team`.");
pub const FILTER_ID: Param = param("filter_id", Text, "The service or team for `filter_type`.");
pub const ACTIONS: Param = param("actions[]", OneOf(&["create", "update", "delete"]), "Only these actions.");
pub const RESOURCE_TYPES: Param =
    param("root_resource_types[]", Text, "Only these kinds of objects, such as `services`.");
pub const CHECK: Param = param("check", OneOf(&["intake"]), "Check only whether events are accepted.");
