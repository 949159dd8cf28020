//! `POST /v2/match_service`: tells the holder of a routing key whether a queued resolve is meant for its alerts.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State as Extract};
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use pd_base::time::Timestamp;
use pd_domain::event::DedupKey;
use pd_domain::id::IntegrationId;
use pd_domain::query::incidents::listing::only_integration_with_alert;
use pd_domain::state::State;
use pd_pipeline::ingest::RejectReason;
use pd_wire::event::{CLOCK_SKEW_MAX, ServiceMatch, ServiceQuery};
use pd_wire::name_match::{self, NameMatch};
use serde_json::json;

use super::{Inbound, bad_request, parse_key};

pub(super) async fn respond(Extract(inbound): Extract<Arc<Inbound>>, request: Request) -> Response {
    match compare(&inbound, request).await {
        Ok(matches) => Json(ServiceMatch { matches }).into_response(),
        Err(reason) => inbound.intake().rejection_response(reason.for_query()).await,
    }
}

async fn compare(inbound: &Inbound, request: Request) -> Result<bool, RejectReason> {
    let (head, body) = request.into_parts();
    let (bytes, _permit) = inbound.intake().receive(None, &head.headers, body).await?;
    let query: ServiceQuery =
        serde_json::from_slice(&bytes).map_err(|error| bad_request(error.to_string()))?;
    let integration = inbound.integration(parse_key(&query.routing_key), StatusCode::BAD_REQUEST).await?;
    let meant = match (query.service, query.dedup_key, query.at) {
        (Some(name), None, None) => inbound.intake().look_up(|state| named_integration(state, &name)).await?,
        (None, Some(key), Some(at)) => {
            let at =
                Timestamp::parse(&at).ok_or_else(|| bad_request("`at` must be a time in ISO 8601 format"))?;
            let (key, period) = (DedupKey::new(key), at.minus(CLOCK_SKEW_MAX)..=at);
            inbound.intake().look_up(|state| only_integration_with_alert(state, &key, &period)).await?
        }
        _ => return Err(bad_request("send either `service`, or `dedup_key` and `at`")),
    };
    Ok(meant == Some(integration.id))
}

/// Returns the integration that receives the events which name this service.
fn named_integration(state: &State, name: &str) -> Option<IntegrationId> {
    let candidates: Vec<_> = state
        .services
        .values()
        .map(|service| json!({"id": service.id.to_string(), "name": &*service.name}))
        .collect();
    let (NameMatch::Exact(found) | NameMatch::Partial(found)) = name_match::find(&candidates, name) else {
        return None;
    };
    let service = state.services.values().find(|service| found["id"] == service.id.to_string())?;
    Some(service.events_integration()?.id)
}
