//! Commands about calendars of absences.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::check::{self, Errors, LABEL_MAX};
use crate::command::{CommandOutput, Rejection};
use crate::id::CalendarId;
use crate::incidents::decide::draft::Draft;
use crate::incidents::decide::page;
use crate::incidents::fact::Fact;
use crate::notice::Notice;
use crate::schedule::changes::{ABSENCES_MAX, CalendarChange};
use crate::schedule::{Calendar, CalendarSource, Span, TIME_MAX, TIME_MIN};
use crate::user::User;

pub(super) const CALENDARS_MAX: usize = 2_000;
const USERS_MAX: usize = 1_000;

pub(super) fn create(draft: &mut Draft, change: &CalendarChange) -> Result<CommandOutput, Rejection> {
    let mut errors = Errors::default();
    errors.unless(change.name.is_some(), || "name cannot be empty: give the calendar a name".to_owned());
    errors
        .unless(change.users.is_some(), || "users cannot be empty: name the users who are absent".to_owned());
    errors.unless(change.absences.is_some(), || {
        "absences cannot be missing: give the times of absence, or the text of a calendar".to_owned()
    });
    errors.room::<Calendar>(draft, CALENDARS_MAX);
    errors.into_invalid()?;
    check_change(draft, change)?;
    let object = check::next_object_id(draft)?;
    let bare = Calendar {
        id: CalendarId::from(object),
        name: "".into(),
        users: Vec::new(),
        absences: Vec::new(),
        read_at: draft.now,
        created_at: draft.now,
        source: None,
    };
    draft.emit(Fact::CalendarSet(Box::new(apply_change(draft, bare, change))));
    Ok(CommandOutput::Object(object))
}

pub(super) fn update(
    draft: &mut Draft,
    id: CalendarId,
    change: &CalendarChange,
) -> Result<CommandOutput, Rejection> {
    let old = check::find::<Calendar>(draft, id)?;
    check_change(draft, change)?;
    let new = apply_change(draft, (*old).clone(), change);
    if new != *old {
        draft.emit(Fact::CalendarSet(Box::new(new)));
    }
    Ok(CommandOutput::Changed)
}

pub(super) fn delete(draft: &mut Draft, id: CalendarId) -> Result<CommandOutput, Rejection> {
    check::find::<Calendar>(draft, id)?;
    draft.emit(Fact::CalendarRemoved { id });
    Ok(CommandOutput::Changed)
}

/// `address` is the fingerprint of the URL that was read: the calendar may have another one by now.
pub(super) fn record_reading(
    draft: &mut Draft,
    id: CalendarId,
    address: &str,
    result: &Result<Vec<Span>, Arc<str>>,
) -> Result<CommandOutput, Rejection> {
    let old = check::find::<Calendar>(draft, id)?;
    let new = old
        .url()
        .filter(|url| *url.address.fingerprint == *address)
        .and_then(|_| old.after_reading(result, draft.now));
    let Some(new) = new else { return Ok(CommandOutput::Unchanged) };
    check_change(
        draft,
        &CalendarChange { absences: Some(new.absences.clone()), ..CalendarChange::default() },
    )?;
    let is_told = |it: &Calendar| it.url().and_then(|url| url.failure.as_ref()).is_some_and(|it| it.is_told);
    if is_told(&new) && !is_told(&old) {
        for user in new.users.iter().take(page::NOTICES_MAX) {
            page::notify(draft, *user, Notice::CalendarUnread(id));
        }
    }
    draft.emit(Fact::CalendarSet(Box::new(new)));
    Ok(CommandOutput::Changed)
}

fn apply_change(draft: &Draft, mut calendar: Calendar, change: &CalendarChange) -> Calendar {
    let CalendarChange { name, users, absences, url } = change.clone();
    if absences.is_some()
        || users.as_ref().is_some_and(|it| *it != calendar.users && calendar.url().is_none())
    {
        calendar.source = url.map(CalendarSource::Url);
    }
    calendar.name = name.unwrap_or(calendar.name);
    if let Some(users) = users {
        let users: BTreeSet<_> = users.into_iter().collect();
        calendar.users = users.into_iter().collect();
    }
    // `read_at` changes only if the absences do.
    if let Some(mut absences) = absences {
        absences.sort_unstable();
        absences.dedup();
        if absences != calendar.absences {
            (calendar.absences, calendar.read_at) = (absences, draft.now);
        }
    }
    calendar
}

pub(super) fn check_change(draft: &Draft, change: &CalendarChange) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    if let Some(name) = &change.name {
        errors.required_text("name", name, LABEL_MAX);
    }
    if let Some(users) = &change.users {
        errors.unless((1..=USERS_MAX).contains(&users.len()), || {
            format!("{} users: give 1 to {USERS_MAX}", users.len())
        });
        for (index, user) in users.iter().enumerate() {
            errors.exists::<User>(draft, format_args!("users[{index}]"), *user);
        }
    }
    if let Some(absences) = &change.absences {
        errors.unless(absences.len() <= ABSENCES_MAX, || {
            format!("{} events: at most {ABSENCES_MAX} are allowed", absences.len())
        });
        let sound =
            absences.iter().all(|span| !span.is_empty() && span.start >= TIME_MIN && span.end <= TIME_MAX);
        errors.unless(sound, || "an event ends before it begins, or is not between 1970 and 2200".to_owned());
    }
    errors.into_invalid()
}
