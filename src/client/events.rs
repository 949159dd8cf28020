//! Sends events in PagerDuty's Events API v2 format.

use std::collections::BTreeSet;

use pd_base::kind::EVENTS_V2;
use pd_base::time::Timestamp;
use pd_wire::event::{ServiceMatch, ServiceQuery};
use pd_wire::rest::integration::Integration;
use pd_wire::rest::reference::Linked;
use pd_wire::rest::service::Service;
use pd_wire::{endpoints, param};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::error::Error;
use super::http::Client;
use super::names::{self, NameMatch};
use super::request::EventTime;
use super::request::Request;
use super::typed::Typed;

/// The event field that holds the service's name until its routing key has been looked up.
pub const SERVICE_FIELD: &str = "service";

/// Where an event is sent.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Destination {
    RoutingKey(String),
    /// A service's name or ID, as typed.
    Service(String),
}

impl Destination {
    pub fn of(event: &Value) -> Option<Self> {
        let field = |name: &str| event[name].as_str().map(str::to_owned);
        field(SERVICE_FIELD).map(Self::Service).or_else(|| field("routing_key").map(Self::RoutingKey))
    }

    /// Addresses `event` to this destination.
    pub(crate) fn set_on(self, event: &mut Value) {
        match self {
            Self::RoutingKey(key) => event["routing_key"] = key.into(),
            Self::Service(name) => event[SERVICE_FIELD] = name.into(),
        }
    }

    /// Whether events for the two destinations reach the same integration. Only two service names need a token.
    pub(crate) async fn is_same_as(&self, other: &Self, client: &Client) -> Result<bool, Error> {
        match (self, other) {
            _ if self == other => Ok(true),
            (Self::RoutingKey(key), Self::RoutingKey(other_key)) => Ok(key.eq_ignore_ascii_case(other_key)),
            (Self::RoutingKey(key), Self::Service(name)) | (Self::Service(name), Self::RoutingKey(key)) => {
                let service = Some(without_kind(name).to_owned());
                match_service(
                    client,
                    ServiceQuery { routing_key: key.clone(), service, ..Default::default() },
                )
                .await
            }
            (Self::Service(name), Self::Service(other_name)) => {
                let services = list_services(client).await?;
                Ok(select_service(&services, name)?.head.id == select_service(&services, other_name)?.head.id)
            }
        }
    }

    /// Whether this destination, and no other, had an open alert with the dedup key at that time.
    pub(crate) async fn had_only_alert(
        &self,
        dedup_key: &str,
        at: Timestamp,
        client: &Client,
    ) -> Result<bool, Error> {
        let routing_key = match self {
            Self::RoutingKey(key) => key.clone(),
            Self::Service(name) => routing_key(client, name).await?,
        };
        let (dedup_key, at) = (Some(dedup_key.to_owned()), Some(at.to_iso_millis()));
        match_service(client, ServiceQuery { routing_key, service: None, dedup_key, at }).await
    }

