//! `/calendars`, a `pd` extension: holidays and time off, which take users off call.

pub(crate) mod by_url;
pub(crate) mod feeds;
pub(crate) mod findings;
pub(crate) mod ical;
pub(crate) mod ical_import;
mod options;
mod report;
mod selection;

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::zone::Zone;
use pd_domain::command::{CommandOutput, Operation};
use pd_domain::id::{CalendarId, UserId};
use pd_domain::on_call::calendar_filter::CalendarFilter;
use pd_domain::on_call::schedule::Calendar;
use pd_domain::on_call::schedule::changes::CalendarChange;
use pd_domain::span::Span;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::feed::{self as wire, CalendarUpdate};
use pd_wire::rest::reference::Reference;
use pd_wire::rest::shifts::Effect;

use self::ical_import::{Grouping, Source};
use self::selection::Audience;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::listing::Order;
use crate::rest::resource::{Resource, delete, get, list};
use crate::routes::Routes;
use crate::view::View;

pub(super) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_CALENDARS, list::<Calendar>)
        .add(endpoints::CREATE_CALENDAR, create)
        .add(endpoints::GET_CALENDAR, get::<Calendar>)
        .add(endpoints::UPDATE_CALENDAR, update)
        .add(endpoints::UPDATE_CALENDAR_SETTINGS, change_settings)
        .add(endpoints::PREVIEW_NEW_CALENDAR, preview_new)
        .add(endpoints::PREVIEW_CALENDAR, preview_existing)
        .add(endpoints::DELETE_CALENDAR, remove)
}

impl Resource for Calendar {
    type Shown = wire::Calendar;
    const ORDER: Order = Order::Age;
    const DELETE: fn(CalendarId) -> Operation = |id| Operation::DeleteCalendar { id };

    fn show(&self, view: &View<'_>) -> Result<wire::Calendar, Error> {
        let absence = |span: &Span| wire::Absence { start: span.start.to_iso(), end: span.end.to_iso() };
        let (absences, individual) = match self.users[..] {
            [user] => (BTreeSet::from_iter(self.absences_of(user)), &[][..]),
            _ => (self.absences.iter().copied().collect(), &self.user_absences[..]),
        };
        let user_absences = individual.iter().map(|entry| wire::UserAbsences {
            users: entry.users.iter().map(|id| view.reference(*id)).collect(),
            absences: entry.absences.iter().map(absence).collect(),
        });
        Ok(wire::Calendar {
            head: Reference { html_url: None, ..view.head(self) },
            name: self.name.to_string(),
            users: self.users.iter().map(|id| view.reference(*id)).collect(),
            all_users: self.has_all_users(),
            absences: absences.iter().map(absence).collect(),
            user_absences: user_absences.collect(),
            filter: self.filter.as_ref().map(|filter| options::show_filter(filter, self, view)),
            user_agent: self.url().and_then(|url| url.user_agent.as_deref()).map(str::to_owned),
            read_at: self.read_at.to_iso(),
            host: self.url().and_then(|url| by_url::host(view, url)),
            problem: by_url::problem(self),
            import: None,
        })
    }
}

async fn create(mut cx: RequestContext, One(new): One<CalendarUpdate>) -> ApiResult<One<wire::Calendar>> {
    let CalendarChanges { first, others, import } = change(&cx, None, new).await?;
    let id = cx.submit_new(Operation::CreateCalendar(Box::new(first)), None, "calendar").await?;
    let others = set_other_calendars(&mut cx, others, Vec::new()).await?;
    Ok(One(calendar_with_import(&cx, id.as_str(), import, &others)?))
}

async fn update(
    mut cx: RequestContext,
    id: String,
    One(update): One<CalendarUpdate>,
) -> ApiResult<One<wire::Calendar>> {
    cx.require_permission_for(owner(&cx, &id))?;
    let old = cx.object::<Calendar>(&id)?;
    let is_reimport = (update.users.is_some() || update.all_users == Some(true))
        && (update.ical.is_some() || update.url.is_some());
    let CalendarChanges { first, mut others, import } = change(&cx, Some(&old), update).await?;
    let name = first.name.clone().unwrap_or_else(|| old.name.clone());
    // Find the other calendars that the previous import created for the same users.
    let requested_users: BTreeSet<UserId> =
        others.iter().chain([&first]).flat_map(|change| change.users.iter().flatten()).copied().collect();
    let siblings = cx.state.calendars.with_name(&old.name);
    let siblings =
        siblings.filter(|calendar| is_reimport && calendar.id != old.id && calendar.name == old.name);
    let siblings = siblings
        .filter(|calendar| calendar.users.iter().all(|user| requested_users.contains(user)))
        .map(|calendar| calendar.id)
        .collect();
    others.iter_mut().for_each(|other| other.name = Some(name.clone()));
    cx.submit(Operation::UpdateCalendar { id: old.id, change: Box::new(first) }, Some(&id)).await?;
    let others = set_other_calendars(&mut cx, others, siblings).await?;
    Ok(One(calendar_with_import(&cx, &id, import, &others)?))
}

