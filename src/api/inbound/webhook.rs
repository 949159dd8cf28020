//! `POST /integration/KEY/enqueue`: webhooks in each alert source's native format.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse as _, Response};
use http::{Method, StatusCode};
use pd_base::integration::IntegrationKind;
use pd_domain::event::options::EventOptions;
use pd_domain::event::routing_key::RoutingKey;
use pd_pipeline::ingest::{Content, Origin, RejectReason, Translated, charset};
use pd_sources::json::{parse_any, text};
use pd_sources::{Translation, Translator, as_grafana_oncall, cloudwatch, pagerduty, signature};
use serde_json::{Value, json};

use super::{Inbound, bad_request, delivery_id, event, parse_key};

pub(super) const VIA: &str = "webhook";

/// Maximum size of a body that is translated inline. Translating a larger body can take more than a millisecond, so
/// that work is moved off the threads that accept events.
const SHORT_BYTES: usize = 16 << 10;
const SHORT_WITH_TEMPLATES_BYTES: usize = 1 << 10;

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
        Err(reason) => inbound.reject(origin, reason).await,
    }
}

/// Rejects unsupported methods. In particular, a GET must not open an incident, because chat apps fetch every URL
/// that is pasted into them.
pub(super) async fn wrong_method(
    State(inbound): State<Arc<Inbound>>,
    Path(key): Path<String>,
    method: Method,
) -> Response {
    let reason = RejectReason::invalid(
        StatusCode::METHOD_NOT_ALLOWED,
        format!("webhooks must be sent with POST, not {method}"),
    );
    inbound.reject(Origin { via: VIA, key: parse_key(&key) }, reason).await
}

/// Translates and stores a webhook. `oncall_type` is the integration type from a Grafana OnCall path.
pub(super) async fn accept(
    inbound: &Inbound,
    origin: Origin,
    oncall_type: Option<&str>,
    request: Request,
) -> Result<String, RejectReason> {
    let (head, body) = request.into_parts();
    let integration = inbound.integration(origin.key, StatusCode::NOT_FOUND).await?;
    let key = integration.routing_key;
    let kind = integration.source_kind();
    let (bytes, _permit) = inbound.intake().receive(origin.key, &head.headers, body).await?;
    if let Some(secret) = &integration.secret {
        let secret = inbound
            .deps
            .keyring
            .open_signing_secret(secret)
            .map_err(|error| RejectReason::unavailable(error.to_string()))?;
        signature::check(&secret, &head.headers, &bytes, inbound.deps.clock.now())
            .map_err(|error| RejectReason::invalid(StatusCode::UNAUTHORIZED, error))?;
    }
    let translator = inbound.translator(&integration);
    let charset = charset(&head.headers);
    let is_long =
        bytes.len() > if translator.templates.is_some() { SHORT_WITH_TEMPLATES_BYTES } else { SHORT_BYTES };
    let reader = Arc::clone(&translator);
    let sent_as = delivery_id(&head.headers);
    let oncall_type = oncall_type.map(str::to_owned);
    let read =
        move || read(&reader, (key, kind), oncall_type.as_deref(), sent_as, &bytes, charset.as_deref());
    let translated = match inbound.compute(integration.id, is_long, read).await? {
        Read::Translated(_) if kind == IntegrationKind::Cloudwatch => {
            return Err(bad_request("this is not a signed SNS message: turn off raw message delivery"));
        }
        Read::Translated(translated) => translated,
        Read::Event(event) => vec![*event],
        Read::Sns(body) => {
            inbound.check_sns(&body).await?;
            if body["Type"] == "SubscriptionConfirmation" {
                inbound.confirm_subscription(&body).await?;
                inbound.intake().handled(origin, &text(&body["TopicArn"]), "subscription confirmed");
                return Ok("Subscription confirmed".to_owned());
            }
            let translate =
                move || encode(key, Some(text(&body["MessageId"])), translator.webhook(kind, &body));
            inbound.compute(integration.id, is_long, translate).await?
        }
    };
    let message = match translated.first().map(|first| &first.content) {
        Some(Content::Ignored { why, .. }) => format!("Ignored: {why}"),
        _ => "Event processed".to_owned(),
    };
    inbound.intake().accept_all(VIA, translated).await?;
    Ok(message)
}

enum Read {
    Translated(Vec<Translated>),
    /// An event in the Events API v1 or v2 format, which every type of integration accepts.
    Event(Box<Translated>),
    /// An SNS message whose signature has not been verified yet.
    Sns(Value),
}

fn read(
    translator: &Translator,
    (key, kind): (RoutingKey, IntegrationKind),
    oncall_type: Option<&str>,
    sent_as: Option<String>,
    bytes: &[u8],
    charset: Option<&str>,
) -> Read {
    if let Some(translation) = translator.long_webhook(kind, bytes, charset) {
        return Read::Translated(encode(key, sent_as, translation));
    }
    let mut body = parse_any(bytes, charset);
    if cloudwatch::is_sns(&body) {
        // Only string fields are signed. Drop the other fields so that they do not occupy memory during the request
        // to Amazon.
        body.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, value| value.is_string()));
        return Read::Sns(body);
    }
    let is_plain = translator.templates.is_none();
    if let Some(translation) =
        oncall_type.filter(|_| is_plain).and_then(|kind| as_grafana_oncall(kind, &body))
    {
        return Read::Translated(encode(key, sent_as, translation));
    }
    let action_v1 = body["event_type"].as_str().filter(|_| body["service_key"].is_string());
    if is_plain && matches!(action_v1, Some("trigger" | "acknowledge" | "resolve")) {
        body = pagerduty::from_v1(&body);
    }
    if is_plain && body["event_action"].is_string() {
        return Read::Event(Box::new(event(key, sent_as, without_keys(body), None)));
    }
    Read::Translated(encode(key, sent_as, translator.webhook(kind, &body)))
}

/// Encodes an event that is already in the Events API v2 format. Routing keys in the body are dropped, because only
/// the key in the path is used.
fn without_keys(mut event: Value) -> Vec<u8> {
    let kept = ["event_action", "dedup_key", "payload", "client", "client_url", "links", "images"];
    event
        .as_object_mut()
        .into_iter()
        .for_each(|fields| fields.retain(|name, _| kept.contains(&name.as_str())));
    event.to_string().into_bytes()
}

/// Encodes the results of a translation, with any ignored content last.
fn encode(key: RoutingKey, sent_as: Option<String>, mut translation: Translation) -> Vec<Translated> {
    let bodies = translation.encode().into_iter().zip(translation.events).enumerate();
    let events = bodies.map(|(n, (body, source_event))| {
        let event_options =
            Some(source_event.event_options).filter(|options| *options != EventOptions::default());
        event(key, sent_as.as_ref().map(|id| format!("{n}/{id}")), body, event_options)
    });
    let ignored = translation.ignored.map(|why| Content::Ignored { about: translation.ignored_about, why });
    let others = translation.change.map(Content::Change).into_iter().chain(ignored);
    events.chain(others.map(|content| Translated { key, sent_as: sent_as.clone(), content })).collect()
}
