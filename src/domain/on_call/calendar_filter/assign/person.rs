//! Decides which user a personal event belongs to, from its title, organizer and attendees.

use std::collections::BTreeSet;

use super::names::Name;
use super::{Assigner, ClassifiedEvent};
use crate::id::UserId;
use crate::on_call::calendar_filter::classify::{contains_term, is_out_of_office};
use crate::on_call::calendar_filter::title::{self, Word};
use crate::on_call::calendar_filter::{CalendarEvent, IgnoreReason, TimeOffKind, vocabulary};

impl Assigner<'_> {
    pub(super) fn absent_users(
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
            if self.is_someone_elses_leave(classified, &names) {
                return Err(IgnoreReason::NoName);
            }
            if self.is_about_something_else(classified) {
                return Err(IgnoreReason::NotMarked);
            }
            return Ok(users);
        }
        let stranger = names.iter().find(|name| self.is_stranger(classified, name, names_people));
        if let Some(stranger) = stranger {
            // An unknown name can still identify the sole attendee, as `Annie` does for ann@example.org. The name
            // must resemble the address, because the attendee could also be the absent person's manager.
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

    /// Whether the title names one person on their own but attributes the leave to someone else, as in
    /// `Priya (Will OOO)`.
    fn is_someone_elses_leave(&self, classified: &ClassifiedEvent<'_>, names: &[Name<'_>]) -> bool {
        let names_other = |segment: &Vec<Word>| {
            // Treat an unknown word as a name only if it is next to one of these phrases. Before most other leave
            // terms, an unknown word is just as likely to describe the kind of leave, as in `Garden leave`.
            let is_personal = vocabulary::contains(segment, &["ooo", "out of office", "is"]);
            title::possible_names(segment).into_iter().any(|words| {
                let users = self.directory.named(words);
                let is_name = !users.is_empty() || (is_personal && title::is_capitalized(&words[0]));
                is_name && names.iter().all(|name| name.users != users)
            })
        };
        let mut with_leave = classified.title.segments.iter().filter(|segment| title::has_leave(segment));
        !classified.title.is_from_hr_tool()
            && names.iter().all(|name| !name.is_in_phrase)
            && with_leave.any(names_other)
    }

    /// Whether the title mentions both a user and leave but does not describe that user's time off, as in
    /// `Ann holiday duty` and `Bob PTO approval`.
    fn is_about_something_else(&self, classified: &ClassifiedEvent<'_>) -> bool {
        let is_confirmed = classified.is_included
            || classified.title.is_from_hr_tool()
            || is_out_of_office(classified.event);
        let is_understood = |words: &[Word]| {
            let first_name = words.chunk_by(|_, next| !next.follows_comma).next().unwrap_or(words);
            !self.directory.named(words).is_empty()
                || !self.directory.named(first_name).is_empty()
                || vocabulary::contains(words, &["request"])
        };
        !is_confirmed && !classified.title.words_after_leave().all(is_understood)
    }

    /// Returns the users that the title names.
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
            let participating: Vec<_> =
                name.users.iter().filter(|user| participants.contains(user)).collect();
            // If Priya organizes `Vacation (May)`, May could be the month rather than the user.
            let is_month = name.words.len() == 1 && vocabulary::contains(name.words, vocabulary::MONTHS);
            if is_month && !name.users.is_empty() && !participants.is_empty() && participating.is_empty() {
                let candidates = [&name.users[..], &participants].concat();
                return Err(IgnoreReason::AmbiguousName(String::new(), candidates));
            }
            match (&name.users[..], &participating[..]) {
                ([], _) => {}
                ([user], _) | (_, &[user]) => users.push(*user),
                _ => {
                    return Err(IgnoreReason::AmbiguousName(title::as_typed(name.words), name.users.clone()));
                }
            }
        }
        Ok(users)
    }

    /// Returns the organizer's address if the organizer is not a user but has the same first name as one. For
    /// example, `Ann OOO` from ann.kowalski@example.org is not about the user Ann Lee.
    fn organizing_namesake<'e>(&self, classified: &ClassifiedEvent<'e>, name: &Name<'_>) -> Option<&'e str> {
        let [first_name] = name.words else { return None };
        let organizer = self.organizing_stranger(classified)?;
        let mailbox = title::mailbox_words(organizer);
        let is_namesake = !name.users.is_empty()
            && mailbox.iter().any(|word| word == first_name.as_ref())
            && self.directory.named(&mailbox).is_empty();
        is_namesake.then_some(organizer)
    }

    pub(super) fn has_invited_user(&self, event: &CalendarEvent) -> bool {
        sole_attendee(event).is_some_and(|email| self.directory.with_email(email).is_some())
    }

    /// Returns the organizer's address if the organizer is a person but not a user.
    fn organizing_stranger<'e>(&self, classified: &ClassifiedEvent<'e>) -> Option<&'e str> {
        classified.event.organizer.as_deref().filter(|organizer| {
            self.directory.with_email(organizer).is_none()
                && !vocabulary::contains(&title::words(organizer), vocabulary::SHARED_MAILBOXES)
        })
    }

    /// Rejects an event if extra words in its title may change the meaning of its label, as in
    /// `Office closed due to snow`, `PTO blackout` and `Vacation rental`.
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
        // In a personal calendar, `Sick - flu` is the owner's leave. In a shared calendar, `PTO (sam)` may be the
        // leave of someone other than the organizer.
        let is_doubtful = self.owner().is_none() || remarks.iter().any(|remark| remark.is_in_phrase);
        if classified.is_leave() && is_doubtful && !self.has_invited_user(event) {
            return Err(IgnoreReason::NotMarked);
        }
        Ok(())
    }

    /// Determines the absent user for an event whose title names no one.
    fn unnamed_user(
        &self,
        classified: &ClassifiedEvent<'_>,
        names_people: bool,
    ) -> Result<UserId, IgnoreReason> {
        let event = classified.event;
        // The attendee only identifies the absent person if an HR tool sent the invitation. A colleague who
        // announces their own leave invites whoever needs to know.
        let is_their_own = |colleague: &&str| {
            let first_segment = classified.title.segments.first();
            classified.is_leave() || first_segment.is_some_and(|words| resembles_address(words, colleague))
        };
        if let Some(colleague) = self.organizing_stranger(classified).filter(is_their_own) {
            return Err(IgnoreReason::UnknownName(colleague.to_owned()));
        }
        // An out-of-office status refers to the calendar's owner, unless the event is an invitation that announces
        // someone's leave.
        let is_invitation_to_leave = classified.is_leave() && event.organizer.is_some();
        let is_own_status = is_out_of_office(event) && !names_people && !is_invitation_to_leave;
        if let Some(owner) = self.owner().filter(|_| is_own_status) {
            return Ok(owner);
        }
        let stranger = sole_attendee(event).filter(|email| self.directory.with_email(email).is_none());
        let participants = self.participants(classified);
        match (&participants[..], stranger, self.owner()) {
            // The organizer may be a manager who entered the leave on behalf of the attendee.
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

    /// Whether words that do not match any user are someone's name rather than a remark.
    fn is_stranger(&self, classified: &ClassifiedEvent<'_>, name: &Name<'_>, names_people: bool) -> bool {
        // With `--include Hawaii`, `PTO - Hawaii` is the owner's leave.
        if self.owner().is_some() && contains_term(&title::as_typed(name.words), self.include) {
            return false;
        }
        let is_full_name = title::is_full_name(name.words);
        if is_out_of_office(classified.event) && self.owner().is_some() {
            // An invitation such as `Sam OOO` shows the sender's out-of-office status in every recipient's
            // calendar, so the status does not prove that the owner is absent.
            if name.starts_title && classified.is_leave() && title::is_capitalized(&name.words[0]) {
                return true;
            }
            // In a calendar with appointments, treat a title such as `Lake District` as a location. In a team's
            // leave calendar, treat it as a person's name.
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

    /// Returns the users who may be the absent person, based on email addresses. Someone who announces their leave
    /// invites the whole team, so attendees count only if there is exactly one.
    pub(super) fn participants(&self, classified: &ClassifiedEvent<'_>) -> Vec<UserId> {
        let event = classified.event;
        // Count the organizer only if the event is personal leave. The organizer of a holiday is just the person
        // who entered it.
        let is_own_leave = classified.is_leave() || (is_out_of_office(event) && self.owner().is_none());
        let organizer = event.organizer.as_deref().filter(|_| is_own_leave);
        let emails = organizer.into_iter().chain(sole_attendee(event));
        let users: BTreeSet<UserId> = emails.filter_map(|email| self.directory.with_email(email)).collect();
        users.into_iter().collect()
    }
}

/// Whether the name's first word has the same first three letters as a word before the `@` in `email`.
fn resembles_address(name: &[Word], email: &str) -> bool {
    let mailbox = title::mailbox_words(email);
    let start = |word: &str| word.chars().take(3).collect::<String>();
    name.first().is_some_and(|first| mailbox.iter().any(|word| start(word) == start(first.as_ref())))
}

fn sole_attendee(event: &CalendarEvent) -> Option<&str> {
    match &event.attendees[..] {
        [attendee] => Some(attendee),
        _ => None,
    }
}
