//! Decides whose time off an event is.

use std::collections::BTreeSet;

use super::classify::is_out_of_office;
use super::title::{self, Title, Word};
use super::{
    CalendarEvent, Decision, Decisions, Directory, IgnoreReason, PeopleMode, TimeOffKind, vocabulary,
};
use crate::id::UserId;

pub(super) struct ClassifiedEvent<'a> {
    pub(super) event: &'a CalendarEvent,
    pub(super) title: &'a Title,
    pub(super) kind: Result<TimeOffKind, IgnoreReason>,
}

pub(super) struct Assigner<'a> {
    pub(super) directory: &'a Directory,
    /// The calendar's users.
    pub(super) users: BTreeSet<UserId>,
    pub(super) mode: PeopleMode,
    pub(super) is_personal: bool,
    pub(super) has_appointments: bool,
}

/// A part of a title that may be a name.
struct Name<'a> {
    words: &'a [Word],
    /// The users that it could refer to.
    users: Vec<UserId>,
    starts_title: bool,
}

impl Name<'_> {
    fn is_convincing(&self) -> bool {
        !self.users.is_empty() || title::is_full_name(self.words)
    }
}

impl ClassifiedEvent<'_> {
    /// Whether it is the kind of time off that one person takes.
    fn is_leave(&self) -> bool {
        self.kind == Ok(TimeOffKind::Leave) || self.title.has_amount()
    }

    /// Whether its organizer tells several people about leave.
    fn is_announcement(&self) -> bool {
        self.event.organizer.is_some() && self.event.attendees.len() > 1 && self.is_leave()
    }

    /// Whether the title has more than a name, and does not have the form of an HR tool's.
    fn has_remark(&self) -> bool {
        self.title.segments.len() > 1 && !self.title.has_amount() && !self.title.has_type_prefix
    }

    /// Whether it is time off that could belong to one person.
    fn may_be_personal(&self) -> bool {
        self.kind.as_ref().is_ok_and(|kind| *kind != TimeOffKind::PublicHoliday)
    }
}

