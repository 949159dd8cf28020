//! `POST /v2/last_trigger`: tells the holder of a routing key whether a queued resolve is older than its alert.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{Request, State as Extract};
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use pd_base::clock::within;
use pd_base::time::Timestamp;
use pd_domain::event::DedupKey;
use pd_domain::incident::Alert;
use pd_pipeline::ingest::RejectReason;
use pd_wire::event::{AlertQuery, LastTrigger};
use serde_json::Value;

use super::{Inbound, bad_request, parse_key};

/// How long each read may take. The caller may have triggers waiting, so a backlog or an outage must not hold it up.
const READ_TIMEOUT: Duration = Duration::from_millis(500);

pub(super) async fn respond(Extract(inbound): Extract<Arc<Inbound>>, request: Request) -> Response {
    match find(&inbound, request).await {
        Ok(last) => Json(last).into_response(),
        Err(reason) => inbound.intake().rejection_response(reason.for_query()).await,
    }
}

async fn find(inbound: &Inbound, request: Request) -> Result<LastTrigger, RejectReason> {
    let intake = inbound.intake();
    let (head, body) = request.into_parts();
    let (bytes, _permit) = intake.receive(None, &head.headers, body).await?;
    let query: AlertQuery = serde_json::from_slice(&bytes).map_err(|error| bad_request(error.to_string()))?;
    let integration = inbound.integration(parse_key(&query.routing_key), StatusCode::BAD_REQUEST).await?;

    let decided = within(&*inbound.deps.clock, READ_TIMEOUT, intake.decided_state()).await.flatten();
    let state = decided.unwrap_or_else(|| intake.state());
    let position = state.open_alert(integration.id, &DedupKey::new(query.dedup_key));
    let Some((_, alert)) = position.and_then(|position| state.alert(position)) else {
        return Ok(LastTrigger::default());
    };
    // A trigger that was queued, or sent to a frozen server, is accepted long after it occurred.
    let created_at = creation_time(inbound, alert).await;
    let occurred_at = created_at.map_or(alert.latest_at, |created_at| created_at.min(alert.latest_at));
    Ok(LastTrigger {
        occurred_at: Some(occurred_at.to_iso_millis()),
        opened_at: Some(alert.created_at.to_iso_millis()),
    })
}

/// Returns when `pd trigger` created the alert's latest trigger. The `timestamp` of other sources cannot be used,
/// because it may be the start of the problem, or lack its time zone.
async fn creation_time(inbound: &Inbound, alert: &Alert) -> Option<Timestamp> {
    let read = within(&*inbound.deps.clock, READ_TIMEOUT, inbound.deps.events.event(alert.latest)).await?;
    let event: Value = serde_json::from_str(&read.ok()??.body).ok()?;
    Timestamp::parse(event["payload"]["timestamp"].as_str()?).filter(|_| event["client"] == "pd")
}
