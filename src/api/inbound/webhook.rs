//! `POST /integration/KEY/enqueue`: webhooks in their senders' own formats.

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

/// Longer bodies may take more than a millisecond, and are translated beside the threads that take events.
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

/// A GET opens nothing: chat programs fetch every URL that somebody pastes.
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

/// `oncall_type` is the type in a path of Grafana OnCall.
pub(super) async fn accept(
    inbound: &Inbound,
    origin: Origin,
    oncall_type: Option<&str>,
    request: Request,
) -> Result<String, RejectReason> {
    let (head, body) = request.into_parts();
    let integration = inbound.integration(origin.key, StatusCode::NOT_FOUND).await?;
    let (key, kind) = (integration.routing_key, integration.source_kind());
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
    let (translator, charset) = (inbound.translator(&integration), charset(&head.headers));
    let is_long =
        bytes.len() > if translator.templates.is_some() { SHORT_WITH_TEMPLATES_BYTES } else { SHORT_BYTES };
    let (reader, sent_as) = (Arc::clone(&translator), delivery_id(&head.headers));
    let oncall_type = oncall_type.map(str::to_owned);
    let read =
        move || read(&reader, (key, kind), oncall_type.as_deref(), sent_as, &bytes, charset.as_deref());
    let all = match inbound.compute(integration.id, is_long, read).await? {
        Read::Translated(_) if kind == IntegrationKind::Cloudwatch => {
            return Err(bad_request("this is not a signed SNS message: turn off raw message delivery"));
        }
        Read::Translated(all) => all,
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
    let message = match all.first().map(|it| &it.content) {
        Some(Content::Ignored { why, .. }) => format!("Ignored: {why}"),
        _ => "Event processed".to_owned(),
    };
    inbound.intake().accept_all(VIA, all).await?;
    Ok(message)
}

enum Read {
    Translated(Vec<Translated>),
    /// In the format of Events v1 or v2, which every type of integration accepts.
    Event(Box<Translated>),
    /// Its signature is still to be checked.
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
        // Nothing else is signed, and the rest would take memory while Amazon is asked.
        body.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, it| it.is_string()));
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

/// An event that is in the format of Events v2 already. Only the key in the path counts.
fn without_keys(mut event: Value) -> Vec<u8> {
    let kept = ["event_action", "dedup_key", "payload", "client", "client_url", "links", "images"];
    event
        .as_object_mut()
        .into_iter()
        .for_each(|fields| fields.retain(|name, _| kept.contains(&name.as_str())));
    event.to_string().into_bytes()
}

/// What is ignored comes last.
fn encode(key: RoutingKey, sent_as: Option<String>, mut translation: Translation) -> Vec<Translated> {
    let bodies = translation.encode().into_iter().zip(translation.events).enumerate();
    let events = bodies.map(|(n, (body, it))| {
        let event_options = Some(it.event_options).filter(|it| *it != EventOptions::default());
        event(key, sent_as.as_ref().map(|id| format!("{n}/{id}")), body, event_options)
    });
    let ignored = translation.ignored.map(|why| Content::Ignored { about: translation.ignored_about, why });
    let others = translation.change.map(Content::Change).into_iter().chain(ignored);
    events.chain(others.map(|content| Translated { key, sent_as: sent_as.clone(), content })).collect()
}
