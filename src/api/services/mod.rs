//! `/services`

pub(crate) mod change_events;
pub(crate) mod enqueue;
pub(crate) mod event_rules;
pub(crate) mod first_ping;
pub(crate) mod forwards;
pub(crate) mod grouping_settings;
pub(crate) mod heartbeats;
pub(crate) mod hours;
pub(crate) mod ingest;
pub(crate) mod integrations;
pub(crate) mod maintenance_windows;
pub(crate) mod pagerduty_rules;
pub(crate) mod route_dry_run;
pub(crate) mod rule_backtest;
pub(crate) mod simulate;
pub(crate) mod webhooks;

use std::collections::{BTreeMap, BTreeSet};

use pd_base::time::Timestamp;
use pd_domain::command::{Operation, ServiceChange};
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::ServiceId;
use pd_domain::service::Service;
use pd_domain::state::State;
use pd_wire::endpoints;
use pd_wire::rest::service::{self as wire, ServiceUpdate};

use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::rest::fields::{contains, id_of, timeout};
use crate::rest::listing::{Filter, Order, TeamFilter};
use crate::rest::resource::{self, Editable, Resource};
use crate::routes::Routes;
use crate::view::{View, grouping};

pub(super) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_SERVICES, resource::list::<Service>)
        .add(endpoints::CREATE_SERVICE, resource::create::<Service>)
        .add(endpoints::GET_SERVICE, resource::get::<Service>)
        .add(endpoints::UPDATE_SERVICE, resource::update::<Service>)
        .add(endpoints::DELETE_SERVICE, resource::delete::<Service>)
}

impl Resource for Service {
    type Shown = wire::Service;
    const ORDER: Order = Order::Age;
    const SORTABLE: bool = true;
    const DELETE: fn(ServiceId) -> Operation = |id| Operation::DeleteService { id };

    fn show(&self, view: &View<'_>) -> Result<wire::Service, Error> {
        Ok(view.service(self))
    }

    /// Adds the time at which each service's latest incident was opened. If the archive cannot be read, the time is
    /// omitted and the request still succeeds.
    async fn add_archived(cx: &RequestContext, services: &mut [wire::Service]) {
        let ids = services.iter().filter_map(|service| service.head.id.parse().ok());
        let (mut last, missing) = last_incidents(&cx.state, ids.collect());
        if !missing.is_empty() && cx.deps().has_archive() {
            let missing: Vec<ServiceId> = missing.into_iter().collect();
            last.extend(cx.deps().archive.latest(&missing).await.unwrap_or_default());
        }
        for service in services {
            let at = service.head.id.parse::<ServiceId>().ok().and_then(|id| last.get(&id));
            service.last_incident_timestamp = at.map(|at| at.to_iso());
        }
    }

    fn filter(cx: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        let query = cx.query.get("query").unwrap_or("");
        let name = cx.query.get("name");
        let teams = TeamFilter::parse(&cx.query, &cx.state)?;
        let ids: Vec<&str> = cx.query.all("id").collect();
        // Only a complete key matches, so that a key cannot be guessed piece by piece.
        let key_owner = query
            .parse::<RoutingKey>()
            .ok()
            .and_then(|key| cx.state.routing_keys.get(&key))
            .map(|(service, _)| *service);
        Ok(Some(Box::new(move |service| {
            teams.matches(service.escalation_policy)
                && (ids.is_empty() || ids.contains(&service.id.object_id().as_str()))
                && (contains(&service.name, query) || key_owner == Some(service.id))
                && name.is_none_or(|name| service.name.eq_ignore_ascii_case(name))
        })))
    }
}

impl Editable for Service {
    type Body = ServiceUpdate;

    fn edit(_: &RequestContext, old: Option<&Self>, body: ServiceUpdate) -> Result<Operation, Error> {
        if body.response_play.is_some() {
            return Err(Error::invalid(
                "service.response_play: response plays are not supported; add the responders to the escalation policy instead",
            ));
        }
        let grouping = match body.alert_grouping_parameters {
            Some(parameters) => Some(grouping::parse(parameters)?),
            None => grouping::parse_deprecated(old, body.alert_grouping, body.alert_grouping_timeout)?,
        };
        let change = Box::new(ServiceChange {
            name: body.name.map(Into::into),
            description: body.description.map(|text| text.map(Into::into)),
            disabled: body.status.map(|status| status == "disabled"),
            escalation_policy: body
                .escalation_policy
                .map(|policy| id_of("service.escalation_policy", &policy))
                .transpose()?,
            urgency_rule: body.incident_urgency_rule.map(hours::urgency_rule).transpose()?,
            acknowledgement_timeout: timeout(body.acknowledgement_timeout),
            auto_resolve_timeout: timeout(body.auto_resolve_timeout),
            reminder_interval: timeout(body.reminder_interval),
            hand_over: body.hand_over_acknowledged,
            reopen_within: timeout(body.reopen_within),
            support_hours: match body.support_hours {
                None => None,
                Some(None) => Some(None),
                Some(Some(hours)) => Some(Some(hours::support_hours(hours)?)),
            },
            scheduled_actions: body
                .scheduled_actions
                .map(|actions| hours::scheduled_actions(actions.unwrap_or_default()))
                .transpose()?,
            grouping,
            auto_pause: body.auto_pause_notifications_parameters.map(grouping::parse_pause).transpose()?,
            orchestration: None,
            orchestration_disabled: None,
        });
        Ok(match old {
            Some(old) => Operation::UpdateService { id: old.id, change },
            None => Operation::CreateService(change),
        })
    }
}

/// Returns the time at which each service's latest incident was opened. Also returns the services that have no
/// incident in the state.
pub(super) fn last_incidents(
    state: &State,
    mut missing: BTreeSet<ServiceId>,
) -> (BTreeMap<ServiceId, Timestamp>, BTreeSet<ServiceId>) {
    let mut last = BTreeMap::new();
    // Scan the incidents newest first, in a single pass for all services.
    for incident in state.incidents.values().rev() {
        if missing.is_empty() {
            break;
        }
        if missing.remove(&incident.service) {
            last.insert(incident.service, incident.created_at);
        }
    }
    (last, missing)
}
