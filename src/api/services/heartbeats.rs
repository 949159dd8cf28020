//! `/heartbeats`, a `pd` extension to PagerDuty's API.

use std::time::Duration;

use pd_as_code::cron_of;
use pd_domain::command::Operation;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::{HeartbeatId, ServiceId};
use pd_domain::service::heartbeat::{Health, Heartbeat, HeartbeatChange, LastPing, NewHeartbeat, PingKind};
use pd_wire::endpoints;
use pd_wire::rest::heartbeat::{self as wire, HeartbeatUpdate};
use pd_wire::rest::reference::Reference;

use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::rest::fields::{contains, id_of, timeout};
use crate::rest::listing::{Filter, TeamFilter};
use crate::rest::resource::{self, Editable, Resource};
use crate::routes::Routes;
use crate::view::View;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_HEARTBEATS, resource::list::<Heartbeat>)
        .add(endpoints::CREATE_HEARTBEAT, resource::create::<Heartbeat>)
        .add(endpoints::GET_HEARTBEAT, resource::get::<Heartbeat>)
        .add(endpoints::UPDATE_HEARTBEAT, resource::update::<Heartbeat>)
        .add(endpoints::DELETE_HEARTBEAT, resource::delete::<Heartbeat>)
}

impl Resource for Heartbeat {
    type Shown = wire::Heartbeat;
    const DELETE: fn(HeartbeatId) -> Operation = |id| Operation::DeleteHeartbeat { id };

    fn show(&self, view: &View<'_>) -> Result<wire::Heartbeat, Error> {
        let beat = &self.beat;
        Ok(wire::Heartbeat {
            head: Reference { html_url: None, ..view.head(self) },
            name: self.name.to_string(),
            service: view.reference(self.service),
            key: self.key.to_string(),
            url: view.links.external_url(&format!("/heartbeat/{}", self.key)),
            period: self.period.as_secs(),
            cron: self.cron.as_ref().map(|cron| cron.expression.to_string()),
            time_zone: self.cron.as_ref().map(|cron| cron.time_zone.to_string()),
            grace: self.grace.as_secs(),
            max_runtime: self.max_runtime.map(|runtime| runtime.as_secs()),
            paused: self.paused,
            created_at: self.created_at.to_iso(),
            status: status(self).to_owned(),
            last_ping: beat.last.as_ref().map(last_ping),
            due_at: beat.due_at.map(|at| at.to_iso()),
            started_at: beat.started_at.map(|at| at.to_iso()),
            took: beat.took.map(|took| took.as_secs_f64()),
        })
    }

    fn filter(cx: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        let services: Vec<ServiceId> = cx.query.parse_all("service_ids", "a service ID")?;
        let query = cx.query.get("query").unwrap_or("");
        let teams = TeamFilter::parse(&cx.query, &cx.state)?;
        Ok(Some(Box::new(move |heartbeat| {
            let service = cx.state.services.get(&heartbeat.service);
            service.is_none_or(|service| teams.matches(service.escalation_policy))
                && (services.is_empty() || services.contains(&heartbeat.service))
                && contains(&heartbeat.name, query)
        })))
    }
}

impl Editable for Heartbeat {
    type Body = HeartbeatUpdate;

    fn edit(cx: &RequestContext, old: Option<&Self>, body: HeartbeatUpdate) -> Result<Operation, Error> {
        let service =
            body.service.map(|reference| id_of::<ServiceId>("heartbeat.service", &reference)).transpose()?;
        let old_cron = old.and_then(|old| old.cron.as_ref()).filter(|_| body.period.is_none());
        let cron = cron_of(
            body.cron.as_deref().or(old_cron.map(|cron| &*cron.expression)),
            body.time_zone.as_deref().or(old_cron.map(|cron| &*cron.time_zone)),
        )
        .map_err(Error::invalid)?;
        let fields = HeartbeatChange {
            cron,
            name: body.name.map(|name| name.trim().into()),
            period: body.period.map(Duration::from_secs),
            grace: body.grace.map(Duration::from_secs),
            max_runtime: timeout(body.max_runtime),
            paused: body.paused,
        };
        match (old, service) {
            (Some(old), service) if service.is_none_or(|service| service == old.service) => {
                Ok(Operation::UpdateHeartbeat { id: old.id, change: Box::new(fields) })
            }
            (Some(_), _) => Err(Error::invalid(
                "heartbeat.service: the service cannot be changed; create a new heartbeat instead",
            )),
            (None, Some(service)) => {
                let mut random = [0; 16];
                cx.deps().ids.fill(&mut random);
                let new = NewHeartbeat { key: RoutingKey::from_random(random), service, fields };
                Ok(Operation::CreateHeartbeat(Box::new(new)))
            }
            (None, None) => Err(Error::invalid(
                "heartbeat.service: required; specify the service to open an incident on when the heartbeat is missed",
            )),
        }
    }
}

fn status(heartbeat: &Heartbeat) -> &'static str {
    match (heartbeat.paused, heartbeat.beat.health, heartbeat.beat.started_at) {
        (true, _, _) => "paused",
        (false, Health::Missed, _) => "missed",
        (false, Health::Failed, None) => "failed",
        (false, Health::New | Health::Up | Health::Failed, Some(_)) => "running",
        (false, Health::Up, None) => "up",
        (false, Health::New, None) => "new",
    }
}

fn last_ping(ping: &LastPing) -> wire::LastPing {
    let (kind, exit_status) = match ping.kind {
        PingKind::Success => ("success", None),
        PingKind::Start => ("start", None),
        PingKind::Fail => ("fail", None),
        PingKind::Exit(status) => ("exit", Some(status)),
    };
    wire::LastPing {
        at: ping.at.to_iso(),
        kind: kind.to_owned(),
        exit_status,
        detail: ping.detail.as_deref().map(str::to_owned),
    }
}
