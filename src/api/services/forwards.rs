//! `/forwards`, a `pd` extension to PagerDuty's API.

use pd_as_code::requested_forward;
use pd_as_code::text::enum_name;
use pd_base::kind::Kind;
use pd_domain::command::Operation;
use pd_domain::id::ObjectId;
use pd_domain::notification::forward::Forward;
use pd_domain::notification::forward::queue::BACKLOG_AGE_MAX;
use pd_domain::user::channel::Channel;
use pd_wire::endpoints;
use pd_wire::rest::forward::{self as wire, ForwardSettings};
use pd_wire::rest::reference::Reference;

use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::rest::fields::contains;
use crate::rest::listing::{Filter, TeamFilter};
use crate::rest::resource::{self, Editable, Resource};
use crate::routes::Routes;
use crate::view::View;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_FORWARDS, resource::list::<Forward>)
        .add(endpoints::CREATE_FORWARD, resource::create::<Forward>)
        .add(endpoints::GET_FORWARD, resource::get::<Forward>)
        .add(endpoints::UPDATE_FORWARD, resource::update::<Forward>)
        .add(endpoints::DELETE_FORWARD, resource::delete::<Forward>)
}

impl Resource for Forward {
    type Shown = wire::Forward;
    const DELETE: fn(ObjectId) -> Operation = |id| Operation::Delete { kind: Kind::Forward, id };

    fn show(&self, view: &View<'_>) -> Result<wire::Forward, Error> {
        let url = view
            .keyring
            .open(&self.endpoint.key, &self.endpoint.address)
            .unwrap_or_else(|error| format!("({error})"));
        let queue = view.state.forward_queues.get(&self.id).cloned().unwrap_or_default();
        Ok(wire::Forward {
            head: Reference { html_url: None, ..view.head(self) },
            name: self.name.to_string(),
            service: view.reference(self.service),
            to: enum_name(self.to),
            url: view.viewer.subscriber_address(self.id, url),
            waiting: queue.events.len(),
            sent: queue.status.sent,
            skipped: queue.status.skipped,
            problem: problem(view, self),
        })
    }

    fn filter(cx: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        let query = cx.query.get("query").unwrap_or("");
        let teams = TeamFilter::parse(&cx.query, &cx.state)?;
        Ok(Some(Box::new(move |forward| {
            contains(&forward.name, query) && teams.matches_service(&cx.state, forward.service)
        })))
    }
}

pub(crate) fn problem(view: &View<'_>, forward: &Forward) -> Option<String> {
    queue_problem(view, forward).or_else(|| view.blocked_reason(Channel::Webhook, &forward.endpoint))
}

fn queue_problem(view: &View<'_>, forward: &Forward) -> Option<String> {
    let status = &view.state.forward_queues.get(&forward.id)?.status;
    let skipped = status.last_skipped.as_ref().filter(|(at, _)| view.now.since(*at) < BACKLOG_AGE_MAX);
    let waiting = status.failure.as_ref().map(|reason| format!("events are queued: {reason}"));
    waiting.or_else(|| {
        skipped.map(|(at, reason)| format!("an event was skipped at {}: {reason}", view.time(*at)))
    })
}

impl Editable for Forward {
    type Body = ForwardSettings;

    fn edit(cx: &RequestContext, old: Option<&Self>, body: ForwardSettings) -> Result<Operation, Error> {
        let service = cx.state.services.with_name(&body.service).next();
        let service = service
            .ok_or_else(|| Error::invalid(format!("forward.service: service `{}` not found", body.service)))?
            .id;
        let new =
            requested_forward(&cx.deps().keyring, &*cx.deps().ids, old, &body).map_err(Error::invalid)?;
        Ok(Operation::Save { id: old.map(|old| old.id), object: Self { service, ..new }.stored() })
    }
}
