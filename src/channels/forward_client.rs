//! Sends forwarded events in the format that each receiver expects.

use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_domain::event::{EventAction, Severity, ellipsis};
use pd_domain::notification::forward::Receiver;
use pd_domain::notification::forward::queue::QueuedEvent;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::Outcome;
use serde_json::{Map, Value, json};
use url::Url;

use super::receivers::{Receivers, Settings, permanent};
use crate::Proxy;

/// How far ahead a firing alert's end time is set. Without an explicit end time, Alertmanager resolves any alert
/// that is not repeated within minutes.
const FIRES_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Maximum number of detail fields to forward. Opsgenie accepts 8,000 characters of details in total.
const DETAILS_MAX: usize = 16;
const DETAIL_CHARS_MAX: usize = 400;
/// Prefix of the detail key that records which installation forwarded an event.
const MARKER_PREFIX: &str = "pd_via_";

pub struct Destination {
    pub to: Receiver,
    pub url: String,
    pub key: Option<String>,
}

/// Delivers events to their receivers.
pub trait Client: Send + Sync {
    /// Maximum duration of `send`.
    fn timeout(&self) -> Duration;

    /// Sends one event. `trigger` is the alert's original event as it was received, or an empty string if that is
    /// unavailable. Returns `None` if there is nothing to send.
    fn send<'a>(
        &'a self,
        destination: &'a Destination,
        event: &'a QueuedEvent,
        trigger: &'a str,
    ) -> BoxFuture<'a, Option<Outcome>>;
}

#[derive(Debug)]
pub struct Forwarder {
    receivers: Receivers,
    marker: String,
}

impl Forwarder {
    /// Creates the client. `installation` must be alphanumeric, and the same on all nodes of the installation.
    pub fn new(
        settings: Settings,
        installation: &str,
        proxy: &Proxy,
        clock: SharedClock,
    ) -> Result<Self, reqwest::Error> {
        Ok(Self {
            receivers: Receivers::new(Channel::Webhook, settings, proxy, clock)?,
            marker: format!("{MARKER_PREFIX}{installation}"),
        })
    }
}

impl Client for Forwarder {
    fn timeout(&self) -> Duration {
        self.receivers.timeout()
    }

    fn send<'a>(
        &'a self,
        destination: &'a Destination,
        event: &'a QueuedEvent,
        trigger: &'a str,
    ) -> BoxFuture<'a, Option<Outcome>> {
        Box::pin(async move {
            let Destination { to, url, key } = destination;
            let Ok(mut url) = Url::parse(url) else { return Some(permanent("the URL is invalid")) };
            let original: Value = serde_json::from_str(trigger).unwrap_or_default();
            // Prevent loops: skip events that this installation has already forwarded or that came from the
            // destination.
            if trigger.contains(&self.marker) || came_from(&original, *to, &url) {
                return None;
            }
            let mut body = self.events_v2(event, &original);
            let mut authorization = key.as_ref().map(|key| format!("Bearer {key}"));
            match to {
                Receiver::Url => {}
                Receiver::Pagerduty => {
                    end_with(&mut url, "/v2/enqueue");
                    (body["routing_key"], authorization) = (json!(key), None);
                }
                Receiver::Opsgenie => {
                    body = opsgenie(&mut url, event, &body["payload"])?;
                    authorization = key.as_ref().map(|key| format!("GenieKey {key}"));
                }
                Receiver::Alertmanager => {
                    end_with(&mut url, "/api/v2/alerts");
                    body = alertmanager(event, &body["payload"])?;
                }
            }
            let authorize = |request: reqwest::RequestBuilder| match authorization {
                Some(value) => request.header(http::header::AUTHORIZATION, value.as_bytes()),
                None => request,
            };
            Some(self.receivers.post(url.as_str(), body.to_string().into_bytes(), authorize).await)
        })
    }
}

impl Forwarder {
    /// Builds an Events API v2 body. Only known fields are copied, because other fields may contain this
    /// installation's routing key.
    fn events_v2(&self, event: &QueuedEvent, original: &Value) -> Value {
        let mut body =
            json!({"event_action": event.action, "dedup_key": event.dedup_key, "payload": event.excerpt});
        for name in
            ["client", "client_url", "links", "images"].into_iter().filter(|name| !original[name].is_null())
        {
            body[name] = original[name].clone();
        }
        let original_payload = &original["payload"];
        if let Ok(severity) = serde_json::from_value::<Severity>(original_payload["severity"].clone()) {
            body["payload"]["severity"] = severity.as_str().into();
        }
        let mut details = match &original_payload["custom_details"] {
            details @ (Value::Object(_) | Value::Null) => details.clone(),
            other => json!({"details": other}),
        };
        details[&self.marker] = "forwarded".into();
        body["payload"]["custom_details"] = details;
        body
    }
}