/// Changes any setting except the file or URL, and reports the effect on shifts.
async fn change_settings(
    mut cx: RequestContext,
    id: String,
    One(update): One<CalendarUpdate>,
) -> ApiResult<One<Effect>> {
    cx.require_permission_for(owner(&cx, &id))?;
    let old = cx.object::<Calendar>(&id)?;
    let update = CalendarUpdate { absences: None, ical: None, url: None, time_zone: None, ..update };
    let (change, warnings) = settings_change(&cx, &old, update).await?;
    let operation = Operation::UpdateCalendar { id: old.id, change: Box::new(change) };
    let (mut effect, _) = cx.change_shifts(operation).await?;
    effect.warnings.extend(warnings);
    Ok(One(effect))
}

async fn preview_new(
    cx: RequestContext,
    One(mut new): One<CalendarUpdate>,
) -> ApiResult<One<wire::CalendarPreview>> {
    let audience = options::audience(&cx, None, &new)?;
    if audience.users.is_empty() {
        return Err(Error::invalid("calendar: provide `users` or `all_users`"));
    }
    let selection = Source::fetch(&cx, None, &mut new).await?.select(&cx, &audience)?;
    Ok(One(report::preview(&cx.view()?, &selection, &audience)))
}

async fn preview_existing(
    cx: RequestContext,
    id: String,
    One(mut update): One<CalendarUpdate>,
) -> ApiResult<One<wire::CalendarPreview>> {
    cx.require_permission_for(owner(&cx, &id))?;
    let old = cx.object::<Calendar>(&id)?;
    let is_stored_feed = update.ical.is_none() && update.url.is_none();
    let mut audience = options::audience(&cx, Some(&old), &update)?;
    if is_stored_feed && audience.zone.is_none() {
        audience.zone = stored_zone(&cx, &old);
    }
    let source = Source::fetch(&cx, Some(&old), &mut update).await?;
    let mut preview = report::preview(&cx.view()?, &source.select(&cx, &audience)?, &audience);
    if source.hides_details() {
        report::hide_details(&mut preview);
    }
    Ok(One(preview))
}

async fn remove(cx: RequestContext, id: String) -> ApiResult<()> {
    cx.require_permission_for(owner(&cx, &id))?;
    delete::<Calendar>(cx, id).await
}

/// Returns the owner if this is one user's personal calendar.
fn owner(cx: &RequestContext, id: &str) -> Option<UserId> {
    let calendar = cx.object::<Calendar>(id).ok()?;
    only_user(&calendar.users).filter(|_| !calendar.has_all_users())
}

fn only_user(users: &[UserId]) -> Option<UserId> {
    users.first().copied().filter(|_| users.len() == 1)
}

/// Creates the additional calendars for users whose time zones differ from the first calendar's. Calendars in
/// `existing` are reused, and any that are left over are deleted.
async fn set_other_calendars(
    cx: &mut RequestContext,
    others: Vec<CalendarChange>,
    existing: Vec<CalendarId>,
) -> Result<Vec<CalendarId>, Error> {
    let mut existing = existing.into_iter();
    let mut ids = Vec::new();
    for other in others {
        let change = Box::new(other);
        if let Some(id) = existing.next() {
            cx.submit_part(Operation::UpdateCalendar { id, change }).await?;
            ids.push(id);
        } else if let CommandOutput::Object(id) = cx.submit_part(Operation::CreateCalendar(change)).await? {
            ids.push(CalendarId::from(id));
        }
    }
    for id in existing {
        cx.submit_part(Operation::DeleteCalendar { id }).await?;
    }
    Ok(ids)
}

/// The changes that one request makes.
struct CalendarChanges {
    first: CalendarChange,
    /// Additional calendars from the same file, for users in other time zones.
    others: Vec<CalendarChange>,
    import: Option<wire::Import>,
}

async fn change(
    cx: &RequestContext,
    old: Option<&Calendar>,
    mut update: CalendarUpdate,
) -> Result<CalendarChanges, Error> {
    let audience = options::audience(cx, old, &update)?;
    let name: Option<Arc<str>> = update.name.as_deref().map(Into::into);
    let has_users = update.users.is_some() || update.all_users == Some(true);
    if update.absences.is_some() && update.url.is_some() {
        return Err(Error::invalid("calendar: `url` cannot be combined with `absences` or `ical`"));
    }
    if update.absences.is_some() && update.ical.is_some() {
        return Err(Error::invalid("calendar: specify either `absences` or `ical`, not both"));
    }
    if update.ical.is_some() || update.url.is_some() {
        let source = Source::fetch(cx, old, &mut update).await?;
        let (changes, import) = ical_import::calendars(cx, &source, &audience, Grouping::ByZone).await?;
        let mut changes = changes.into_iter().map(|change| CalendarChange { name: name.clone(), ..change });
        let mut first = changes.next().unwrap_or_default();
        first.users = first.users.filter(|_| has_users || old.is_some());
        return Ok(CalendarChanges { first, others: changes.collect(), import: Some(import) });
    }
    let first = match old {
        Some(old) if update.absences.is_none() => settings_change(cx, old, update).await?.0,
        _ => {
            let zone = audience.zone.unwrap_or_else(Zone::utc);
            CalendarChange {
                name,
                users: has_users.then_some(audience.users),
                absences: update.absences.map(|absences| spans(zone, &absences)).transpose()?,
                filter: audience.filter,
                ..CalendarChange::default()
            }
        }
    };
    Ok(CalendarChanges { first, others: Vec::new(), import: None })
}

