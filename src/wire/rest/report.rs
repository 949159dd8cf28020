//! Reports, ratings and trials of event rules; additions of `pd`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::envelope::named;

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
pub struct Report {
    /// Flat objects, whose fields depend on the report.
    pub rows: Vec<Value>,
    /// What a reader must know about the figures.
    pub notes: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Rating {
    pub worth_it: bool,
}

named! {
    Report: "report", "reports";
    Rating: "rating", "ratings";
}
