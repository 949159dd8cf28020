//! Reports, incident ratings and event rule trials. These are `pd` extensions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::{Named, named};
use super::reference::ReferenceInput;

/// The body of `POST /reports/people`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WorkingTimes {
    /// The start and end of night hours. Default: `22:00` and `06:00`.
    pub night: Option<[String; 2]>,
    /// The holidays of all users. Each item is either a date or the contents of an iCalendar file.
    pub holidays: Vec<String>,
    /// Holidays that apply only to some users.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub local_holidays: Vec<LocalHolidays>,
    /// Imported calendars whose days off count as holidays for the users that they apply to.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub holiday_calendars: Vec<ReferenceInput>,
}

/// The holidays of a user, a team or a site. Set exactly one of `user`, `team` and `time_zone`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LocalHolidays {
    pub user: Option<ReferenceInput>,
    /// Selects the team's current members.
    pub team: Option<ReferenceInput>,
    /// Selects the users who had this time zone on the holiday.
    pub time_zone: Option<String>,
    /// Each item is either a date or the contents of an iCalendar file.
    pub holidays: Vec<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "{Row}Report")]
pub struct Report<Row> {
    pub rows: Vec<Row>,
    /// Caveats to consider when interpreting the report.
    pub notes: Vec<String>,
}

impl<Row> Named for Report<Row> {
    const ONE: &'static str = "report";
    const MANY: &'static str = "reports";
}

/// One user's on-call load in one month. Each hour and page is counted in exactly one category: holiday,
/// weekend, night or day.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PersonRow {
    /// The month, such as `2026-11`.
    pub month: String,
    /// The user's ID.
    pub id: String,
    /// The user's name.
    pub user: String,
    pub hours: f64,
    pub day_hours: f64,
    pub night_hours: f64,
    pub weekend_hours: f64,
    pub holiday_hours: f64,
    pub pages: u64,
    pub day_pages: u64,
    pub night_pages: u64,
    pub weekend_pages: u64,
    pub holiday_pages: u64,
    /// The number of times the user was interrupted. Pages that arrive together count as one interruption.
    #[serde(default)]
    pub interruptions: u64,
    #[serde(default)]
    pub night_interruptions: u64,
    #[serde(default)]
    pub weekend_interruptions: u64,
    #[serde(default)]
    pub holiday_interruptions: u64,
}

/// How quickly a service's incidents were acknowledged and resolved.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ServiceRow {
    pub service: String,
    pub incidents: u64,
    pub pages: usize,
    pub acknowledged: usize,
    pub median_seconds_to_acknowledge: Option<u64>,
    pub p90_seconds_to_acknowledge: Option<u64>,
    pub resolved: usize,
    pub median_seconds_to_resolve: Option<u64>,
    pub p90_seconds_to_resolve: Option<u64>,
}

/// How many incidents and pages an alert caused, and how responders rated them.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NoiseRow {
    pub alert: String,
    pub service: String,
    pub incidents: u64,
    pub pages: usize,
    pub fired_again: usize,
    pub without_step: usize,
    pub worth_it: usize,
    pub not_worth_it: usize,
}

/// The SLO report returned by `GET /reports/promise`. Shares range from 0 to 1, and are null if there is no
/// data.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "SloReport")]
pub struct Promise {
    pub since: String,
    pub until: String,
    pub events_accepted: u64,
    /// The number of requests that were rejected with a retryable error.
    pub events_refused: u64,
    pub accepted_share: Option<f64>,
    /// Whether the period includes an outage, during which requests may not have been counted.
    pub counts_incomplete: bool,
    pub urgent_first_pages: u64,
    pub pages_in_time: u64,
    pub in_time_share: Option<f64>,
    /// The number of pages that servers sent from their outage buffers while the database was unavailable.
    pub outage_pages: u64,
    pub away_seconds: f64,
    /// The SLO misses, oldest first.
    pub misses: Vec<Miss>,
    /// Caveats to consider when interpreting the report.
    pub notes: Vec<String>,
}

named! { Promise: "promise", "promises"; }

/// An SLO miss, such as an outage or a late page.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Miss {
    pub at: String,
    /// `away` (the server was down), `unavailable` (no server could store events), `buffered` (a server used its
    /// outage buffer), `data_loss`, `events_refused` or `page_late`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The duration of the outage or delay. Null for a page that no provider has confirmed.
    pub seconds: Option<f64>,
    /// The affected incident. Set only if `type` is `page_late`.
    pub incident_number: Option<u64>,
    pub summary: String,
    pub cause: String,
}

/// The effect that a proposed event rule would have had on a past alert.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TrialRow {
    pub incident_number: u64,
    pub created_at: String,
    pub service: String,
    pub alert: String,
    pub events: u64,
    pub effect: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Rating {
    pub worth_it: bool,
}

named! { Rating: "rating", "ratings"; }
