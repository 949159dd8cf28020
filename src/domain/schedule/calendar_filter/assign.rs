//! Decides whose time off an event is.

use std::collections::{BTreeMap, BTreeSet};

use super::classify::{contains_term, is_observance, is_out_of_office};
use super::holidays::{
    FeedKind, FeedSigns, has_unexplained_words, is_unmistakable_holiday, resembles_holiday,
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
    /// Whether a term of the filter selects it.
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

/// A part of a title that may be a name.
struct Name<'a> {
    words: &'a [Word],
    /// The users that it could refer to.
    users: Vec<UserId>,
    starts_title: bool,
    /// Whether it shares its segment with other words, as `rental` does in `Vacation rental`.
    is_in_phrase: bool,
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
        self.title.segments.len() > 1 && !self.title.is_from_hr_tool()
    }

    /// Whether it is time off that could belong to one person.
    fn may_be_personal(&self) -> bool {
        self.kind.as_ref().is_ok_and(|kind| *kind != TimeOffKind::PublicHoliday)
    }

    /// The `Yara` in `Yara - Study leave`.
    fn leading_name(&self) -> Option<&[Word]> {
        let first = self
            .title
            .segments
            .first()
            .filter(|_| self.title.segments.len() > 1 && !self.title.has_type_prefix)?;
        title::is_whole_name(first).then_some(first)
    }
}

/// What the events of a feed show about it as a whole.
struct Feed {
    names_people: bool,
    kind: FeedKind,
    /// Whether it is one person's everyday calendar.
    is_personal: bool,
    /// Whether some events say that they are leave, which suggests that the others are not.
    has_leave: bool,
    /// Whether a name by itself may mean something else than time off, such as a shift.
    has_doubtful_names: bool,
    /// The names that its leave events start with.
    people_on_leave: BTreeSet<String>,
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

