//! `/calendars`: an addition of `pd`. Holidays and leave, which take users off call.

pub(crate) mod by_url;
pub(crate) mod feeds;
pub(crate) mod ical;
pub(crate) mod ical_import;
pub(crate) mod ical_read;

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::Path;
use pd_base::zone::Zone;
use pd_domain::access::Access::{Configure, Observe};
use pd_domain::command::{CommandOutput, Operation};
use pd_domain::id::{CalendarId, UserId};
use pd_domain::schedule::changes::CalendarChange;
use pd_domain::schedule::{Calendar, Span};
use pd_wire::rest::envelope::One;
use pd_wire::rest::feed as wire;
use pd_wire::rest::feed::CalendarUpdate;
use pd_wire::rest::reference::Reference;

use self::ical_import::Reading;
use super::routes::{Routes, SelfService};
use super::view::View;
use crate::rest::body::{Body, LargeBody};
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::{self, ids_of};
use crate::rest::listing::Order;
use crate::rest::reply;
use crate::rest::resource::{Resource, delete, get, list};

pub(super) fn routes() -> Routes {
    let own = SelfService::CheckedByHandler("of oneself alone");
    Routes::default()
        .get("/calendars", Observe, list::<Calendar>)
        .post("/calendars", Configure, create)
        .computes()
        .or_self(own)
        .get("/calendars/{id}", Observe, get::<Calendar>)
        .put("/calendars/{id}", Configure, update)
        .computes()
        .or_self(own)
        .put("/calendars/{id}/settings", Configure, change_settings)
        .computes()
        .delete("/calendars/{id}", Configure, remove)
        .or_self(own)
}

impl Resource for Calendar {
    type Shown = wire::Calendar;
    const ORDER: Order = Order::Age;
    const DELETE: fn(CalendarId) -> Operation = |id| Operation::DeleteCalendar { id };

    fn show(&self, view: &View<'_>) -> Result<wire::Calendar, Error> {
        let absence = |span: &Span| wire::Absence { start: span.start.to_iso(), end: span.end.to_iso() };
        Ok(wire::Calendar {
            head: Reference { html_url: None, ..view.head(self) },
            name: self.name.to_string(),
            users: self.users.iter().map(|id| view.reference(*id)).collect(),
            absences: self.absences.iter().map(absence).collect(),
            read_at: self.read_at.to_iso(),
            host: self.url().and_then(|url| by_url::host(view, url)),
            problem: by_url::problem(self),
            import: None,
        })
    }
}

async fn create(
    mut cx: RequestContext,
    LargeBody(One(new), _place): LargeBody<One<CalendarUpdate>>,
) -> Reply {
    let CalendarChanges { first, others, import } = change(&cx, None, new).await?;
    let id = cx.submit_new(Operation::CreateCalendar(Box::new(first)), None, "calendar").await?;
    let others = set_other_calendars(&mut cx, others, Vec::new()).await?;
    reply::created(calendar_with_import(&cx, id.as_str(), import, &others)?)
}

async fn update(
    mut cx: RequestContext,
    Path(id): Path<String>,
    LargeBody(One(update), _place): LargeBody<One<CalendarUpdate>>,
) -> Reply {
    cx.require_permission_for(cx.object::<Calendar>(&id).ok().and_then(|it| only_user(&it.users)))?;
    let old = cx.object::<Calendar>(&id)?;
    let named = update.users.is_some() && (update.ical.is_some() || update.url.is_some());
    let CalendarChanges { first, mut others, import } = change(&cx, Some(&old), update).await?;
    let name = first.name.clone().unwrap_or_else(|| old.name.clone());
    // The calendars of the last import for the same users.
    let wanted: BTreeSet<UserId> =
        others.iter().chain([&first]).flat_map(|it| it.users.iter().flatten()).copied().collect();
    let known = cx.state.calendars.with_name(&old.name);
    let known = known.filter(|it| named && it.id != old.id && it.name == old.name);
    let known =
        known.filter(|it| it.users.iter().all(|user| wanted.contains(user))).map(|it| it.id).collect();
    others.iter_mut().for_each(|other| other.name = Some(name.clone()));
    cx.submit(Operation::UpdateCalendar { id: old.id, change: Box::new(first) }, Some(&id)).await?;
    let others = set_other_calendars(&mut cx, others, known).await?;
    reply::one(calendar_with_import(&cx, &id, import, &others)?)
}

/// Changes the name or the users, and says what that does to shifts.
async fn change_settings(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(One(update)): Body<One<CalendarUpdate>>,
) -> Reply {
    let users = update.users.map(|users| ids_of("calendar.users", users.iter())).transpose()?;
    let change =
        Box::new(CalendarChange { name: update.name.map(Into::into), users, ..CalendarChange::default() });
    let id = cx.object::<Calendar>(&id)?.id;
    reply::one(cx.change_shifts(Operation::UpdateCalendar { id, change }).await?.0)
}

async fn remove(cx: RequestContext, Path(id): Path<String>) -> Reply {
    cx.require_permission_for(cx.object::<Calendar>(&id).ok().and_then(|it| only_user(&it.users)))?;
    delete::<Calendar>(cx, Path(id)).await
}

