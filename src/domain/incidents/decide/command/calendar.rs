//! Commands about calendars of absences.

use std::collections::BTreeSet;

use super::check::{self, Errors, LABEL_MAX};
use crate::command::{CommandOutput, Rejection};
use crate::id::CalendarId;
use crate::incidents::decide::draft::Draft;
use crate::incidents::fact::Fact;
use crate::schedule::changes::{ABSENCES_MAX, CalendarChange};
use crate::schedule::{Calendar, TIME_MAX, TIME_MIN};
use crate::user::User;

const CALENDARS_MAX: usize = 2_000;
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

fn apply_change(draft: &Draft, mut calendar: Calendar, change: &CalendarChange) -> Calendar {
    let CalendarChange { name, users, absences } = change.clone();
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

fn check_change(draft: &Draft, change: &CalendarChange) -> Result<(), Rejection> {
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
