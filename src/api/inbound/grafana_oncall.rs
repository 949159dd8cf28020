//! Serves Grafana OnCall's webhook and heartbeat paths, so that migrating an alert source only requires changing
//! the host.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use http::StatusCode;
use pd_base::integration::key_from_grafana_oncall;
use pd_domain::service::heartbeat::PingKind;
use pd_pipeline::ingest::{Origin, RejectReason};
use pd_pipeline::intake_journal::PingHead;

use super::{Inbound, parse_key, webhook};

/// Returns the Grafana OnCall routes. The `{type}` segment determines how the body is parsed, unless the
/// integration has templates.
pub(super) fn routes() -> Router<Arc<Inbound>> {
    Router::new()
        .route("/integrations/v1/{type}/{key}", post(receive))
        .route("/integrations/v1/{type}/{key}/heartbeat", post(ping).get(ping))
}

async fn receive(
    State(inbound): State<Arc<Inbound>>,
    Path((kind, key)): Path<(String, String)>,
    request: Request,
) -> Response {
    let origin = Origin { via: webhook::VIA, key: parse_key(&key_from_grafana_oncall(&key)) };
    respond(&inbound, origin, webhook::accept(&inbound, origin, Some(&kind), request).await.map(drop)).await
}

async fn ping(State(inbound): State<Arc<Inbound>>, Path((_, key)): Path<(String, String)>) -> Response {
    let origin = Origin { via: "heartbeat", key: parse_key(&key_from_grafana_oncall(&key)) };
    let stored = async {
        let key = inbound
            .intake()
            .look_up(|state| origin.key.filter(|key| state.heartbeat_keys.contains_key(key)))
            .await?;
        let key = key.ok_or_else(|| RejectReason::invalid(StatusCode::NOT_FOUND, "heartbeat not found"))?;
        inbound.intake().store_ping(key, PingHead { kind: PingKind::Success, made_at: None }, &[]).await
    };
    respond(&inbound, origin, stored.await).await
}

async fn respond(inbound: &Inbound, origin: Origin, result: Result<(), RejectReason>) -> Response {
    match result {
        Ok(()) => "Ok.".into_response(),
        Err(reason) => inbound.reject(origin, reason).await,
    }
}