fn only_user(users: &[UserId]) -> Option<UserId> {
    users.first().copied().filter(|_| users.len() == 1)
}

/// Creates the calendars of users whose days begin at other times than those of the first. `known` calendars are
/// reused, and the rest of them deleted.
async fn set_other_calendars(
    cx: &mut RequestContext,
    others: Vec<CalendarChange>,
    known: Vec<CalendarId>,
) -> Result<Vec<CalendarId>, Error> {
    let mut known = known.into_iter();
    let mut made = Vec::new();
    for other in others {
        let change = Box::new(other);
        if let Some(id) = known.next() {
            cx.submit_part(Operation::UpdateCalendar { id, change }).await?;
            made.push(id);
        } else if let CommandOutput::Object(id) = cx.submit_part(Operation::CreateCalendar(change)).await? {
            made.push(CalendarId::from(id));
        }
    }
    for id in known {
        cx.submit_part(Operation::DeleteCalendar { id }).await?;
    }
    Ok(made)
}

/// The changes that one request makes.
struct CalendarChanges {
    first: CalendarChange,
    /// For users of the same file whose days begin at other times.
    others: Vec<CalendarChange>,
    import: Option<wire::Import>,
}

async fn change(
    cx: &RequestContext,
    old: Option<&Calendar>,
    update: CalendarUpdate,
) -> Result<CalendarChanges, Error> {
    let CalendarUpdate { name, users, absences, ical, url, time_zone } = update;
    let zone = time_zone.map(|name| fields::time_zone("calendar.time_zone", &name)).transpose()?;
    let zone = zone.map(|name| Zone::named_or_utc(&name));
    let users: Option<Vec<UserId>> = users.map(|users| ids_of("calendar.users", users.iter())).transpose()?;
    let name: Option<Arc<str>> = name.map(Into::into);
    let whose = users.as_deref().or(old.map(|old| &*old.users)).unwrap_or_default();
    cx.require_permission_for(only_user(whose))?;
    let url = url.as_deref().map(by_url::parse).transpose()?;
    let (ical, reading) = match &url {
        Some(_) if ical.is_some() || absences.is_some() => {
            return Err(Error::invalid("calendar: give `url` without `absences` and `ical`"));
        }
        Some(url) => {
            let text = by_url::download(cx.deps(), url).await;
            (
                Some(text.map_err(|why| Error::invalid(format!("calendar.url: cannot read it: {why}")))?),
                Reading::Regularly,
            )
        }
        None => (ical, Reading::Once),
    };
    let one = |users, absences| CalendarChange { name: name.clone(), users, absences, url: None };
    let first = match (absences, ical) {
        (Some(_), Some(_)) => {
            return Err(Error::invalid("calendar: give either `absences` or `ical`, not both"));
        }
        (Some(absences), None) => one(users, Some(spans(zone.unwrap_or_else(Zone::utc), &absences)?)),
        (None, Some(text)) => {
            let (groups, import) = ical_import::groups(cx, &text, whose, zone, reading).await?;
            let all_in_one = groups.len() == 1;
            let groups = groups.into_iter().map(|group| {
                let users = if all_in_one { users.clone() } else { Some(group.users) };
                let url = url.as_ref().map(|url| by_url::seal(cx.deps(), url, &group.zone)).transpose()?;
                Ok(CalendarChange { url, ..one(users, Some(group.absences)) })
            });
            let mut groups = groups.collect::<Result<Vec<_>, Error>>()?.into_iter();
            let first = groups.next().unwrap_or_default();
            return Ok(CalendarChanges { first, others: groups.collect(), import: Some(import) });
        }
        (None, None) => one(users, None),
    };
    Ok(CalendarChanges { first, others: Vec::new(), import: None })
}

fn spans(zone: Zone, absences: &[wire::Absence]) -> Result<Vec<Span>, Error> {
    let absences = absences.iter().enumerate();
    let span = |(n, absence): (usize, &wire::Absence)| {
        let at = |field: &str, text: &str| {
            crate::on_call::schedules::parse_time(&zone, &format!("calendar.absences[{n}].{field}"), text)
        };
        Ok(Span { start: at("start", &absence.start)?, end: at("end", &absence.end)? })
    };
    absences.map(span).collect()
}

/// The calendar, with a report about its imported file.
fn calendar_with_import(
    cx: &RequestContext,
    id: &str,
    import: Option<wire::Import>,
    others: &[CalendarId],
) -> Result<wire::Calendar, Error> {
    let (view, calendar) = (cx.view()?, cx.object::<Calendar>(id)?);
    let Some(import) = import else { return calendar.show(&view) };
    let others: Vec<&Arc<Calendar>> = others.iter().filter_map(|id| cx.state.calendars.get(id)).collect();
    let users = others.iter().flat_map(|other| &other.users).chain(&calendar.users).copied().collect();
    let import = wire::Import {
        absent_layers: ical_import::absent_layers(cx, &users)?,
        others: others.into_iter().map(|other| other.show(&view)).collect::<Result<_, _>>()?,
        ..import
    };
    Ok(wire::Calendar { import: Some(import), ..calendar.show(&view)? })
}