/// Whether the event originated at the destination. All Alertmanagers are treated as the same source, because the
/// members of a cluster have different addresses and cannot be recognized by URL.
fn came_from(event: &Value, to: Receiver, url: &Url) -> bool {
    let source_url = event["client_url"].as_str().and_then(|client_url| Url::parse(client_url).ok());
    source_url.is_some_and(|source| source.origin() == url.origin())
        || (to == Receiver::Alertmanager && event["client"] == "Alertmanager")
}

/// Appends `path` unless the URL already ends with it, because users may configure either the base URL or the full
/// endpoint URL.
fn end_with(url: &mut Url, path: &str) {
    let full_path = format!("{}{path}", url.path().trim_end_matches('/').trim_end_matches(path));
    url.set_path(&full_path);
}

fn opsgenie(url: &mut Url, event: &QueuedEvent, payload: &Value) -> Option<Value> {
    end_with(url, "/v2/alerts");
    let excerpt = &event.excerpt;
    let details = &payload["custom_details"];
    if event.action != EventAction::Trigger {
        let action = if event.action == EventAction::Resolve { "close" } else { "acknowledge" };
        url.path_segments_mut().ok()?.extend([event.dedup_key.as_str(), action]);
        url.query_pairs_mut().append_pair("identifierType", "alias");
        return Some(json!({"source": "pd"}));
    }
    let explicit_priority =
        details["priority"].as_str().filter(|priority| ["P1", "P2", "P3", "P4", "P5"].contains(priority));
    let priority = explicit_priority.unwrap_or(match excerpt.severity {
        Severity::Critical => "P1",
        Severity::Error => "P3",
        Severity::Warning => "P4",
        Severity::Info => "P5",
    });
    let tags: Vec<_> =
        details["tags"].as_array().into_iter().flatten().filter_map(Value::as_str).take(20).collect();
    Some(json!({
        "alias": event.dedup_key,
        "message": ellipsis(&excerpt.summary, 130),
        "description": ellipsis(details["description"].as_str().unwrap_or(&excerpt.summary), 15_000),
        "source": ellipsis(&excerpt.source, 100),
        "entity": excerpt.component.as_deref().unwrap_or_default(),
        "priority": priority,
        "tags": tags,
        "details": flatten_details(details),
    }))
}

/// Builds an Alertmanager request. Alertmanager identifies an alert by its labels, so the labels are always taken
/// from the alert's first event. Returns `None` for an acknowledgment, which Alertmanager does not support.
fn alertmanager(event: &QueuedEvent, payload: &Value) -> Option<Value> {
    let end = match event.action {
        EventAction::Trigger => event.at.plus(FIRES_FOR),
        EventAction::Resolve => event.at,
        EventAction::Acknowledge => return None,
    };
    let sanitize = |name: &str| name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    let details = flatten_details(&payload["custom_details"])
        .into_iter()
        .filter(|(name, _)| name.starts_with(char::is_alphabetic));
    let mut annotations: Value = details.map(|(name, value)| (sanitize(&name), value)).collect();
    annotations["summary"] = payload["summary"].clone();
    let labels = json!({
        "alertname": event.excerpt.class.as_deref().unwrap_or("pd"),
        "dedup_key": event.dedup_key,
        "instance": event.excerpt.source,
        "severity": event.excerpt.severity,
    });
    Some(
        json!([{"labels": labels, "annotations": annotations, "startsAt": event.at.to_iso_millis(), "endsAt": end.to_iso_millis()}]),
    )
}

/// Flattens details into short strings. Forwarding markers are sorted first, so that they are never dropped.
fn flatten_details(details: &Value) -> Map<String, Value> {
    let mut all: Vec<_> = details.as_object().into_iter().flatten().collect();
    all.sort_by_key(|(name, _)| !name.starts_with(MARKER_PREFIX));
    let text = |value: &Value| {
        ellipsis(&value.as_str().map_or_else(|| value.to_string(), str::to_owned), DETAIL_CHARS_MAX)
    };
    all.into_iter()
        .take(DETAILS_MAX)
        .map(|(name, value)| (ellipsis(name, 100).to_string(), json!(text(value))))
        .collect()
}
