//! `POST /services/{id}/events`: accepts events from users who may act on incidents but are not allowed to see the
//! routing key that monitoring tools use. This is a `pd` extension to PagerDuty's API.

use axum::extract::{Path, Request};
use http::{HeaderValue, Method, Uri, header};
use pd_domain::access::Access;
use pd_domain::event::EventAction;
use pd_domain::id::IntegrationId;
use pd_domain::query::privacy::{key_of, placeholder_id};
use pd_domain::service::Service;
use pd_domain::state::State;
use pd_pipeline::ingest::charset;
use pd_sources::events_v2::{self, ParsedEvent};
use pd_wire::endpoints;
use tower::ServiceExt as _;

use crate::rest::body;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().add_raw(endpoints::SEND_SERVICE_EVENT, enqueue)
}

/// Accepts an event for a service. The request and response bodies are the same as for `/v2/enqueue`.
async fn enqueue(cx: RequestContext, Path(id): Path<String>, request: Request) -> ApiResult {
    let service = cx.object::<Service>(&id)?;
    let integration = service.events_integration().ok_or_else(|| {
        Error::invalid(format!("service `{}` has no integration that accepts events", service.name))
    })?;
    let key = HeaderValue::from_bytes(integration.routing_key.as_str().as_bytes())
        .map_err(|error| Error::internal(error.to_string()))?;
    let (head, mut body) = request.into_parts();
    if !cx.principal().is_admin() && cx.state.has_protected_teams() {
        let bytes = body::buffered(body).await?;
        let parsed = events_v2::read(&bytes, charset(&head.headers).as_deref(), true).ok();
        authorize_event(&cx, &service, integration.id, parsed.map(|(event, _)| event))?;
        body = bytes.into();
    }
    let mut event = Request::new(body);
    *event.method_mut() = Method::POST;
    *event.uri_mut() = Uri::from_static(if cx.is_dry_run() { "/dry_run/v2/enqueue" } else { "/v2/enqueue" });
    *event.headers_mut() = head.headers;
    event.headers_mut().remove(header::AUTHORIZATION);
    event.headers_mut().insert("x-routing-key", key);
    let Ok(response) = cx.deps().event_routes.clone().oneshot(event).await;
    Ok(response)
}

/// Anyone may page a team, but acknowledging or resolving needs permission. An event that cannot be parsed here, such
/// as a compressed one, may be either.
fn authorize_event(
    cx: &RequestContext,
    service: &Service,
    integration: IntegrationId,
    event: Option<ParsedEvent>,
) -> Result<(), Error> {
    if event.as_ref().is_some_and(|event| event.action == EventAction::Trigger) {
        return Ok(());
    }
    let action = match event {
        Some(_) => format!("acknowledge or resolve alerts of service `{}`", service.name),
        None => format!("send service `{}` anything but a valid trigger event", service.name),
    };
    // The alert may have been routed or reassigned to another team.
    let alert = event.and_then(|event| cx.state.open_alert(integration, &event.dedup_key?));
    if let Some((incident, _)) = alert.and_then(|alert| cx.state.alert(alert)) {
        return cx.authorize_incident(incident);
    }
    cx.authorize(Access::Respond, &cx.state.service_teams(service.id), &action)
}

/// Returns a copy of the event for a dry run. If the routing key is a redacted placeholder, it is replaced with the
/// real key.
pub(crate) fn with_real_key(state: &State, event: &serde_json::Value) -> serde_json::Value {
    let mut event = event.clone();
    let id = event.get("routing_key").and_then(|key| placeholder_id(key.as_str()?));
    if let Some(key) = id.and_then(|id| key_of(state, id)) {
        event["routing_key"] = key.as_str().into();
    }
    event
}
