//! Reports, ratings and trials of event rules; additions of `pd`.

use serde::{Deserialize, Serialize};

use super::envelope::{Named, named};

/// The body of `POST /reports/people`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WorkingTimes {
    /// Its start and end. Default: `22:00` and `06:00`.
    pub night: Option<[String; 2]>,
    /// Each a date, or the text of an iCalendar file.
    pub holidays: Vec<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Report<Row> {
    pub rows: Vec<Row>,
    /// What a reader must know about the figures.
    pub notes: Vec<String>,
}

impl<Row> Named for Report<Row> {
    const ONE: &'static str = "report";
    const MANY: &'static str = "reports";
}

/// What one user carried in one month. Each hour and page counts for one kind of time.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PersonRow {
    /// `2026-11`.
    pub month: String,
    /// The user's id and name.
    pub id: String,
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
    /// Pages that came in one message count once.
    #[serde(default)]
    pub interruptions: u64,
    #[serde(default)]
    pub night_interruptions: u64,
    #[serde(default)]
    pub weekend_interruptions: u64,
    #[serde(default)]
    pub holiday_interruptions: u64,
}

/// How fast the incidents of a service were answered.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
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

/// What an alert has cost, and whether it was worth it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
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

/// `GET /reports/promise`. Shares are from 0 to 1, and null where there was nothing to count.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Promise {
    pub since: String,
    pub until: String,
    pub events_accepted: u64,
    /// Requests that were told to try again later.
    pub events_refused: u64,
    pub accepted_share: Option<f64>,
    pub urgent_first_pages: u64,
    pub pages_in_time: u64,
    pub in_time_share: Option<f64>,
    pub away_seconds: f64,
    /// Oldest first.
    pub misses: Vec<Miss>,
    /// What a reader must know about the figures.
    pub notes: Vec<String>,
}

named! { Promise: "promise", "promises"; }

/// A time in which the promise was not kept.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Miss {
    pub at: String,
    /// `away`, `events_refused` or `page_late`.
    #[serde(rename = "type")]
    pub kind: String,
    /// How long it lasted; null: a page that no provider has confirmed.
    pub seconds: Option<f64>,
    /// Only for `page_late`.
    pub incident_number: Option<u64>,
    pub summary: String,
    pub cause: String,
}

/// What a rule on trial would have done to a past alert.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TrialRow {
    pub incident_number: u64,
    pub created_at: String,
    pub service: String,
    pub alert: String,
    pub events: u64,
    pub effect: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Rating {
    pub worth_it: bool,
}

named! { Rating: "rating", "ratings"; }
