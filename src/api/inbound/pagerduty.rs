//! PagerDuty's endpoints for Events API v1, the Nagios plugin, and change events. These requests carry the routing
//! key in the body.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use pd_pipeline::ingest::{Content, IncomingEvent, Origin, RejectReason, Translated, charset};
use pd_sources::events_v2::lenient;
use pd_sources::json::{form, text};
use pd_sources::pagerduty;
use serde_json::json;
use tokio::sync::OwnedSemaphorePermit;

use super::{Inbound, bad_request, delivery_id, parse_key};

pub(super) async fn events_v1(State(inbound): State<Arc<Inbound>>, request: Request) -> Response {
    let mut origin = Origin { via: "events-v1", key: None };
    let accepted = async {
        let (head, body) = request.into_parts();
        let (bytes, _permit) = inbound.intake().receive(None, &head.headers, body).await?;
        let body = {
            let v1_event = lenient::parse(&bytes, charset(&head.headers).as_deref()).map_err(bad_request)?;
            origin.key = parse_key(&text(&v1_event["service_key"]));
            pagerduty::from_v1(&v1_event).to_string()
        };
        origin.key.ok_or_else(|| bad_request("Service key is the wrong length (should be 32 characters)"))?;
        accept(&inbound, origin, body.into(), delivery_id(&head.headers)).await
    };
    let accepted = accepted.await;
    respond(&inbound, origin, accepted).await
}

pub(super) async fn nagios(State(inbound): State<Arc<Inbound>>, request: Request) -> Response {
    let mut origin = Origin { via: "nagios", key: None };
    let accepted = async {
        let (head, body) = request.into_parts();
        let (bytes, _permit) = inbound.intake().receive(None, &head.headers, body).await?;
        let form = form(&bytes);
        origin.key = parse_key(&text(&form["CONTACTPAGER"]));
        origin.key.ok_or_else(|| bad_request("CONTACTPAGER must be a 32-character integration key"))?;
        match pagerduty::nagios(&form) {
            Ok(event) => accept(&inbound, origin, event.encode(), None).await,
            Err(reason) => {
                // A test notification with a wrong key must fail, just as a real alert with that key would.
                let key = inbound.integration(origin.key, StatusCode::BAD_REQUEST).await?.routing_key;
                let about =
                    format!("{} {}", text(&form["NOTIFICATIONTYPE"]), text(&form["NOTIFICATIONCOMMENT"]));
                inbound.intake().accept_ignored(origin.via, key, about.trim(), &reason).await?;
                Ok(Json(json!({"status": "success", "message": "Event ignored"})).into_response())
            }
        }
    };
    let accepted = accepted.await;
    respond(&inbound, origin, accepted).await
}

pub(super) async fn change(State(inbound): State<Arc<Inbound>>, request: Request) -> Response {
    let mut origin = Origin { via: "change", key: None };
    let accepted = async {
        let (change, _permit) = read_change(&inbound, request, &mut origin).await?;
        let id = inbound.intake().accept_all(origin.via, vec![change]).await?.pop();
        let body = json!({"status": "success", "message": "Change event processed", "id": id});
        Ok((StatusCode::ACCEPTED, Json(body)).into_response())
    };
    let accepted = accepted.await;
    respond(&inbound, origin, accepted).await
}

/// Validates a change event like [`change`], but neither stores it nor records a rejection.
pub(super) async fn dry_run_change(State(inbound): State<Arc<Inbound>>, request: Request) -> Response {
    match read_change(&inbound, request, &mut Origin { via: "change", key: None }).await {
        Ok(_) => StatusCode::NO_CONTENT.into_response(),
        Err(reason) => inbound.intake().rejection_response(reason).await,
    }
}

/// Reads and validates a change event. Puts its key into `origin` as soon as it is known, so that a rejection is
/// recorded for the right integration.
async fn read_change(
    inbound: &Inbound,
    request: Request,
    origin: &mut Origin,
) -> Result<(Translated, Option<OwnedSemaphorePermit>), RejectReason> {
    let (head, body) = request.into_parts();
    origin.key = head.headers.get("x-routing-key").and_then(|key| parse_key(key.to_str().ok()?));
    let (bytes, permit) = inbound.intake().receive(origin.key, &head.headers, body).await?;
    let report = {
        let event = lenient::parse(&bytes, charset(&head.headers).as_deref()).map_err(bad_request)?;
        origin.key = parse_key(&text(&event["routing_key"])).or(origin.key);
        pagerduty::change(&event).ok_or_else(|| bad_request("'payload.summary' is missing or blank"))?
    };
    let key = inbound.integration(origin.key, StatusCode::BAD_REQUEST).await?.routing_key;
    inbound.intake().check_unsigned(key)?;
    Ok((Translated { key, sent_as: delivery_id(&head.headers), content: Content::Change(report) }, permit))
}

async fn accept(
    inbound: &Inbound,
    origin: Origin,
    body: Vec<u8>,
    idempotency_key: Option<String>,
) -> Result<Response, RejectReason> {
    let event =
        IncomingEvent { routing_key: origin.key, idempotency_key, ..IncomingEvent::from_body(body.into()) };
    let key = inbound.intake().accept_via(origin.via, &event).await?;
    Ok(Json(json!({"status": "success", "message": "Event processed", "incident_key": key})).into_response())
}

async fn respond(inbound: &Inbound, origin: Origin, accepted: Result<Response, RejectReason>) -> Response {
    match accepted {
        Ok(response) => response,
        Err(reason) => inbound.reject(origin, reason).await,
    }
}
