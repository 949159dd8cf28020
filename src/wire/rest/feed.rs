//! iCalendar feeds of shifts, and time-off calendars. These are `pd` extensions.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput, headed};
use super::schedule::AbsentLayer;

/// A secret URL that calendar apps can subscribe to for on-call shifts.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Feed {
    #[serde(flatten)]
    pub head: Reference,
    /// The user or schedule whose shifts the feed contains, or the team whose board it shows.
    pub of: Reference,
    pub created_at: String,
    /// When the feed expires. Present only if the token that created it has an expiration time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<String>,
    /// The secret URL. Returned only when the feed is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
}

named! { Kind::Feed: Feed, FeedCreate; }
headed!(Feed);

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FeedCreate {
    /// A reference to a user, a schedule or a team.
    pub of: ReferenceInput,
}

/// A calendar of time off.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Calendar {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    /// The users who are on time off during the calendar's events.
    pub users: Vec<Reference>,
    /// Whether the calendar applies to every user. Each refresh adds new users.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub all_users: bool,
    /// The time off that all of the calendar's users share.
    pub absences: Vec<Absence>,
    /// The time off that applies to only some of the calendar's users.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub user_absences: Vec<UserAbsences>,
    /// Which events count, and for whom. Without a filter, every event applies to all of the calendar's users.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub filter: Option<CalendarFilter>,
    /// The `User-Agent` header for refreshes, if it is not the default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_agent: Option<String>,
    pub read_at: String,
    /// The host of the calendar's URL, if it has one. The calendar is refreshed from that URL every hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Why refreshing the calendar is failing, and since when.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The result of importing an iCalendar file. Present only in the response to the import.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub import: Option<Import>,
}

named! { Kind::Calendar: Calendar, CalendarUpdate; }
headed!(Calendar);

/// The result of a calendar import, including skipped events and coverage warnings.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Import {
    /// Number of events in the past.
    pub past: usize,
    pub skipped: Vec<Skipped>,
    /// The number of additional skipped events that are not listed in `skipped`.
    pub more_skipped: usize,
    /// The names in upcoming events that match no user, or several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmatched: Vec<UnmatchedName>,
    /// For a calendar without a filter, the number of upcoming events that look like work or like one person's time off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubtful_events: Option<usize>,
    /// Periods in the next year during which all users of a schedule layer are on time off.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub absent_layers: Vec<AbsentLayer>,
    /// Options that would count more events, and conflicts in shifts during the users' upcoming time off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Additional calendars with the same name, created for users in other time zones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<Calendar>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Skipped {
    /// The title of the skipped event.
    pub event: String,
    /// Why the event was skipped, worded to follow the title in a sentence.
    pub reason: String,
}

/// A period of time off.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Absence {
    pub start: String,
    pub end: String,
}

/// A request to create or update a calendar. Specify at most one of `absences`, `ical` and `url`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CalendarUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users: Option<Vec<ReferenceInput>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub absences: Option<Vec<Absence>>,
    /// The contents of an iCalendar file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ical: Option<String>,
    /// The URL of an iCalendar file, which is fetched immediately and then every hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The time zone for all-day events and for times without a time zone. Default: each user's own time zone
    /// for `ical` and `url`, and UTC for `absences`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// Applies the calendar to every user, instead of `users`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub all_users: Option<bool>,
    /// Changes to the filter. A calendar that has a URL is refreshed immediately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted_if_invalid")]
    pub filter: Option<CalendarFilter>,
    /// The `User-Agent` header for fetching the URL. An empty string restores the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted_if_invalid")]
    pub user_agent: Option<String>,
}

/// Selects the events of a calendar that are time off. In a request, omitted fields stay unchanged.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct CalendarFilter {
    /// `auto` counts the events that look like time off. `all` counts every event that is not canceled or free.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub events: Option<String>,
    /// `named` applies each event to the user it names, `all` to all of the calendar's users, and `auto` is like
    /// `named`, except for holidays and for a calendar with one user.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub people: Option<String>,
    /// Also counts events that have one of these terms in their title, categories or first line of description.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub include: Option<Vec<String>>,
    /// Ignores events that match one of these terms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exclude: Option<Vec<String>>,
    /// Counts events that match one of these terms, and ignores all others.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub only: Option<Vec<String>>,
    /// User IDs, keyed by a name or email address in the feed. A request adds to the aliases, and null removes one.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub aliases: BTreeMap<String, Option<String>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct UserAbsences {
    pub users: Vec<Reference>,
    pub absences: Vec<Absence>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct UnmatchedName {
    /// The name or email address, as it appears in the feed.
    pub name: String,
    /// The number of events that are ignored because of it.
    pub events: usize,
    /// The users that an ambiguous name could refer to.
    pub candidates: Vec<Reference>,
}

/// How the events of a calendar would be interpreted.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct CalendarPreview {
    /// The current and upcoming events, earliest first.
    pub events: Vec<PreviewEvent>,
    /// The number of additional events that are not listed.
    pub more: usize,
    /// The number of events in the past.
    pub past: usize,
    /// Whether the end of the file is missing.
    pub truncated: bool,
    pub unmatched: Vec<UnmatchedName>,
    /// Options that would count more events.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

named! { CalendarPreview: "calendar_preview", "calendar_previews"; }

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PreviewEvent {
    pub title: String,
    /// The start of the next occurrence, or null if the event has no usable times.
    pub start: Option<String>,
    pub end: Option<String>,
    pub recurring: bool,
    /// Whether the event takes anyone off call.
    pub time_off: bool,
    /// Whether it takes all of the calendar's users off call.
    pub all_users: bool,
    /// The users it takes off call, unless `all_users` is true.
    pub users: Vec<Reference>,
    /// Why the event counts or is ignored, worded to follow the title in a sentence.
    pub reason: String,
}