impl Assigner<'_> {
    pub(super) fn assign(&self, events: &[ClassifiedEvent<'_>]) -> Decisions {
        let names_people = match self.mode {
            PeopleMode::Auto => self.names_people(events),
            PeopleMode::Named => true,
            PeopleMode::All => false,
        };
        // People copy their leave into their colleagues' calendars.
        let is_personal = self.is_personal || events.iter().any(ClassifiedEvent::is_announcement);
        let may_name_others = names_people || (self.owner().is_some() && is_personal);
        let decide = |classified: &ClassifiedEvent<'_>| match &classified.kind {
            Err(reason) => Decision::Ignored(reason.clone()),
            // A bare name is time off, but `Ann Lee: Customer visit` says what else it is.
            Ok(TimeOffKind::Unlabeled) if names_people && classified.has_remark() => {
                Decision::Ignored(IgnoreReason::NotMarked)
            }
            Ok(kind) if may_name_others && classified.may_be_personal() => {
                match self.whose(classified, names_people).and_then(|users| self.listed(users)) {
                    Ok(users) => Decision::Users(*kind, users),
                    Err(reason) => Decision::Ignored(reason),
                }
            }
            Ok(kind) => Decision::Everyone(*kind),
        };
        Decisions { events: events.iter().map(decide).collect(), names_people }
    }

    /// The calendar's only user, who gets the events that name nobody.
    fn owner(&self) -> Option<UserId> {
        self.users.first().copied().filter(|_| self.users.len() == 1 && self.mode == PeopleMode::Auto)
    }

    fn names_people(&self, events: &[ClassifiedEvent<'_>]) -> bool {
        let mut time_off = 0;
        let mut first_names = 0;
        let mut strangers = BTreeSet::new();
        for classified in events.iter().filter(|classified| classified.may_be_personal()) {
            time_off += 1;
            if self.participants(classified).iter().any(|user| Some(*user) != self.owner()) {
                return true;
            }
            for name in self.names(classified) {
                if !name.users.is_empty() {
                    if classified.is_leave() || name.words.len() > 1 {
                        return true;
                    }
                    // A user may be called Noel or Victoria, so one such title proves nothing.
                    first_names += 1;
                } else if classified.is_leave() && title::is_full_name(name.words) {
                    if classified.title.has_amount() || classified.title.has_type_prefix {
                        return true;
                    }
                    strangers.insert(title::as_typed(name.words));
                }
            }
        }
        // In one person's calendar, a single `Vacation: New York` is more likely a place.
        let strangers_needed = if self.owner().is_some() { 2 } else { 1 };
        strangers.len() >= strangers_needed || first_names * 2 > time_off
    }

    fn whose(
        &self,
        classified: &ClassifiedEvent<'_>,
        names_people: bool,
    ) -> Result<Vec<UserId>, IgnoreReason> {
        let names = self.names(classified);
        let participants = self.participants(classified);
        let mut users = Vec::new();
        for name in &names {
            let taking_part: Vec<_> = name.users.iter().filter(|user| participants.contains(user)).collect();
            match (&name.users[..], &taking_part[..]) {
                ([], _) => {}
                ([user], _) | (_, &[user]) => users.push(*user),
                _ => {
                    return Err(IgnoreReason::AmbiguousName(title::as_typed(name.words), name.users.clone()));
                }
            }
        }
        if !users.is_empty() {
            return Ok(users);
        }
        let event = classified.event;
        let stranger = names.iter().find(|name| self.is_stranger(classified, name, names_people));
        if let Some(stranger) = stranger {
            // The organizer may be a manager who entered it, but a sole attendee is the person on leave.
            let attendee = sole_attendee(event).and_then(|email| self.directory.with_email(email));
            let attendee = attendee.filter(|_| !self.is_personal);
            let unknown = || IgnoreReason::UnknownName(title::as_typed(stranger.words));
            return attendee.map(|user| vec![user]).ok_or_else(unknown);
        }
        // An out-of-office status belongs to the calendar's owner, whoever sent the invitation.
        if let Some(owner) = self.owner().filter(|_| is_out_of_office(event) && !names_people) {
            return Ok(vec![owner]);
        }
        match (&participants[..], sole_attendee(event), self.owner()) {
            ([user], ..) => Ok(vec![*user]),
            ([_, _, ..], ..) => Err(IgnoreReason::AmbiguousName(String::new(), participants)),
            ([], Some(email), _) if names_people => Err(IgnoreReason::UnknownName(email.to_owned())),
            // A colleague who is not a user has announced their leave to the team.
            ([], _, Some(_)) if classified.is_announcement() => {
                Err(IgnoreReason::UnknownName(event.organizer.clone().unwrap_or_default()))
            }
            ([], _, Some(owner)) => Ok(vec![owner]),
            ([], _, None) => Err(IgnoreReason::NoName),
        }
    }

    /// Whether words that match no user are someone's name rather than a remark.
    fn is_stranger(&self, classified: &ClassifiedEvent<'_>, name: &Name<'_>, names_people: bool) -> bool {
        let is_full_name = title::is_full_name(name.words);
        if is_out_of_office(classified.event) && self.owner().is_some() {
            // Among someone's appointments, `Lake District` is where they are. In a team's leave calendar, it is a name.
            let is_announcement = name.starts_title && classified.is_leave();
            return is_full_name && names_people && (is_announcement || !self.has_appointments);
        }
        if self.owner().is_some() || !self.participants(classified).is_empty() {
            let is_generated = classified.title.has_amount() || classified.title.has_type_prefix;
            return (name.starts_title && (classified.is_leave() || names_people))
                || (names_people && (is_full_name || is_generated));
        }
        true
    }

    fn listed(&self, users: Vec<UserId>) -> Result<Vec<UserId>, IgnoreReason> {
        let listed: Vec<UserId> = users.iter().copied().filter(|user| self.users.contains(user)).collect();
        if listed.is_empty() { Err(IgnoreReason::OtherUsers(users)) } else { Ok(listed) }
    }

    /// The names in the first part of the title that has any.
    fn names<'e>(&self, classified: &ClassifiedEvent<'e>) -> Vec<Name<'e>> {
        let title: &'e Title = classified.title;
        // `May Day` does not name May, but `May day off` does.
        let has_label = classified.is_leave() || classified.kind == Ok(TimeOffKind::Holiday);
        let mut fallback = Vec::new();
        for (index, segment) in title.segments.iter().enumerate() {
            let stand_in = (0..segment.len())
                .find(|start| vocabulary::starts_with(&segment[*start..], vocabulary::STAND_IN).is_some());
            if stand_in.is_some() && index > 0 {
                break;
            }
            let segment = &segment[..stand_in.unwrap_or(segment.len())];
            let is_type = index == 0 && title.has_type_prefix;
            let is_user = !segment.is_empty() && !self.directory.named(segment).is_empty();
            let mut parts = match (is_user, has_label) {
                (false, _) if is_type => Vec::new(),
                (false, true) => title::possible_names(segment),
                _ => vec![segment],
            };
            // In `Ann OOO, Bob` only Ann is off, unlike in `Ann and Bob OOO`.
            if !vocabulary::contains(segment, vocabulary::CONJUNCTIONS) || stand_in.is_some() {
                parts.truncate(1);
            }
            let names = parts.into_iter().filter(|words| !words.is_empty()).map(|words| Name {
                words,
                users: self.directory.named(words),
                starts_title: index == 0 && std::ptr::eq(words.as_ptr(), segment.as_ptr()),
            });
            let names: Vec<Name<'e>> = names.collect();
            if names.iter().any(Name::is_convincing) {
                return names;
            }
            if fallback.is_empty() {
                fallback = names;
            }
            if stand_in.is_some() {
                break;
            }
        }
        fallback
    }

    /// The users who may be the absent one, going by email addresses. Someone who announces their leave invites the whole
    /// team, so attendees count only if there is just one.
    fn participants(&self, classified: &ClassifiedEvent<'_>) -> Vec<UserId> {
        let event = classified.event;
        // Holidays have organizers too: whoever entered them.
        let is_own_leave = classified.is_leave() || (is_out_of_office(event) && self.owner().is_none());
        let organizer = event.organizer.as_deref().filter(|_| is_own_leave);
        let emails = organizer.into_iter().chain(sole_attendee(event));
        let users: BTreeSet<UserId> = emails.filter_map(|email| self.directory.with_email(email)).collect();
        users.into_iter().collect()
    }
}

fn sole_attendee(event: &CalendarEvent) -> Option<&str> {
    match &event.attendees[..] {
        [attendee] => Some(attendee),
        _ => None,
    }
}
