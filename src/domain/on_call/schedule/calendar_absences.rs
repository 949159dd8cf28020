//! Time off that applies to only some of a calendar's users. This module also has heuristics that detect when an
//! unfiltered calendar is probably being misinterpreted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::changes::CalendarChange;
use super::{Calendar, CalendarSource, CalendarUrl};
use crate::id::UserId;
use crate::on_call::calendar_filter::PeopleMode;
use crate::span::Span;

/// The maximum number of users in a calendar.
pub const USERS_MAX: usize = 1_000;
/// The maximum [`size`] of a calendar's user absences. The limit ensures that the calendar fits in one journal
/// entry.
pub const USER_ABSENCES_MAX: usize = 8_000;

/// An upper bound on the number of public holidays that any country has in a year.
const HOLIDAYS_PER_YEAR: usize = 30;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct UserAbsences {
    pub users: Vec<UserId>,
    pub absences: Vec<Span>,
}

/// Merges entries that have the same users, sorts them, and drops empty ones.
pub fn normalize(entries: impl IntoIterator<Item = UserAbsences>) -> Vec<UserAbsences> {
    let mut by_users: BTreeMap<BTreeSet<UserId>, BTreeSet<Span>> = BTreeMap::new();
    for entry in entries {
        if !entry.users.is_empty() && !entry.absences.is_empty() {
            by_users.entry(entry.users.into_iter().collect()).or_default().extend(entry.absences);
        }
    }
    let entries = by_users.into_iter().map(|(users, absences)| UserAbsences {
        users: users.into_iter().collect(),
        absences: absences.into_iter().collect(),
    });
    entries.collect()
}

/// Returns the total number of users and absences in all entries.
pub fn size(entries: &[UserAbsences]) -> usize {
    entries.iter().map(|entry| entry.users.len() + entry.absences.len()).sum()
}

pub fn filtered(entries: &[UserAbsences], keep: impl Fn(&Span) -> bool) -> Vec<UserAbsences> {
    normalize(entries.iter().map(|entry| UserAbsences {
        users: entry.users.clone(),
        absences: entry.absences.iter().copied().filter(&keep).collect(),
    }))
}

/// Evidence that an unfiltered calendar is treating users as absent when they are not.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CalendarWarning {
    /// The last refresh found this many upcoming events that the default filter would not treat as time off for all
    /// users.
    Events(usize),
    /// Several events last only a few hours.
    Meetings,
    /// Several users share long absences.
    SharedLeave,
    /// Several users share more days off than there are public holidays.
    TooManyHolidays,
}

/// How the stricter event assignment introduced in 0.5.0 affects a calendar that has a filter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reassignment {
    /// A refresh stopped counting this many events as time off for some users. Those users are back on call.
    Done(usize),
    /// The file was imported by 0.4.0, and all users have upcoming time off that may really belong to one person.
    Pending,
}

impl Calendar {
    pub fn absences_of(&self, user: UserId) -> impl Iterator<Item = Span> + '_ {
        let own = self.user_absences.iter().filter(move |entry| entry.users.binary_search(&user).is_ok());
        self.absences.iter().chain(own.flat_map(|entry| &entry.absences)).copied()
    }

    /// Replaces the calendar's users, and drops the time off of any user who is removed.
    pub fn with_users(mut self, users: impl IntoIterator<Item = UserId>) -> Self {
        let users: BTreeSet<UserId> = users.into_iter().collect();
        for entry in &mut self.user_absences {
            entry.users.retain(|user| users.contains(user));
        }
        Self { users: users.into_iter().collect(), user_absences: normalize(self.user_absences), ..self }
    }

    /// Returns how the stricter event assignment of 0.5.0 affects this calendar, if at all. Set `is_shared` if the
    /// calendar has several users, or if an import split it into one calendar per time zone.
    pub fn reassignment(&self, is_shared: bool, now: Timestamp) -> Option<Reassignment> {
        let filter = self.filter.as_ref()?;
        if let Some(url) = self.url() {
            return url.doubtful_events.filter(|count| *count > 0).map(Reassignment::Done);
        }
        let is_everyone_off =
            self.users.iter().all(|user| self.absences_of(*user).any(|span| span.end > now));
        let is_lenient = filter.people == PeopleMode::Auto && !filter.is_read_strictly;
        (is_lenient && is_shared && is_everyone_off).then_some(Reassignment::Pending)
    }

    /// Returns a warning if the calendar has no filter and appears to be misinterpreted. Event titles are not
    /// stored, so a calendar imported from a file is judged only by the times of its events.
    pub fn warning(&self, now: Timestamp) -> Option<CalendarWarning> {
        if self.filter.is_some() || self.source == Some(CalendarSource::TimeOff) {
            return None;
        }
        if let Some(count) = self.url().and_then(|url| url.doubtful_events) {
            return (count > 0).then_some(CalendarWarning::Events(count));
        }
        let year_ahead = now.plus(Duration::from_hours(365 * 24));
        let upcoming = self.absences.iter().filter(|span| span.end > now && span.start < year_ahead);
        let hours: Vec<u64> = upcoming.map(|span| span.end.since(span.start).as_secs() / 3600).collect();
        let is_shared = self.users.len() > 1;
        if hours.iter().filter(|hours| **hours < 3).count() >= 2 {
            Some(CalendarWarning::Meetings)
        } else if is_shared && hours.iter().filter(|hours| **hours >= 70).count() >= 2 {
            Some(CalendarWarning::SharedLeave)
        } else {
            (is_shared && hours.len() > HOLIDAYS_PER_YEAR).then_some(CalendarWarning::TooManyHolidays)
        }
    }
}

