//! Merges the options in a request with those that a calendar already has.

use std::sync::Arc;

use pd_base::zone::Zone;
use pd_domain::id::UserId;
use pd_domain::on_call::calendar_filter::{CalendarFilter, EventMode, PeopleMode};
use pd_domain::on_call::schedule::Calendar;
use pd_domain::query::privacy::{placeholder, placeholder_id};
use pd_wire::rest::feed::{self as wire, CalendarUpdate};

use super::selection::Audience;
use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::rest::fields::{self, ids_of};
use crate::view::View;

const USER_AGENT_CHARS_MAX: usize = 255;

/// Returns the calendar's users, filter and time zone after applying `update` to `old`. Fails if the caller may not
/// manage time off for those users.
pub(super) fn audience(
    cx: &RequestContext,
    old: Option<&Calendar>,
    update: &CalendarUpdate,
) -> Result<Audience, Error> {
    let zone =
        update.time_zone.as_ref().map(|name| fields::time_zone("calendar.time_zone", name)).transpose()?;
    let listed: Option<Vec<UserId>> =
        update.users.as_ref().map(|users| ids_of("calendar.users", users.iter())).transpose()?;
    let all_users = update.all_users.unwrap_or(listed.is_none() && old.is_some_and(Calendar::has_all_users));
    if all_users && listed.is_some() {
        return Err(Error::invalid("calendar: specify either `users` or `all_users`, not both"));
    }
    let mut users = match listed {
        Some(users) => users,
        None if all_users => cx.state.users.keys().copied().collect(),
        None => old.map(|old| old.users.clone()).unwrap_or_default(),
    };
    let mut seen = std::collections::BTreeSet::new();
    users.retain(|user| seen.insert(*user));
    cx.require_permission_for(super::only_user(&users).filter(|_| !all_users))?;

    let is_requested = update.filter.is_some() || all_users;
    let is_feed = update.ical.is_some() || update.url.is_some();
    let base = match old {
        // A calendar that has no filter stays unfiltered, apart from the options that this request sets.
        Some(old) => old.filter.clone().or(is_requested.then(CalendarFilter::unfiltered)),
        None => (is_requested || (is_feed && cx.state.has_format_7())).then(CalendarFilter::default),
    };
    let change = update.filter.clone().unwrap_or_default();
    let mut filter = base.map(|base| merge(cx, CalendarFilter { all_users, ..base }, change)).transpose()?;
    if let Some(filter) = filter.as_mut().filter(|_| is_feed || update.absences.is_some()) {
        filter.is_read_strictly =
            update.url.is_none() && filter.people == PeopleMode::Auto && cx.state.has_format_8();
    }
    Ok(Audience { users, filter, zone: zone.map(|name| Zone::named_or_utc(&name)) })
}

fn merge(
    cx: &RequestContext,
    mut filter: CalendarFilter,
    change: wire::CalendarFilter,
) -> Result<CalendarFilter, Error> {
    let invalid = |field: &str, value: &str, allowed: &str| {
        Error::invalid(format!("calendar.filter.{field}: `{value}` is not {allowed}"))
    };
    filter.events = match change.events.as_deref() {
        None => filter.events,
        Some("auto") => EventMode::Auto,
        Some("all") => EventMode::All,
        Some(other) => return Err(invalid("events", other, "`auto` or `all`")),
    };
    filter.people = match change.people.as_deref() {
        None => filter.people,
        Some("auto") => PeopleMode::Auto,
        Some("named") => PeopleMode::Named,
        Some("all") => PeopleMode::All,
        Some(other) => return Err(invalid("people", other, "`auto`, `named` or `all`")),
    };
    let trimmed = |terms: Vec<String>| {
        terms.iter().map(|term| term.trim().to_owned()).filter(|term| !term.is_empty()).collect()
    };
    // A client may send back the placeholders that it received for redacted terms. Do not let them overwrite the
    // real terms.
    let unredacted = |terms: Option<Vec<String>>| {
        terms.filter(|terms| !terms.iter().any(|term| placeholder_id(term).is_some()))
    };
    filter.include = unredacted(change.include).map_or(filter.include, trimmed);
    filter.exclude = unredacted(change.exclude).map_or(filter.exclude, trimmed);
    filter.only = unredacted(change.only).map_or(filter.only, trimmed);
    for (alias, user) in change.aliases {
        let alias = alias.trim();
        filter.aliases.retain(|existing, _| existing.to_lowercase() != alias.to_lowercase());
        let Some(user) = user else { continue };
        if !alias.chars().any(char::is_alphanumeric) {
            return Err(invalid("aliases", alias, "a name or an email address"));
        }
        let id = user.parse().ok().filter(|id: &UserId| cx.state.users.contains_key(id));
        filter
            .aliases
            .insert(alias.to_owned(), id.ok_or_else(|| invalid("aliases", &user, "the ID of a user"))?);
    }
    filter.check_limits().map_err(|error| Error::invalid(format!("calendar.filter: {error}")))?;
    Ok(filter)
}

pub(super) fn show_filter(
    filter: &CalendarFilter,
    calendar: &Calendar,
    view: &View<'_>,
) -> wire::CalendarFilter {
    // A filter term such as `--only sick` reveals why the calendar's users are off, and so can an alias.
    let is_visible = view.viewer.sees_calendar_details(calendar);
    let redacted = |terms: &[String]| {
        Some(if is_visible || terms.is_empty() {
            terms.to_vec()
        } else {
            vec![placeholder(calendar.id.object_id())]
        })
    };
    let events = match filter.events {
        EventMode::Auto => "auto",
        EventMode::All => "all",
    };
    let people = match filter.people {
        PeopleMode::Auto => "auto",
        PeopleMode::Named => "named",
        PeopleMode::All => "all",
    };
    wire::CalendarFilter {
        events: Some(events.to_owned()),
        people: Some(people.to_owned()),
        include: redacted(&filter.include),
        exclude: redacted(&filter.exclude),
        only: redacted(&filter.only),
        aliases: filter
            .aliases
            .iter()
            .filter(|_| is_visible)
            .map(|(alias, user)| (alias.clone(), Some(user.to_string())))
            .collect(),
    }
}

pub(super) fn user_agent(old: Option<&Calendar>, update: &CalendarUpdate) -> Result<Option<Arc<str>>, Error> {
    let Some(text) = update.user_agent.as_deref().map(str::trim) else {
        return Ok(old.and_then(Calendar::url).and_then(|url| url.user_agent.clone()));
    };
    if text.len() > USER_AGENT_CHARS_MAX || !text.chars().all(|c| c == ' ' || c.is_ascii_graphic()) {
        return Err(Error::invalid(format!(
            "calendar.user_agent: must be at most {USER_AGENT_CHARS_MAX} printable ASCII characters"
        )));
    }
    Ok((!text.is_empty()).then(|| text.into()))
}