    fn survey(&self, events: &[ClassifiedEvent<'_>]) -> Feed {
        let names_people = match self.mode {
            PeopleMode::Auto => self.names_people(events),
            PeopleMode::Named => true,
            PeopleMode::All => false,
        };
        let time_off: Vec<&Title> =
            events.iter().filter(|event| event.kind.is_ok()).map(|event| event.title).collect();
        let signs = FeedSigns {
            has_marked_observances: events.iter().any(|classified| is_observance(classified.event)),
            has_personal_leave: events
                .iter()
                .any(|event| event.is_leave() && !resembles_holiday(event.title)),
        };
        let leave = events.iter().filter(|event| event.is_leave());
        let has_leave = events.iter().any(|event| event.kind == Ok(TimeOffKind::Leave));
        let publisher = title::words(self.publisher);
        let is_leave_feed = events.iter().any(|event| event.title.is_from_hr_tool())
            || [vocabulary::LEAVE, vocabulary::LEAVE_IF_ALL_DAY, vocabulary::HOLIDAY]
                .iter()
                .any(|phrases| vocabulary::contains(&publisher, phrases));
        Feed {
            names_people,
            kind: FeedKind::of(self.publisher, &time_off, signs),
            // People copy their leave into their colleagues' calendars.
            is_personal: self.is_personal || events.iter().any(ClassifiedEvent::is_announcement),
            has_leave,
            has_doubtful_names: has_leave && !is_leave_feed,
            people_on_leave: leave.filter_map(ClassifiedEvent::leading_name).map(title::as_typed).collect(),
        }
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
        if self.mode == PeopleMode::All || self.is_everyones(classified, kind, feed) {
            let is_holiday = kind == TimeOffKind::Unlabeled && resembles_holiday(classified.title);
            return Ok(Decision::Everyone(if is_holiday { TimeOffKind::Holiday } else { kind }));
        }
        let users = self.whose(classified, feed.names_people);
        let is_unlabeled =
            matches!(kind, TimeOffKind::Unlabeled | TimeOffKind::Included | TimeOffKind::Unfiltered);
        let may_be_holiday = is_unlabeled && (!feed.names_people || resembles_holiday(classified.title));
        match users {
            Err(IgnoreReason::UnknownName(_) | IgnoreReason::NoName) if may_be_holiday => {
                Err(IgnoreReason::NotEveryones)
            }
            // A bare name is time off, but `Ann Lee: Customer visit` says what else it is.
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

    /// Whether the event applies to all of the calendar's users, whoever they are.
    fn is_everyones(&self, classified: &ClassifiedEvent<'_>, kind: TimeOffKind, feed: &Feed) -> bool {
        // `Ann - Public holiday` is a day that only Ann has off.
        let starts_with_person = classified.leading_name().is_some_and(|name| {
            !self.directory.named(name).is_empty() || feed.people_on_leave.contains(&title::as_typed(name))
        });
        // HR tools invite the one person whom a holiday applies to.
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
        // `Ann's Big Day` has the form of a holiday, but only a public holiday feed is trusted with `Victoria Day`.
        let starts_like_user =
            classified.title.words.get(..1).is_some_and(|first| !self.directory.named(first).is_empty());
        !feed.names_people
            && feed.kind.has_holiday(classified.title)
            && (feed.kind == FeedKind::Holidays || !starts_like_user)
    }

    /// The calendar's only user, who gets the events that name nobody.
    fn owner(&self) -> Option<UserId> {
        let has_one_user = self.users.len() == 1 && !self.is_for_all_users;
        self.users.first().copied().filter(|_| has_one_user && self.mode == PeopleMode::Auto)
    }

    fn names_people(&self, events: &[ClassifiedEvent<'_>]) -> bool {
        let mut strangers = BTreeSet::new();
        for classified in events.iter().filter(|classified| classified.may_be_personal()) {
            if self.participants(classified).iter().any(|user| Some(*user) != self.owner()) {
                return true;
            }
            for name in self.names(classified) {
                if !name.users.is_empty() {
                    // A user may be called Noel or May, so a first name in a holiday's title proves nothing.
                    if classified.is_leave() || name.words.len() > 1 || !resembles_holiday(classified.title) {
                        return true;
                    }
                } else if classified.is_leave() && title::is_full_name(name.words) {
                    if classified.title.is_from_hr_tool() {
                        return true;
                    }
                    strangers.insert(title::as_typed(name.words));
                }
            }
        }
        // In one person's calendar, a single `Vacation: New York` is more likely a place.
        let strangers_needed = if self.owner().is_some() { 2 } else { 1 };
        strangers.len() >= strangers_needed || has_name_column(events)
    }

    fn whose(
        &self,
        classified: &ClassifiedEvent<'_>,
        names_people: bool,
    ) -> Result<Vec<UserId>, IgnoreReason> {
        if classified.title.may_name_only_stand_in() {
            return Err(IgnoreReason::NoName);
        }
        let names = self.names(classified);
        let users = self.named_users(classified, &names)?;
        if !users.is_empty() {
            return Ok(users);
        }
        let stranger = names.iter().find(|name| self.is_stranger(classified, name, names_people));
        if let Some(stranger) = stranger {
            // `Annie` is the attendee ann@example.org, but a manager is also invited to Carl's leave.
            let attendee =
                sole_attendee(classified.event).filter(|email| resembles_address(stranger.words, email));
            let attendee = attendee.and_then(|email| self.directory.with_email(email));
            let attendee = attendee.filter(|_| !self.is_personal);
            let unknown = || IgnoreReason::UnknownName(title::as_typed(stranger.words));
            return attendee.map(|user| vec![user]).ok_or_else(unknown);
        }
        if !classified.is_included {
            self.check_remarks(classified, &names)?;
        }
        self.unnamed_user(classified, names_people).map(|user| vec![user])
    }

    /// The users that the title names.
    fn named_users(
        &self,
        classified: &ClassifiedEvent<'_>,
        names: &[Name<'_>],
    ) -> Result<Vec<UserId>, IgnoreReason> {
        let participants = self.participants(classified);
        let mut users = Vec::new();
        for name in names {
            if let Some(namesake) = self.organizing_namesake(classified, name) {
                return Err(IgnoreReason::UnknownName(namesake.to_owned()));
            }
            let taking_part: Vec<_> = name.users.iter().filter(|user| participants.contains(user)).collect();
            match (&name.users[..], &taking_part[..]) {
                ([], _) => {}
                ([user], _) | (_, &[user]) => users.push(*user),
                _ => {
                    return Err(IgnoreReason::AmbiguousName(title::as_typed(name.words), name.users.clone()));
                }
            }
        }
        Ok(users)
    }

    /// `Ann OOO` from ann.kowalski@example.org is not about the user Ann Lee.
    fn organizing_namesake<'e>(&self, classified: &ClassifiedEvent<'e>, name: &Name<'_>) -> Option<&'e str> {
        let [first_name] = name.words else { return None };
        let organizer = self.organizing_stranger(classified)?;
        let mailbox = mailbox_words(organizer);
        let is_namesake = !name.users.is_empty()
            && mailbox.iter().any(|word| word == first_name.as_ref())
            && self.directory.named(&mailbox).is_empty();
        is_namesake.then_some(organizer)
    }

    fn has_invited_user(&self, event: &CalendarEvent) -> bool {
        sole_attendee(event).is_some_and(|email| self.directory.with_email(email).is_some())
    }

    /// The address of the organizer, if it is a person who is not a user.
    fn organizing_stranger<'e>(&self, classified: &ClassifiedEvent<'e>) -> Option<&'e str> {
        classified.event.organizer.as_deref().filter(|organizer| {
            self.directory.with_email(organizer).is_none()
                && !vocabulary::contains(&title::words(organizer), vocabulary::SHARED_MAILBOXES)
        })
    }

    /// Rejects an event whose other words may change what its label means, as in `Office closed due to snow`,
    /// `PTO blackout` and `Vacation rental`.
    fn check_remarks(
        &self,
        classified: &ClassifiedEvent<'_>,
        remarks: &[Name<'_>],
    ) -> Result<(), IgnoreReason> {
        let event = classified.event;
        if remarks.is_empty() || is_out_of_office(event) {
            return Ok(());
        }
        if classified.kind == Ok(TimeOffKind::PublicHoliday) {
            return Err(IgnoreReason::NotEveryones);
        }
        // In one person's calendar, `Sick - flu` is theirs. In a shared one, `PTO (sam)` need not be its organizer's.
        let is_doubtful = self.owner().is_none() || remarks.iter().any(|remark| remark.is_in_phrase);
        if classified.is_leave() && is_doubtful && !self.has_invited_user(event) {
            return Err(IgnoreReason::NotMarked);
        }
        Ok(())
    }

    /// Whose time off an event is if its title names nobody.
    fn unnamed_user(
        &self,
        classified: &ClassifiedEvent<'_>,
        names_people: bool,
    ) -> Result<UserId, IgnoreReason> {
        let event = classified.event;
        // An HR tool invites the person on leave, but a colleague invites whoever should know.
        if let Some(colleague) = self.organizing_stranger(classified).filter(|_| classified.is_leave()) {
            return Err(IgnoreReason::UnknownName(colleague.to_owned()));
        }
        // An out-of-office status belongs to the calendar's owner, unless it came with an invitation to someone's leave.
        let is_invitation_to_leave = classified.is_leave() && event.organizer.is_some();
        let is_own_status = is_out_of_office(event) && !names_people && !is_invitation_to_leave;
        if let Some(owner) = self.owner().filter(|_| is_own_status) {
            return Ok(owner);
        }
        let stranger = sole_attendee(event).filter(|email| self.directory.with_email(email).is_none());
        let participants = self.participants(classified);
        match (&participants[..], stranger, self.owner()) {
            // A manager may have entered the attendee's leave.
            ([_], Some(email), None) => Err(IgnoreReason::UnknownName(email.to_owned())),
            ([user], ..) => Ok(*user),
            ([_, _, ..], ..) => Err(IgnoreReason::AmbiguousName(String::new(), participants)),
            ([], Some(email), _) if names_people => Err(IgnoreReason::UnknownName(email.to_owned())),
            // Leave that is announced from a shared mailbox could be anyone's.
            ([], _, Some(_)) if classified.is_announcement() => {
                Err(IgnoreReason::UnknownName(event.organizer.clone().unwrap_or_default()))
            }
            ([], _, Some(owner)) => Ok(owner),
            ([], _, None) => Err(IgnoreReason::NoName),
        }
    }

    /// Whether words that match no user are someone's name rather than a remark.
    fn is_stranger(&self, classified: &ClassifiedEvent<'_>, name: &Name<'_>, names_people: bool) -> bool {
        // `--include Hawaii` says that `PTO - Hawaii` is the owner's.
        if self.owner().is_some() && contains_term(&title::as_typed(name.words), self.include) {
            return false;
        }
        let is_full_name = title::is_full_name(name.words);
        if is_out_of_office(classified.event) && self.owner().is_some() {
            // An invitation such as `Sam OOO` keeps its sender's status in everyone's calendar.
            if name.starts_title && classified.is_leave() && title::is_capitalized(&name.words[0]) {
                return true;
            }
            // Among someone's appointments, `Lake District` is where they are. In a team's leave calendar, it is a name.
            return is_full_name && names_people && !self.has_appointments;
        }
        if self.owner().is_some() || !self.participants(classified).is_empty() {
            let is_generated = classified.title.is_from_hr_tool();
            let is_set_apart =
                classified.kind == Ok(TimeOffKind::Holiday) && classified.leading_name().is_some();
            let is_personal_day = classified.is_leave() || classified.kind == Ok(TimeOffKind::PublicHoliday);
            return (is_personal_day && title::is_capitalized(&name.words[0]))
                || (name.starts_title && (classified.is_leave() || is_set_apart || names_people))
                || (names_people && (is_full_name || is_generated));
        }
        classified.kind != Ok(TimeOffKind::PublicHoliday) || title::is_capitalized(&name.words[0])
    }

    fn listed(&self, users: Vec<UserId>) -> Result<Vec<UserId>, IgnoreReason> {
        let listed: Vec<UserId> = users.iter().copied().filter(|user| self.users.contains(user)).collect();
        if listed.is_empty() { Err(IgnoreReason::OtherUsers(users)) } else { Ok(listed) }
    }

    /// The names in the first part of the title that has any.
    fn names<'e>(&self, classified: &ClassifiedEvent<'e>) -> Vec<Name<'e>> {
        let title: &'e Title = classified.title;
        // `May Day` does not name May, but `May day off` does.
        let has_label = classified.is_leave()
            || matches!(
                classified.kind,
                Ok(TimeOffKind::Holiday | TimeOffKind::PublicHoliday | TimeOffKind::OutOfOffice)
            );
        let mut fallback = Vec::new();
        for (index, segment) in title.segments.iter().enumerate() {
            let stand_in = title::stand_in_position(segment);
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
            let has_conjunction = vocabulary::contains(segment, vocabulary::CONJUNCTIONS);
            if !has_conjunction || stand_in.is_some() {
                parts.truncate(1);
            }
            if title::ends_with_other_name(segment, &parts) {
                parts.pop();
            }
            let parts = parts.into_iter().flat_map(|words| {
                // An HR tool has an event for each person.
                if title.is_from_hr_tool() { vec![words] } else { self.split_list(words, has_conjunction) }
            });
            let names = parts.filter(|words| !words.is_empty()).map(|words| Name {
                words,
                users: self.directory.named(words),
                starts_title: index == 0 && std::ptr::eq(words.as_ptr(), segment.as_ptr()),
                is_in_phrase: words.len() < segment.len(),
            });
            let names: Vec<Name<'e>> = names.collect();
            // In `Sick leave: Zed (Ann Lee)`, the name that stands alone is the absent person's.
            let stands_alone = index > 0
                && has_label
                && !title.has_amount()
                && matches!(&names[..], [name] if name.words.len() == segment.len() && title::is_capitalized(&name.words[0]));
            // In `Zed OOO (Ann)`, Ann is probably the contact.
            let is_subject = classified.is_leave()
                && !title.is_from_hr_tool()
                && names.first().is_some_and(|name| {
                    name.starts_title && name.is_in_phrase && title::is_capitalized(&name.words[0])
                });
            if names.iter().any(Name::is_convincing) || stands_alone || is_subject {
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

    /// `Ann, Bob` is two users, but `Lee, Ann` is one, and `Martin, Sam` may be someone else than the user Martin.
    fn split_list<'w>(&self, words: &'w [Word], has_conjunction: bool) -> Vec<&'w [Word]> {
        let items: Vec<&[Word]> = words.chunk_by(|_, next| !next.follows_comma).collect();
        let is_user = |name: &[Word]| !self.directory.named(name).is_empty();
        let is_list = match items[..] {
            [first, second] => is_user(first) && (is_user(second) || has_conjunction),
            [first, ..] => is_user(first),
            [] => false,
        };
        if is_list && !is_user(words) { items } else { vec![words] }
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

/// Whether most titles are like `Yara - Study` and `Zed - Study`: the same kind of event for different people.
fn has_name_column(events: &[ClassifiedEvent<'_>]) -> bool {
    let mut names_by_kind: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut count = 0;
    for classified in events.iter().filter(|event| event.may_be_personal() && !resembles_holiday(event.title))
    {
        if let Some(name) = classified.leading_name() {
            names_by_kind
                .entry(title::as_typed(&classified.title.segments[1]))
                .or_default()
                .insert(title::as_typed(name));
            count += 1;
        }
    }
    count * 2 > events.len() && names_by_kind.values().any(|names| names.len() > 1)
}

/// Whether the first word of a name starts like a word before the `@`.
fn resembles_address(name: &[Word], email: &str) -> bool {
    let mailbox = mailbox_words(email);
    let start = |word: &str| word.chars().take(3).collect::<String>();
    name.first().is_some_and(|first| mailbox.iter().any(|word| start(word) == start(first.as_ref())))
}

fn mailbox_words(email: &str) -> Vec<String> {
    title::words(email.split('@').next().unwrap_or_default())
}

fn sole_attendee(event: &CalendarEvent) -> Option<&str> {
    match &event.attendees[..] {
        [attendee] => Some(attendee),
        _ => None,
    }
}
