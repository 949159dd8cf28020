//! `/maintenance_windows`

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::access::actor::Agent;
use pd_domain::command::Operation;
use pd_domain::event::expression::Condition;
use pd_domain::id::{MaintenanceWindowId, ServiceId};
use pd_domain::service::maintenance::{MaintenanceWindow, Weekly, WindowChange};
use pd_wire::endpoints;
use pd_wire::rest::envelope::{One, Paged};
use pd_wire::rest::maintenance_window::{self as wire, Recurrence, WindowUpdate};
use pd_wire::rest::reference::Reference;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{self, contains, ids_of, timestamp};
use crate::rest::listing::TeamFilter;
use crate::rest::resource::{Editable, Resource, create, delete, get, update};
use crate::routes::Routes;
use crate::view::{View, window_summary};

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_WINDOWS, list)
        .add(endpoints::CREATE_WINDOW, create::<MaintenanceWindow>)
        .add(endpoints::GET_WINDOW, get::<MaintenanceWindow>)
        .add(endpoints::UPDATE_WINDOW, update::<MaintenanceWindow>)
        .add(endpoints::DELETE_WINDOW, delete::<MaintenanceWindow>)
        .add(endpoints::END_WINDOW, end)
}

impl Resource for MaintenanceWindow {
    type Shown = wire::MaintenanceWindow;
    const DELETE: fn(MaintenanceWindowId) -> Operation = |id| Operation::DeleteWindow { id };

    fn show(&self, view: &View<'_>) -> Result<wire::MaintenanceWindow, Error> {
        let status = match self {
            window if window.is_running(view.now) => "ongoing",
            window if window.is_past(view.now) => "past",
            _ => "future",
        };
        Ok(wire::MaintenanceWindow {
            head: Reference { summary: Some(window_summary(self)), ..view.head(self) },
            description: self.description.to_string(),
            start_time: self.start.to_iso(),
            end_time: self.end.to_iso(),
            services: self.services.iter().map(|id| view.reference(*id)).collect(),
            teams: Vec::new(),
            created_by: match self.created_by {
                Agent::User(id) => Some(view.reference(id)),
                Agent::Account | Agent::Integration(_) | Agent::Service(_) => Some(view.account()),
            },
            status: status.to_owned(),
            condition: self.condition.as_ref().map(|condition| condition.source().to_string()),
            recurrence: self.weekly.as_ref().map(recurrence),
            include_protected_teams: self.include_protected_teams,
        })
    }
}

impl Editable for MaintenanceWindow {
    type Body = WindowUpdate;

    fn edit(_: &RequestContext, old: Option<&Self>, body: WindowUpdate) -> Result<Operation, Error> {
        const PATH: &str = "maintenance_window";
        let change = Box::new(WindowChange {
            description: body.description.map(Into::into),
            include_protected_teams: body.include_protected_teams,
            services: body
                .services
                .map(|services| ids_of(&format!("{PATH}.services"), services.iter()))
                .transpose()?,
            condition: body
                .condition
                .map(|text| text.as_deref().filter(|text| !text.trim().is_empty()).map(Condition::new)),
            start: body.start_time.map(|text| timestamp(&format!("{PATH}.start_time"), &text)).transpose()?,
            end: body.end_time.map(|text| timestamp(&format!("{PATH}.end_time"), &text)).transpose()?,
            weekly: body.recurrence.map(|recurrence| recurrence.map(weekly).transpose()).transpose()?,
        });
        Ok(match old {
            Some(old) => Operation::UpdateWindow { id: old.id, change },
            None => Operation::CreateWindow(change),
        })
    }
}

fn recurrence(weekly: &Weekly) -> wire::Recurrence {
    wire::Recurrence {
        kind: "weekly".to_owned(),
        time_zone: weekly.time_zone.to_string(),
        days_of_week: weekly.days.clone(),
        start_time_of_day: format!("{:02}:{:02}:00", weekly.minute / 60, weekly.minute % 60),
        duration_seconds: weekly.duration.as_secs(),
        until: weekly.until.map(|until| until.to_iso()),
    }
}

/// Lists maintenance windows, sorted by start time.
async fn list(cx: RequestContext) -> ApiResult<Paged<wire::MaintenanceWindow>> {
    let now = cx.deps().clock.now();
    let matches_filter = filter(cx.query.get("filter"))?;
    let services: Vec<ServiceId> = cx.query.parse_all("service_ids", "a service ID")?;
    let query = cx.query.get("query").unwrap_or("");
    let teams = TeamFilter::parse(&cx.query, &cx.state)?;
    let matches_teams = |window: &MaintenanceWindow| {
        teams.any_service(&cx.state, |service| cx.state.window_covers(window, service))
    };
    let mut windows: Vec<_> = cx
        .state
        .windows
        .values()
        .filter(|window| {
            matches_teams(window) && matches_filter(window, now) && contains(&window.description, query)
        })
        .filter(|window| {
            services.is_empty() || services.iter().any(|service| cx.state.window_covers(window, *service))
        })
        .collect();
    windows.sort_by_key(|window| (window.start, window.id));
    let (windows, page) = cx.query.page()?.take_page(windows);
    let view = cx.view()?;
    Ok(Paged::new(windows.into_iter().map(|window| window.show(&view)).collect::<Result<_, _>>()?, page))
}

type WindowFilter = fn(&MaintenanceWindow, Timestamp) -> bool;

fn filter(name: Option<&str>) -> Result<WindowFilter, Error> {
    match name {
        None | Some("all") => Ok(|_, _| true),
        Some("past") => Ok(|window, now| window.is_past(now)),
        Some("future") => Ok(|window, now| window.start > now),
        Some("ongoing") => Ok(|window, now| window.is_running(now)),
        Some("open") => Ok(|window, now| !window.is_past(now)),
        Some(other) => {
            Err(Error::invalid(format!("filter: `{other}` is not one of past, future, ongoing, open, all")))
        }
    }
}

/// Ends a window early. A recurring window starts again at its next occurrence. This is a `pd` extension to
/// PagerDuty's API.
async fn end(mut cx: RequestContext, id: String) -> ApiResult<One<wire::MaintenanceWindow>> {
    let window = cx.object::<MaintenanceWindow>(&id)?.id;
    cx.submit(Operation::EndWindow { id: window }, Some(&id)).await?;
    Ok(One(cx.object::<MaintenanceWindow>(&id)?.show(&cx.view()?)?))
}

fn weekly(recurrence: Recurrence) -> Result<Weekly, Error> {
    const PATH: &str = "maintenance_window.recurrence";
    let Recurrence { kind, time_zone, days_of_week, start_time_of_day, duration_seconds, until } = recurrence;
    if kind != "weekly" {
        return Err(Error::invalid(format!("{PATH}.type: `{kind}` is not supported; expected weekly")));
    }
    let at = start_time_of_day.parse::<jiff::civil::Time>().ok().filter(|at| at.second() == 0);
    let at = at.ok_or_else(|| {
        Error::invalid(format!(
            "{PATH}.start_time_of_day: `{start_time_of_day}` is not a valid time; expected a value like 22:00"
        ))
    })?;
    let mut days = days_of_week;
    days.sort_unstable();
    days.dedup();
    Ok(Weekly {
        time_zone: fields::time_zone(&format!("{PATH}.time_zone"), &time_zone)?,
        days,
        minute: u16::try_from(i32::from(at.hour()) * 60 + i32::from(at.minute())).unwrap_or(u16::MAX),
        duration: Duration::from_secs(duration_seconds),
        until: until.map(|text| timestamp(&format!("{PATH}.until"), &text)).transpose()?,
    })
}
