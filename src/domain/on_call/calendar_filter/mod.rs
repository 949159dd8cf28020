//! Decides which events in a calendar feed are time off, and which users they apply to.
//!
//! Feeds mix time off with meetings, birthdays and observances, and a company feed holds everyone's leave. An event
//! takes a user off call only if it is time off (`classify`) and it applies to that user (`assign`) or to everyone
//! (`holidays`). When in doubt, the user stays on call.

mod assign;
mod classify;
mod directory;
mod holidays;
#[cfg(test)]
mod tests;
mod title;
mod vocabulary;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use self::title::Title;
use crate::id::UserId;

pub use self::directory::Directory;

/// The maximum number of terms in a filter.
const TERMS_MAX: usize = 50;
const ALIASES_MAX: usize = 200;
/// The maximum length of a term or an alias, in characters.
const TERM_CHARS_MAX: usize = 100;

/// How a calendar's feed is interpreted.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CalendarFilter {
    pub events: EventMode,
    pub people: PeopleMode,
    /// Events that match one of these terms are time off.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub include: Vec<String>,
    /// Events that match one of these terms are never time off.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exclude: Vec<String>,
    /// Like `include`, but if this list is not empty, events that match none of its terms are ignored.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
    /// Maps names or email addresses used in the feed to users.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub aliases: BTreeMap<String, UserId>,
    /// Whether each refresh adds new users to the calendar.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub all_users: bool,
    /// Whether the calendar's file was imported with [`PeopleMode::Auto`] by 0.5.0 or later. Version 0.4.0 applied
    /// an event to everyone if it could not be assigned to a user. An imported file cannot be read again, so this
    /// flag records which behavior produced the stored time off. Added in format 8.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_read_strictly: bool,
}

impl CalendarFilter {
    /// Returns a filter that accepts all events for all users. This matches earlier releases, which imported
    /// calendars without a filter.
    pub fn unfiltered() -> Self {
        Self { events: EventMode::All, people: PeopleMode::All, ..Self::default() }
    }

    /// Whether this filter reveals no more about a feed's event titles than `other` does. Someone who can edit a
    /// filter could work out the titles by observing which events it selects.
    pub fn reveals_no_more_than(&self, other: &Self) -> bool {
        let has_same_terms =
            self.include == other.include && self.exclude == other.exclude && self.only == other.only;
        has_same_terms
            && self.aliases == other.aliases
            && (self.events == other.events || self.events == EventMode::Auto)
    }

    /// Checks the filter against the size limits.
    ///
    /// # Errors
    /// Returns an error if the filter has too many terms or aliases, or if one of them is too long.
    pub fn check_limits(&self) -> Result<(), String> {
        let terms = || self.include.iter().chain(&self.exclude).chain(&self.only);
        if terms().count() > TERMS_MAX || self.aliases.len() > ALIASES_MAX {
            return Err(format!("a filter can have at most {TERMS_MAX} terms and {ALIASES_MAX} aliases"));
        }
        if terms().chain(self.aliases.keys()).any(|term| term.chars().count() > TERM_CHARS_MAX) {
            return Err(format!("a filter term or alias can be at most {TERM_CHARS_MAX} characters long"));
        }
        Ok(())
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventMode {
    /// Events that look like time off.
    #[default]
    Auto,
    /// Every event, except those that are canceled or marked as free or as working elsewhere.
    All,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PeopleMode {
    /// Like `Named`, but holidays apply to all users. If the calendar has only one user, events that name no one
    /// apply to that user.
    #[default]
    Auto,
    /// An event applies to the user that it names.
    Named,
    /// Every event applies to all of the calendar's users.
    All,
}

/// The parts of a feed that are needed to classify and assign its events.
#[derive(Clone, Debug, Default)]
pub struct FeedContent {
    /// The feed's own name and the product that published it.
    pub publisher: String,
    /// The feed's events. Past events are included, because they help to show what kind of feed it is.
    pub events: Vec<CalendarEvent>,
}

#[derive(Clone, Debug, Default)]
pub struct CalendarEvent {
    pub title: String,
    pub description: String,
    pub categories: String,
    pub location: String,
    pub status: EventStatus,
    pub show_as: ShowAs,
    pub length: EventLength,
    /// An email address.
    pub organizer: Option<String>,
    /// The email addresses of the first few attendees.
    pub attendees: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum EventStatus {
    #[default]
    Confirmed,
    Tentative,
    Canceled,
}

/// The availability that the event's author chose.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ShowAs {
    #[default]
    Unspecified,
    Free,
    Busy,
    WorkingElsewhere,
    OutOfOffice,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum EventLength {
    /// The event has no duration, or its times are invalid.
    #[default]
    Unknown,
    Hours,
    Days,
}

/// Why an event is time off.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TimeOffKind {
    OutOfOffice,
    Leave,
    /// A public or company holiday.
    PublicHoliday,
    /// The title says "holiday", which can mean either personal leave or a public holiday.
    Holiday,
    /// The event has no label, but counts as time off because the feed contains no meetings.
    Unlabeled,
    Included,
    /// The filter counts all events.
    Unfiltered,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum IgnoreReason {
    Canceled,
    Tentative,
    Excluded,
    NotIncluded,
    Free,
    WorkingElsewhere,
    Meeting,
    Celebration,
    Observance,
    RegionalHoliday,
    /// The event has no label. A label is required because the feed also contains meetings or explicitly labels its
    /// time off.
    NotMarked,
    NoName,
    /// The event names no user and is not clearly a holiday for everyone.
    NotEveryones,
    UnknownName(String),
    AmbiguousName(String, Vec<UserId>),
    /// The event belongs to users that the calendar does not apply to.
    OtherUsers(Vec<UserId>),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Decision {
    /// Time off for all of the calendar's users.
    Everyone(TimeOffKind),
    Users(TimeOffKind, Vec<UserId>),
    Ignored(IgnoreReason),
}

#[derive(Clone, Debug)]
pub struct Decisions {
    /// One decision per event, in feed order.
    pub events: Vec<Decision>,
    /// Whether the feed lists time off for individual people.
    pub names_people: bool,
}

/// Whether a title mentions time off.
pub fn is_leave_title(title: &str) -> bool {
    title::has_leave(&Title::parse(title).words)
}

/// Classifies and assigns each event in a feed, for a calendar with these `users`. Names are looked up among all
/// users in `directory`, so that the leave of someone outside the calendar is never attributed to one of its users.
pub fn decide(
    feed: &FeedContent,
    filter: &CalendarFilter,
    directory: &Directory,
    users: &[UserId],
) -> Decisions {
    let titles: Vec<Title> = feed.events.iter().map(|event| Title::parse(&event.title)).collect();
    let classifier = classify::Classifier::new(feed, &titles, filter);
    let events = feed.events.iter().zip(&titles);
    let events = events.map(|(event, title)| assign::ClassifiedEvent {
        event,
        title,
        kind: classifier.classify(event, title),
        is_included: classifier.is_included(event),
    });
    let assigner = assign::Assigner {
        directory: &directory.with_aliases(&filter.aliases),
        users: users.iter().copied().collect(),
        mode: filter.people,
        is_for_all_users: filter.all_users,
        include: &filter.include,
        publisher: &feed.publisher,
        is_personal: classifier.is_personal,
        has_appointments: classifier.has_appointments,
    };
    assigner.assign(&events.collect::<Vec<_>>())
}
