//! Decides who an event applies to: everyone, specific users or no one.

mod feed;
mod names;
mod person;

use std::collections::BTreeSet;

use self::feed::Feed;
use super::holidays::{
    FeedKind, has_unexplained_words, is_unmistakable_holiday, resembles_holiday, starts_with_holiday,
};
use super::title::{self, Title, Word};
use super::{
    CalendarEvent, Decision, Decisions, Directory, IgnoreReason, PeopleMode, TimeOffKind, vocabulary,
};
use crate::id::UserId;

pub(super) struct ClassifiedEvent<'a> {
    pub(super) event: &'a CalendarEvent,
    pub(super) title: &'a Title,
    pub(super) kind: Result<TimeOffKind, IgnoreReason>,
    /// Whether one of the filter's terms selects the event.
    pub(super) is_included: bool,
}

pub(super) struct Assigner<'a> {
    pub(super) directory: &'a Directory,
    /// The calendar's users.
    pub(super) users: BTreeSet<UserId>,
    pub(super) mode: PeopleMode,
    pub(super) is_for_all_users: bool,
    pub(super) include: &'a [String],
    pub(super) publisher: &'a str,
    pub(super) is_personal: bool,
    pub(super) has_appointments: bool,
}

impl ClassifiedEvent<'_> {
    /// Whether the event is personal leave.
    fn is_leave(&self) -> bool {
        self.kind == Ok(TimeOffKind::Leave) || self.title.has_amount()
    }

    /// Whether the event announces leave to several attendees.
    fn is_announcement(&self) -> bool {
        self.event.organizer.is_some() && self.event.attendees.len() > 1 && self.is_leave()
    }

    /// Whether the title contains more than a name and is not in an HR tool's format.
    fn has_remark(&self) -> bool {
        self.title.segments.len() > 1 && !self.title.is_from_hr_tool()
    }

    /// Whether the event is time off that could belong to one person.
    fn may_be_personal(&self) -> bool {
        self.kind.as_ref().is_ok_and(|kind| *kind != TimeOffKind::PublicHoliday)
    }

    /// Returns the name that the title starts with, such as `Yara` in `Yara - Study leave`.
    fn leading_name(&self) -> Option<&[Word]> {
        let first = self
            .title
            .segments
            .first()
            .filter(|_| self.title.segments.len() > 1 && !self.title.has_type_prefix)?;
        title::is_whole_name(first).then_some(first)
    }
}