impl CalendarChange {
    pub(crate) fn needs_format_8(&self) -> bool {
        self.filter.as_ref().is_some_and(|filter| filter.is_read_strictly)
            || self.url.as_ref().is_some_and(|url| url.added_by.is_some())
    }

    pub(crate) fn needs_format_7(&self) -> bool {
        self.filter.is_some()
            || !self.user_absences.is_empty()
            || self.url.as_ref().is_some_and(CalendarUrl::needs_format_7)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::command::Operation;
    use crate::format;
    use crate::on_call::calendar_filter::CalendarFilter;

    fn calendar(users: &[UserId], hours: &[i64]) -> Calendar {
        let at = |hour: i64| Timestamp::from_millis(hour * 3_600_000);
        let absences =
            (1..).zip(hours).map(|(n, hours)| Span { start: at(n * 100), end: at(n * 100 + hours) });
        Calendar {
            id: "PCAL001".parse().unwrap(),
            name: "leave".into(),
            users: users.to_vec(),
            absences: absences.collect(),
            read_at: Timestamp::EPOCH,
            created_at: Timestamp::EPOCH,
            source: None,
            filter: None,
            user_absences: Vec::new(),
        }
    }

    fn users() -> [UserId; 2] {
        ["PANN001", "PBOB001"].map(|id| id.parse().unwrap())
    }

    #[test]
    fn unfiltered_calendar_with_suspicious_events_triggers_warning() {
        let users = users();
        for (users, hours, expected) in [
            (&users[..], &[24; 12][..], None),
            (&users[..1], &[120, 240, 4], None),
            (&users[..1], &[1, 1, 120], Some(CalendarWarning::Meetings)),
            (&users[..], &[72, 96], Some(CalendarWarning::SharedLeave)),
            (&users[..], &[24; 40], Some(CalendarWarning::TooManyHolidays)),
        ] {
            let unfiltered = calendar(users, hours);
            assert_eq!(unfiltered.warning(Timestamp::EPOCH), expected, "{hours:?}");
            let confirmed = Calendar { filter: Some(CalendarFilter::unfiltered()), ..unfiltered };
            assert_eq!(confirmed.warning(Timestamp::EPOCH), None);
        }
    }

    #[test]
    fn shared_calendar_imported_by_earlier_release_needs_reimport() {
        let with = |filter| Calendar { filter: Some(filter), ..calendar(&users(), &[24]) };
        let lenient = with(CalendarFilter::default());
        assert_eq!(lenient.reassignment(true, Timestamp::EPOCH), Some(Reassignment::Pending));
        assert_eq!(lenient.reassignment(false, Timestamp::EPOCH), None);
        assert_eq!(lenient.reassignment(true, Timestamp::MAX), None);
        for filter in
            [CalendarFilter::unfiltered(), CalendarFilter { is_read_strictly: true, ..Default::default() }]
        {
            assert_eq!(with(filter).reassignment(true, Timestamp::EPOCH), None);
        }
    }

    #[test]
    fn removing_user_drops_their_time_off() {
        let [ann, bob] = users();
        let leave = UserAbsences { users: vec![ann], absences: calendar(&[], &[48]).absences };
        let feed = Calendar { user_absences: vec![leave], ..calendar(&[ann, bob], &[24]) };
        assert_eq!([ann, bob].map(|user| feed.absences_of(user).count()), [2, 1]);
        assert_eq!(feed.with_users([bob]), calendar(&[bob], &[24]));
    }

    #[test]
    fn calendar_filter_requires_data_format_7() {
        let create =
            |filter| Operation::CreateCalendar(Box::new(CalendarChange { filter, ..Default::default() }));
        assert_eq!(create(None).min_format(), format::PREVIOUS);
        assert_eq!(create(Some(CalendarFilter::default())).min_format(), format::FORMAT_7);
    }
}