/// Builds the change for a request that has no new file or URL, and returns it with any warnings. The stored URL is
/// fetched again if the new settings could produce different absences.
async fn settings_change(
    cx: &RequestContext,
    old: &Calendar,
    mut update: CalendarUpdate,
) -> Result<(CalendarChange, Vec<String>), Error> {
    let audience = Audience { zone: stored_zone(cx, old), ..options::audience(cx, Some(old), &update)? };
    let without_refetch = CalendarChange {
        name: update.name.as_deref().map(Into::into),
        users: (update.users.is_some() || update.all_users == Some(true)).then(|| audience.users.clone()),
        filter: audience.filter.clone(),
        ..CalendarChange::default()
    };
    let rules = |filter: &Option<CalendarFilter>| CalendarFilter {
        all_users: false,
        ..filter.clone().unwrap_or_else(CalendarFilter::unfiltered)
    };
    // An empty user agent resets the setting to its default. That is a no-op if the calendar has no URL.
    let has_user_agent =
        update.user_agent.as_ref().is_some_and(|text| !text.is_empty() || old.url().is_some());
    let has_new_options = rules(&audience.filter) != rules(&old.filter) || has_user_agent;
    let has_new_users = audience.users.iter().any(|user| !old.users.contains(user));
    let is_filtered = rules(&old.filter) != CalendarFilter::unfiltered();
    let is_confirmed = update.filter.is_some() && old.url().is_some_and(|url| url.doubtful_events > Some(0));
    let needs_refetch =
        has_new_options || is_confirmed || (has_new_users && is_filtered && old.url().is_some());
    if !needs_refetch {
        let mut warnings = Vec::new();
        if has_new_users && !old.user_absences.is_empty() {
            warnings.push("import the calendar's file again to add the new users' time off".to_owned());
        }
        return Ok((without_refetch, warnings));
    }
    let source = Source::fetch(cx, Some(old), &mut update).await?;
    let (changes, import) = ical_import::calendars(cx, &source, &audience, Grouping::OneCalendar).await?;
    let change =
        CalendarChange { name: without_refetch.name, ..changes.into_iter().next().unwrap_or_default() };
    let mut warnings = import.warnings;
    if !import.unmatched.is_empty() {
        warnings.push(format!(
            "names that match no user: {}; run `pd calendar preview {}` to list them",
            import.unmatched.len(),
            old.id
        ));
    }
    Ok((change, warnings))
}

/// Returns the time zone of a calendar's all-day events, or `None` if each user's own zone applies. Also returns
/// `None` if all of the calendar's users are in the stored zone.
fn stored_zone(cx: &RequestContext, calendar: &Calendar) -> Option<Zone> {
    let zone = calendar.url().and_then(by_url::zone)?;
    let mut users = calendar.users.iter().filter_map(|user| cx.state.users.get(user));
    users.any(|user| *user.time_zone != *zone.name()).then_some(zone)
}

fn spans(zone: Zone, absences: &[wire::Absence]) -> Result<Vec<Span>, Error> {
    let absences = absences.iter().enumerate();
    let span = |(n, absence): (usize, &wire::Absence)| {
        let at = |field: &str, text: &str| {
            crate::rest::ranges::parse_time(&zone, &format!("calendar.absences[{n}].{field}"), text)
        };
        Ok(Span { start: at("start", &absence.start)?, end: at("end", &absence.end)? })
    };
    absences.map(span).collect()
}

/// Returns the calendar together with its import report.
fn calendar_with_import(
    cx: &RequestContext,
    id: &str,
    import: Option<wire::Import>,
    others: &[CalendarId],
) -> Result<wire::Calendar, Error> {
    let view = cx.view()?;
    let calendar = cx.object::<Calendar>(id)?;
    let Some(import) = import else { return calendar.show(&view) };
    let others: Vec<&Arc<Calendar>> = others.iter().filter_map(|id| cx.state.calendars.get(id)).collect();
    let users = others.iter().flat_map(|other| &other.users).chain(&calendar.users).copied().collect();
    let import = wire::Import {
        absent_layers: ical_import::absent_layers(cx, &users)?,
        warnings: [import.warnings, cx.time_off_warnings(&users)?].concat(),
        others: others.into_iter().map(|other| other.show(&view)).collect::<Result<_, _>>()?,
        ..import
    };
    Ok(wire::Calendar { import: Some(import), ..calendar.show(&view)? })
}