impl Assigner<'_> {
    pub(super) fn assign(&self, events: &[ClassifiedEvent<'_>]) -> Decisions {
        let feed = self.survey(events);
        let decisions: Vec<Decision> = events
            .iter()
            .map(|classified| self.decide(classified, &feed).unwrap_or_else(Decision::Ignored))
            .collect();
        let has_individual = self.owner().is_none()
            && decisions.iter().any(|decision| matches!(decision, Decision::Users(..)));
        Decisions { events: decisions, names_people: feed.names_people || has_individual }
    }

    fn decide(&self, classified: &ClassifiedEvent<'_>, feed: &Feed) -> Result<Decision, IgnoreReason> {
        let kind = classified.kind.clone()?;
        let is_own_calendar = self.owner().is_some() && !feed.names_people;
        if is_own_calendar
            && feed.has_leave
            && kind == TimeOffKind::Unlabeled
            && !feed.kind.has_holiday(classified.title)
        {
            return Err(IgnoreReason::NotMarked);
        }
        if self.mode != PeopleMode::All && self.may_be_holiday_duty(classified) {
            return Err(IgnoreReason::NotMarked);
        }
        if self.mode == PeopleMode::All || self.applies_to_everyone(classified, kind, feed) {
            let is_holiday = kind == TimeOffKind::Unlabeled && resembles_holiday(classified.title);
            return Ok(Decision::Everyone(if is_holiday { TimeOffKind::Holiday } else { kind }));
        }
        let users = self.absent_users(classified, feed.names_people);
        let is_unlabeled =
            matches!(kind, TimeOffKind::Unlabeled | TimeOffKind::Included | TimeOffKind::Unfiltered);
        let may_be_holiday = is_unlabeled && (!feed.names_people || resembles_holiday(classified.title));
        match users {
            Err(IgnoreReason::UnknownName(_) | IgnoreReason::NoName) if may_be_holiday => {
                Err(IgnoreReason::NotEveryones)
            }
            // A title with only a name is time off, but an added remark, as in `Ann Lee: Customer visit`, indicates
            // some other kind of event.
            Ok(_)
                if kind == TimeOffKind::Unlabeled
                    && (classified.has_remark() || feed.has_doubtful_names)
                    && (feed.names_people || self.owner().is_none()) =>
            {
                Err(IgnoreReason::NotMarked)
            }
            users => Ok(Decision::Users(kind, self.listed(users?)?)),
        }
    }

    /// Whether the title may name the person who works on a holiday, as in `Good Friday - Ann`.
    fn may_be_holiday_duty(&self, classified: &ClassifiedEvent<'_>) -> bool {
        let title = classified.title;
        let is_user = |segment: &Vec<Word>| {
            !self.directory.named(segment).is_empty() && !vocabulary::contains(segment, vocabulary::MONTHS)
        };
        starts_with_holiday(title)
            && !(classified.is_leave() || title.is_from_hr_tool())
            && title.segments[1..].iter().any(is_user)
    }

    /// Whether the event applies to all of the calendar's users rather than to specific people.
    fn applies_to_everyone(&self, classified: &ClassifiedEvent<'_>, kind: TimeOffKind, feed: &Feed) -> bool {
        // `Ann - Public holiday` is a day that only Ann has off.
        let starts_with_person = classified.leading_name().is_some_and(|name| {
            !self.directory.named(name).is_empty() || feed.people_on_leave.contains(&title::as_typed(name))
        });
        // When a holiday applies to only one person, HR tools add that person as an attendee.
        if starts_with_person || (self.mode == PeopleMode::Auto && self.has_invited_user(classified.event)) {
            return false;
        }
        if kind == TimeOffKind::PublicHoliday {
            let is_confirmed = classified.is_included || feed.kind == FeedKind::Holidays;
            return !classified.title.has(vocabulary::IN_LIEU)
                && (is_confirmed || !has_unexplained_words(classified.title));
        }
        if !classified.is_leave()
            && !feed.is_personal
            && self.mode == PeopleMode::Auto
            && is_unmistakable_holiday(classified.title)
        {
            return true;
        }
        if self.owner().is_some() {
            let may_name_other = classified.is_leave()
                || (kind == TimeOffKind::Holiday && classified.leading_name().is_some());
            return !feed.names_people && !feed.is_personal && !may_name_other;
        }
        if classified.is_leave() || kind == TimeOffKind::OutOfOffice {
            return false;
        }
        if kind == TimeOffKind::Included && resembles_holiday(classified.title) {
            return true;
        }
        // A title such as `Ann's Big Day` looks like the name of a holiday. To avoid that mistake, a title that
        // starts with a user's name counts as a holiday only in a public holiday feed. This applies even to real
        // holidays such as `Victoria Day`.
        let starts_like_user =
            classified.title.words.get(..1).is_some_and(|first| !self.directory.named(first).is_empty());
        !feed.names_people
            && feed.kind.has_holiday(classified.title)
            && (feed.kind == FeedKind::Holidays || !starts_like_user)
    }

    /// Returns the calendar's only user, if it has just one. Events that name no one apply to this user.
    fn owner(&self) -> Option<UserId> {
        let has_one_user = self.users.len() == 1 && !self.is_for_all_users;
        self.users.first().copied().filter(|_| has_one_user && self.mode == PeopleMode::Auto)
    }

    fn listed(&self, users: Vec<UserId>) -> Result<Vec<UserId>, IgnoreReason> {
        let listed: Vec<UserId> = users.iter().copied().filter(|user| self.users.contains(user)).collect();
        if listed.is_empty() { Err(IgnoreReason::OtherUsers(users)) } else { Ok(listed) }
    }
}