    /// Whether one of the other destinations has the same routing key, or that cannot be ruled out.
    pub(crate) async fn may_be_among(&self, others: &BTreeSet<Self>, client: &Client) -> Result<bool, Error> {
        if others.is_empty() {
            return Ok(false);
        }
        let Some(key) = self.only_key(client).await? else { return Ok(true) };
        for other in others {
            if other.only_key(client).await?.is_none_or(|other_key| key.eq_ignore_ascii_case(&other_key)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn only_key(&self, client: &Client) -> Result<Option<String>, Error> {
        match self {
            Self::RoutingKey(key) => Ok(Some(key.clone())),
            Self::Service(name) => Ok(only_key(&find_service(client, name).await?.1).map(str::to_owned)),
        }
    }
}

async fn match_service(client: &Client, query: ServiceQuery) -> Result<bool, Error> {
    Ok(client.call(&endpoints::MATCH_SERVICE.send(query)).await?.json::<ServiceMatch>()?.matches)
}

/// Returns the IDs of the integrations that certainly do not accept this routing key.
pub(crate) async fn integrations_without_key(
    client: &Client,
    routing_key: &str,
) -> Result<BTreeSet<String>, Error> {
    let mut others = BTreeSet::new();
    let mut uncertain = Vec::new();
    let services = list_services(client).await?;
    for integration in services.iter().flat_map(|service| &service.integrations).filter_map(Linked::object) {
        match only_key(integration) {
            Some(key) if key.eq_ignore_ascii_case(routing_key) => {}
            Some(_) => _ = others.insert(integration.head.id.clone()),
            None => uncertain.push(integration),
        }
    }
    if !uncertain.is_empty() {
        // Users who may not see keys can still search for a service by its key.
        let owners =
            client.all(&endpoints::LIST_SERVICES.call().with(param::NAME_OR_KEY, routing_key)).await?;
        uncertain.retain(|integration| owners.iter().all(|owner| owner.head.id != integration.service.id));
        others.extend(uncertain.iter().map(|integration| integration.head.id.clone()));
    }
    Ok(others)
}

/// Returns the routing key, unless it is hidden from the user, or a key from before a rotation still works too.
fn only_key(integration: &Integration) -> Option<&str> {
    let key = &integration.integration_key;
    (!is_masked(key) && integration.former_key_until.is_none()).then_some(key)
}

fn is_masked(routing_key: &str) -> bool {
    !routing_key.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// Looks up a service's routing key. A user who is not allowed to see the key gets a masked version of it. The
/// server accepts a masked key for testing events.
///
/// # Errors
/// Returns an error if `name` does not match exactly one service, if the service has no integration, or if the
/// request fails.
pub async fn routing_key(client: &Client, name: &str) -> Result<String, Error> {
    Ok(find_service(client, name).await?.1.integration_key)
}

/// Whether the named service is disabled, and therefore drops its events.
///
/// # Errors
/// Returns an error if the service lookup fails, as described for [`routing_key`].
pub async fn is_disabled(client: &Client, name: &str) -> Result<bool, Error> {
    Ok(named_service(client, name).await?.status == "disabled")
}

/// Whether the named service has Events API v2 integrations besides the one that receives the events which name it.
///
/// # Errors
/// Returns an error if the service lookup fails, as described for [`routing_key`].
pub async fn has_several_keys(client: &Client, name: &str) -> Result<bool, Error> {
    let service = named_service(client, name).await?;
    let integrations = service.integrations.iter().filter_map(Linked::object);
    Ok(integrations.filter(|integration| integration.head.kind == EVENTS_V2).count() > 1)
}

async fn list_services(client: &Client) -> Result<Vec<Typed<Service>>, Error> {
    client.require_token()?;
    client.all(&endpoints::LIST_SERVICES.call().with(param::INCLUDE, "integrations")).await
}

pub(crate) async fn named_service(client: &Client, name: &str) -> Result<Typed<Service>, Error> {
    select_service(&list_services(client).await?, name).cloned()
}

fn select_service<'a>(services: &'a [Typed<Service>], name: &str) -> Result<&'a Typed<Service>, Error> {
    match names::find(services, without_kind(name)) {
        NameMatch::Exact(service) | NameMatch::Partial(service) => Ok(service),
        NameMatch::Ambiguous(several) => {
            let candidate = |service: &&Typed<Service>| format!("{} {}", service.head.id, service.name);
            let candidates = several.iter().map(candidate).collect();
            Err(Error::Ambiguous { name: name.to_owned(), candidates })
        }
        NameMatch::NoMatch => {
            let suggestion = names::suggest(name, services.iter().map(|service| service.name.as_str()));
            let suggestion =
                suggestion.map(|suggestion| format!("; did you mean `{suggestion}`?")).unwrap_or_default();
            let message = format!("service `{name}` not found{suggestion}");
            Err(Error::NotFound { message, path: "/services".to_owned(), is_unknown_path: false })
        }
    }
}

fn without_kind(name: &str) -> &str {
    name.strip_prefix("service/").unwrap_or(name)
}

/// Returns a service's ID, and the integration that receives the events which name the service.
async fn find_service(client: &Client, name: &str) -> Result<(String, Integration), Error> {
    let service = named_service(client, name).await?;
    let integrations = service.integrations.iter().filter_map(Linked::object);
    let keyed = integrations.filter(|integration| !integration.integration_key.is_empty());
    let integration = keyed
        .min_by_key(|integration| integration.head.kind != EVENTS_V2)
        .ok_or_else(|| Error::NoIntegration { service: service.name.clone() })?;
    Ok((service.head.id.clone(), integration.clone()))
}

/// Sends an Events API v2 event, and returns once the server has stored it durably.
///
/// The event is retried while the server is unavailable, so it must have a dedup key. `id` is the idempotency key,
/// and must be the same every time this event is sent. Otherwise, a retry after a lost response could trigger an
/// alert for a problem that has already been resolved.
///
/// # Errors
/// Returns an error if the request fails or the server rejects the event.
pub async fn enqueue(client: &Client, id: &str, event: &Value) -> Result<Value, Error> {
    enqueue_dated(client, id, event, EventTime::New(client.clock().now())).await
}

/// Like [`enqueue`], for an event that was created earlier. The server ignores a delayed resolve whose alert has been
/// triggered since then.
pub(crate) async fn enqueue_dated(
    client: &Client,
    id: &str,
    event: &Value,
    time: EventTime,
) -> Result<Value, Error> {
    if let Some(key) = event["heartbeat"].as_str() {
        return ping(client, key, event).await;
    }
    // Even a new trigger says when it was created, because a frozen server may accept it much later.
    let triggered_at = event["payload"]["timestamp"].as_str().and_then(Timestamp::parse);
    let request = Request {
        event_time: Some(triggered_at.map_or(time, EventTime::Dated)),
        repeatable: true,
        event_id: Some(id.to_owned()),
        ..request(client, event).await?
    };
    let response = client.send(&request).await?;
    if response.status != 202 {
        // Only 202 means that the event was stored. Any other success status may have come from a proxy.
        let reason = format!("expected status 202, got {}", response.status);
        return Err(Error::InvalidResponse { url: response.url, reason });
    }
    response.json()
}

/// Builds the request that sends an event, looking up the event's service if it names one.
///
/// # Errors
/// Returns an error if the service lookup fails, as described for [`routing_key`].
pub async fn request(client: &Client, event: &Value) -> Result<Request, Error> {
    let mut event = event.clone();
    let mut service_without_key = None;
    if let Some(service) = event.as_object_mut().and_then(|event| event.remove(SERVICE_FIELD)) {
        let (service, integration) = find_service(client, service.as_str().unwrap_or_default()).await?;
        let key = integration.integration_key;
        if is_masked(&key) {
            service_without_key = Some(service);
        } else {
            event["routing_key"] = key.into();
        }
    }
    let call = match service_without_key {
        Some(service) => endpoints::SEND_SERVICE_EVENT.forward_to(&service, event),
        None => endpoints::SEND_EVENT.forward(event),
    };
    Ok(Request::from(&call))
}

/// Sends a heartbeat ping. Pings are stored in the spool as events with the fields `heartbeat`, `path`, `at` and
/// `detail`.
async fn ping(client: &Client, key: &str, event: &Value) -> Result<Value, Error> {
    let signal = event["path"].as_str().unwrap_or("success");
    let mut call = endpoints::PING_HEARTBEAT.send_to((key, signal), Some(event["detail"].clone()));
    if let Some(at) = event["at"].as_str() {
        call = call.with(param::AT, at);
    }
    client.call(&call).await?.json()
}
