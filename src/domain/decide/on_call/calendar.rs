//! Commands for time-off calendars.

use std::sync::Arc;

use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors, LABEL_MAX};
use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::fact::Fact;
use crate::id::{CalendarId, UserId};
use crate::notification::notice::Notice;
use crate::on_call::calendar_filter::CalendarFilter;
use crate::on_call::schedule::calendar_absences::{self, USER_ABSENCES_MAX, USERS_MAX};
use crate::on_call::schedule::changes::{ABSENCES_MAX, CalendarChange};
use crate::on_call::schedule::{Calendar, CalendarSource, ReadingDetails, TIME_MAX, TIME_MIN};
use crate::span::Span;
use crate::user::User;

/// Maximum number of calendars that apply to several users. Only managers can create these.
const CALENDARS_MAX: usize = 2_000;
/// Maximum number of personal calendars per user. Anyone can create these, so they have a separate quota and cannot
/// exhaust the shared limit.
const CALENDARS_PER_USER_MAX: usize = 50;

pub(crate) fn create(draft: &mut Draft, change: &CalendarChange) -> Result<CommandOutput, Rejection> {
    let mut errors = Errors::default();
    errors.unless(change.name.is_some(), || "name cannot be empty".to_owned());
    errors.unless(change.users.is_some(), || {
        "users cannot be empty: list the users that the calendar applies to".to_owned()
    });
    errors.unless(change.absences.is_some(), || {
        "absences is required: provide a list of absences or the contents of a calendar file".to_owned()
    });
    check_quota(draft, change.users.as_deref().unwrap_or_default(), &mut errors);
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
        filter: None,
        user_absences: Vec::new(),
    };
    draft.emit(Fact::CalendarSet(Box::new(apply_change(draft, bare, change))));
    Ok(CommandOutput::Object(object))
}

fn check_quota(draft: &Draft, users: &[UserId], errors: &mut Errors) {
    let calendars = &draft.state.calendars;
    if let Some(user) = users.first().filter(|first| users.iter().all(|user| user == *first)) {
        let own = calendars.referrers(*user).filter(|calendar| calendar.users.len() == 1);
        errors.unless(own.count() < CALENDARS_PER_USER_MAX, || {
            format!("this user already has {CALENDARS_PER_USER_MAX} calendars: delete some first")
        });
    } else {
        let shared = calendars.values().filter(|calendar| calendar.users.len() != 1);
        errors.unless(shared.count() < CALENDARS_MAX, || {
            format!("there are already {CALENDARS_MAX} shared calendars: delete some first")
        });
    }
}

pub(crate) fn update(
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

pub(crate) fn delete(draft: &mut Draft, id: CalendarId) -> Result<CommandOutput, Rejection> {
    check::find::<Calendar>(draft, id)?;
    draft.emit(Fact::CalendarRemoved { id });
    Ok(CommandOutput::Changed)
}

/// Records the result of fetching a calendar's URL. `address` is the fingerprint of the fetched URL, and is used to
/// detect whether the calendar's URL changed during the fetch.
pub(crate) fn record_reading(
    draft: &mut Draft,
    id: CalendarId,
    address: &str,
    result: &Result<Vec<Span>, Arc<str>>,
    details: Option<&ReadingDetails>,
) -> Result<CommandOutput, Rejection> {
    let old = check::find::<Calendar>(draft, id)?;
    let new = old
        .url()
        .filter(|url| *url.address.fingerprint == *address)
        .and_then(|_| old.after_refresh(result, details, draft.now));
    let Some(new) = new else { return Ok(CommandOutput::Unchanged) };
    let change = CalendarChange {
        users: Some(new.users.clone()),
        absences: Some(new.absences.clone()),
        user_absences: new.user_absences.clone(),
        ..CalendarChange::default()
    };
    check_change(draft, &change)?;
    let is_failure_reported = |calendar: &Calendar| {
        calendar.url().and_then(|url| url.failure.as_ref()).is_some_and(|failure| failure.is_notified)
    };
    if is_failure_reported(&new) && !is_failure_reported(&old) {
        for user in new.users.iter().take(page::NOTICES_MAX) {
            page::notify(draft, *user, Notice::CalendarUnread(id));
        }
    }
    draft.emit(Fact::CalendarSet(Box::new(new)));
    Ok(CommandOutput::Changed)
}

fn apply_change(draft: &Draft, mut calendar: Calendar, change: &CalendarChange) -> Calendar {
    let CalendarChange { name, users, absences, url, filter, user_absences } = change.clone();
    if absences.is_some()
        || users.as_ref().is_some_and(|new_users| *new_users != calendar.users && calendar.url().is_none())
    {
        calendar.source = url.map(CalendarSource::Url);
    }
    calendar.name = name.unwrap_or(calendar.name);
    calendar.filter = filter.or(calendar.filter);
    // Update `read_at` only if the absences have changed.
    if let Some(mut absences) = absences {
        absences.sort_unstable();
        absences.dedup();
        let user_absences = calendar_absences::normalize(user_absences);
        if absences != calendar.absences || user_absences != calendar.user_absences {
            calendar = Calendar { absences, user_absences, read_at: draft.now, ..calendar };
        }
    }
    let users = users.unwrap_or_else(|| calendar.users.clone());
    calendar.with_users(users)
}

pub(super) fn check_change(draft: &Draft, change: &CalendarChange) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    if let Some(name) = &change.name {
        errors.required_text("name", name, LABEL_MAX);
    }
    if let Some(users) = &change.users {
        errors.unless((1..=USERS_MAX).contains(&users.len()), || {
            format!("a calendar must have 1 to {USERS_MAX} users (got {})", users.len())
        });
        for (index, user) in users.iter().enumerate() {
            errors.exists::<User>(draft, format_args!("users[{index}]"), *user);
        }
    }
    if let Some(absences) = &change.absences {
        errors.unless(absences.len() <= ABSENCES_MAX, || {
            format!("too many events: {} (maximum {ABSENCES_MAX})", absences.len())
        });
    }
    errors.unless(calendar_absences::size(&change.user_absences) <= USER_ABSENCES_MAX, || {
        format!("too many events for individual users (maximum {USER_ABSENCES_MAX})")
    });
    let individual = change.user_absences.iter().flat_map(|entry| &entry.absences);
    let mut spans = change.absences.iter().flatten().chain(individual);
    errors
        .unless(spans.all(|span| !span.is_empty() && span.start >= TIME_MIN && span.end <= TIME_MAX), || {
            "every event must end after it starts and fall between 1970 and 2200".to_owned()
        });
    errors.into_invalid()?;
    change.filter.as_ref().map_or(Ok(()), CalendarFilter::check_limits).map_err(check::invalid)
}
