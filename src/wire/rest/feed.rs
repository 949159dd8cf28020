//! iCalendar feeds of shifts, and calendars of absences; additions of `pd`.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput, headed};
use super::schedule::AbsentLayer;

/// A secret URL at which calendar programs read shifts.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Feed {
    #[serde(flatten)]
    pub head: Reference,
    /// A user or a schedule, whose shifts it shows; or a team, whose board it is.
    pub of: Reference,
    pub created_at: String,
    /// Only in the response that creates the feed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
}

named! { Kind::Feed: Feed, FeedCreate; }
headed!(Feed);

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FeedCreate {
    /// A reference to a user, a schedule or a team.
    pub of: ReferenceInput,
}

/// A calendar of absences.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Calendar {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    /// Users who are absent during its events.
    pub users: Vec<Reference>,
    pub absences: Vec<Absence>,
    pub read_at: String,
    /// The host of the URL from which it is read again each hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Since when and why that fails.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The result of importing a file; only in the response to that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub import: Option<Import>,
}

named! { Kind::Calendar: Calendar, CalendarUpdate; }
headed!(Calendar);

/// What was not imported from a calendar file, and what to look out for.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Import {
    /// Number of events in the past.
    pub past: usize,
    pub skipped: Vec<Skipped>,
    /// Number of skipped events that are not listed.
    pub more_skipped: usize,
    /// When all users of a schedule layer are absent, up to a year ahead.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub absent_layers: Vec<AbsentLayer>,
    /// Calendars of the same name, for users whose days start at other times.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<Calendar>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Skipped {
    /// Its title.
    pub event: String,
    /// Continues a sentence that starts with the title.
    pub reason: String,
}

/// When the users of a calendar are absent.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Absence {
    pub start: String,
    pub end: String,
}

/// At most one of `absences`, `ical` and `url` is given.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct CalendarUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users: Option<Vec<ReferenceInput>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub absences: Option<Vec<Absence>>,
    /// The text of an iCalendar file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ical: Option<String>,
    /// Of an iCalendar file, which is read now and each hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// Time zone of whole days and of times without a zone. Default: each user's own for a file, otherwise UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}
