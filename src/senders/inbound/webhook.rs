//! `POST /integration/KEY/enqueue`: webhooks in their senders' own formats.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse as _, Response};
use http::{Method, StatusCode};
use pd_base::integration::IntegrationKind;
use pd_domain::service::RoutingKey;
use pd_pipeline::ingest::{Content, Origin, RejectReason, Translated, charset};
use serde_json::{Value, json};

use super::{Inbound, bad_request, delivery_id, event, parse_key};
use crate::json::{parse_any, text};
use crate::{Translation, as_grafana_oncall, cloudwatch, encode_all, signature};

pub(super) const VIA: &str = "webhook";

pub(super) async fn receive(
    State(inbound): State<Arc<Inbound>>,
    Path(key): Path<String>,
    request: Request,
) -> Response {
    let origin = Origin { via: VIA, key: parse_key(&key) };
    match accept(&inbound, origin, None, request).await {
        Ok(message) => {
            (StatusCode::ACCEPTED, Json(json!({"status": "success", "message": message}))).into_response()
        }
        Err(reason) => inbound.refuse(origin, reason).await,
    }
}

/// A GET opens nothing: chat programs fetch every URL that somebody pastes.
pub(super) async fn wrong_method(
    State(inbound): State<Arc<Inbound>>,
    Path(key): Path<String>,
    method: Method,
) -> Response {
    let reason = RejectReason::invalid(
        StatusCode::METHOD_NOT_ALLOWED,
        format!("webhooks are sent by POST, not by {method}"),
    );
    inbound.refuse(Origin { via: VIA, key: parse_key(&key) }, reason).await
}

/// `oncall_type` is the type in a path of Grafana OnCall.
pub(super) async fn accept(
    inbound: &Inbound,
    origin: Origin,
    oncall_type: Option<&str>,
    request: Request,
) -> Result<String, RejectReason> {
    let (head, body) = request.into_parts();
    let integration = inbound.integration(origin.key, StatusCode::NOT_FOUND).await?;
    let (key, kind) = (integration.routing_key, integration.sender());
    let (bytes, _long) = inbound.intake().receive(origin.key, &head.headers, body).await?;
    if let Some(secret) = &integration.secret {
        let secret = inbound
            .deps
            .keyring
            .open_signing_secret(secret)
            .map_err(|error| RejectReason::unavailable(error.to_string()))?;
        signature::check(&secret, &head.headers, &bytes, inbound.deps.clock.now())
            .map_err(|error| RejectReason::invalid(StatusCode::UNAUTHORIZED, error))?;
    }
    let mut body = parse_any(&bytes, charset(&head.headers).as_deref());
    let mut sent_as = delivery_id(&head.headers);
    if cloudwatch::is_sns(&body) {
        // Nothing else is signed, and the rest would take memory while Amazon is asked.
        body.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, it| it.is_string()));
        inbound.check_sns(&body).await?;
        if body["Type"] == "SubscriptionConfirmation" {
            inbound.confirm_subscription(&body).await?;
            inbound.intake().handled(origin, &text(&body["TopicArn"]), "subscription confirmed");
            return Ok("Subscription confirmed".to_owned());
        }
        sent_as = Some(text(&body["MessageId"]));
    } else if kind == IntegrationKind::Cloudwatch {
        return Err(bad_request("this is no signed message of SNS: switch off raw message delivery"));
    }
    let is_plain = integration.settings.templates.is_none();
    let as_there = oncall_type.filter(|_| is_plain).and_then(|kind| as_grafana_oncall(kind, &body));
    let all = if body["event_action"].is_string() && is_plain && as_there.is_none() {
        vec![event(key, sent_as, without_keys(body), None)]
    } else {
        let translation = as_there.unwrap_or_else(|| inbound.translator(&integration).webhook(kind, &body));
        drop(body);
        if let Some(why) = translation.ignored {
            inbound.intake().ignored(origin, "", &why);
            return Ok(format!("Ignored: {why}"));
        }
        encode(key, sent_as, translation)
    };
    inbound.intake().accept_all(VIA, all).await?;
    Ok("Event processed".to_owned())
}

/// An event that is in the format of Events v2 already. Only the key in the path counts.
fn without_keys(mut event: Value) -> Vec<u8> {
    let kept = ["event_action", "dedup_key", "payload", "client", "client_url", "links", "images"];
    event
        .as_object_mut()
        .into_iter()
        .for_each(|fields| fields.retain(|name, _| kept.contains(&name.as_str())));
    event.to_string().into_bytes()
}

fn encode(key: RoutingKey, sent_as: Option<String>, translation: Translation) -> Vec<Translated> {
    let bodies = encode_all(&translation.events).into_iter().enumerate();
    let events =
        bodies.map(|(n, body)| event(key, sent_as.as_ref().map(|id| format!("{n}/{id}")), body, None));
    let change = translation.change.map(|it| Translated {
        key,
        sent_as: sent_as.clone(),
        content: Content::Change(it),
    });
    events.chain(change).collect()
}
