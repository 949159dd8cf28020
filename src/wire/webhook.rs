//! PagerDuty-compatible V3 webhooks: the payload, and subscriptions as they appear in the REST API and in
//! configuration files.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rest;

/// Maximum size of a payload. This matches PagerDuty's limit, which receivers may rely on.
pub const BODY_BYTES_MAX: usize = 55 * 1024;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Body {
    pub event: Event,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Event {
    /// The event ID, which is stable across retries. It is also sent in the `X-Webhook-Id` header.
    pub id: String,
    /// The event type, such as `incident.triggered`.
    pub event_type: String,
    /// `incident` for an incident event, or `pagey` for a test message.
    pub resource_type: String,
    /// When the event occurred, in ISO 8601 format with milliseconds.
    pub occurred_at: String,
    /// Who or what caused the event.
    pub agent: Option<Reference>,
    /// The client that sent the event, if it identified itself. `None` is serialized as null, because receivers
    /// expect the field to be present.
    pub client: Option<Client>,
    pub data: Data,
}

/// The subject of an event. The `type` field identifies the variant.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Data {
    /// A user was asked to help.
    Responder(Box<Responder>),
    StatusUpdate(Box<StatusUpdate>),
    Note(Box<Note>),
    /// Any other incident event.
    Incident(Box<Incident>),
    Ping(Ping),
}

/// A responder request.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Responder {
    /// Always `incident_responder`.
    #[serde(rename = "type")]
    pub kind: String,
    pub incident: Reference,
    pub user: Reference,
    /// Always null. A request that is addressed to an escalation policy goes to the policy's on-call users, so it
    /// is reported per user.
    pub escalation_policy: Option<Reference>,
    pub message: String,
    /// `pending`, `joined` or `declined`.
    pub state: String,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct StatusUpdate {
    /// The status update's ID. It is included only in payloads for webhook subscriptions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Always `incident_status_update`.
    #[serde(rename = "type")]
    pub kind: String,
    pub incident: Reference,
    /// The text of the update. In a payload sent to a user, the text also names the author.
    pub message: String,
    /// Whether `message` was truncated to fit the size limit.
    pub trimmed: bool,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Note {
    /// The note's ID in the REST API.
    pub id: String,
    /// Always `incident_note`.
    #[serde(rename = "type")]
    pub kind: String,
    pub incident: Reference,
    pub content: String,
    /// Whether `content` was truncated to fit the size limit.
    pub trimmed: bool,
}

/// A test message, or a notice that is not about an incident.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Ping {
    pub message: String,
    /// A `pd` extension. The rest of a notice, such as what was changed. Omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<String>,
    /// Always `ping`.
    #[serde(rename = "type")]
    pub kind: String,
}

/// A program that sent an event.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Client {
    pub name: String,
}

/// An incident, with fewer fields than in the REST API.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Incident {
    /// The incident ID, which is `Q` followed by 13 characters.
    pub id: String,
    /// Always `incident`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The incident's URL in the REST API.
    #[serde(rename = "self")]
    pub self_url: String,
    /// The incident's URL in the web app.
    pub html_url: String,
    pub number: u64,
    /// `triggered`, `acknowledged` or `resolved`.
    pub status: String,
    /// The key that was provided when the incident was created manually, or the dedup key of its first alert.
    pub incident_key: Option<String>,
    /// When the incident was created, in ISO 8601 format with second precision.
    pub created_at: String,
    /// The incident's title. It never contains a line break.
    pub title: String,
    pub service: Reference,
    pub assignees: Vec<Reference>,
    pub escalation_policy: Reference,
    /// The teams that own the escalation policy.
    pub teams: Vec<Reference>,
    pub priority: Option<Reference>,
    /// `high` or `low`.
    pub urgency: String,
    pub conference_bridge: Option<crate::rest::incident::ConferenceBridge>,
    /// Always null; receivers expect the field.
    pub resolve_reason: Option<Reference>,
    pub incident_type: IncidentType,
    /// The incident's description and the details of its latest events, if any. Omitted if the payload would be too
    /// large.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<IncidentBody>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct IncidentBody {
    /// Always `incident_body`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The incident's details, as multi-line text.
    pub details: String,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct IncidentType {
    /// Always `incident_default`.
    pub name: String,
}

/// A reference to another object.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Reference {
    /// The object's URL in the web app.
    pub html_url: Option<String>,
    pub id: String,
    /// The object's URL in the REST API.
    #[serde(rename = "self")]
    pub self_url: Option<String>,
    /// The object's name, if known.
    pub summary: Option<String>,
    /// The reference type, such as `service_reference`.
    #[serde(rename = "type")]
    pub kind: String,
}

/// A webhook subscription to incident events.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "WebhookSubscription")]
pub struct Subscription {
    #[serde(flatten)]
    pub head: rest::reference::Reference,
    /// Whether events are delivered to this subscription.
    pub active: bool,
    pub description: String,
    pub delivery_method: DeliveryMethod,
    /// The event types to deliver, such as `incident.triggered`.
    pub events: Vec<String>,
    pub filter: Filter,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct DeliveryMethod {
    pub id: String,
    /// Always `http_delivery_method`.
    #[serde(rename = "type")]
    pub kind: String,
    pub url: String,
    /// Additional HTTP headers to send. Their values are redacted.
    pub custom_headers: Vec<Header>,
    /// The secret used to sign payloads. Returned only when the subscription is created.
    pub secret: Option<String>,
    /// Whether delivery is temporarily suspended because requests to the receiver have failed.
    pub temporarily_disabled: bool,
    /// Why the server's configuration does not allow requests to this URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocked_reason: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Header {
    pub name: String,
    #[serde(default)]
    pub value: String,
}

/// Selects the incidents that a subscription receives events for.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "WebhookFilter")]
pub struct Filter {
    /// `account_reference`, `service_reference` or `team_reference`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The ID of the service or team.
    #[serde(default)]
    pub id: Option<String>,
}

/// A request to create or update a webhook subscription.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct SubscriptionUpdate {
    /// PagerDuty requires it; `pd` ignores it.
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub active: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delivery_method: Option<DeliveryMethodUpdate>,
    /// The event types to deliver. Default: all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<FilterUpdate>,
    /// Not supported; must be null.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub oauth_client_id: Option<String>,
}

/// Selects the incidents that a subscription receives events for. It has the same fields as `WebhookFilter`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilterUpdate {
    #[serde(rename = "type")]
    pub kind: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct DeliveryMethodUpdate {
    /// PagerDuty requires it; `pd` ignores it.
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// Replaces all custom headers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom_headers: Option<Vec<Header>>,
    /// The secret used to sign payloads. Generated if omitted when creating a subscription.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

rest::envelope::named! { Kind::Webhook: Subscription, SubscriptionUpdate; }

/// A webhook subscription, identified by its description. If neither `service` nor `team` is set, it receives
/// events for all incidents.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WebhookInFile {
    /// The text that identifies the subscription, such as `tickets`.
    #[serde(default)]
    pub description: String,
    /// The URL that events are posted to.
    pub url: String,
    /// The name of the service whose incident events are delivered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    /// The name of the team whose incident events are delivered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<String>,
    /// The event types to deliver. Default: all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<String>>,
    /// Whether events are delivered. Default: unchanged, or `true` for a new subscription.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub active: Option<bool>,
    /// HTTP headers to send with each request, keyed by name. Never exported. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom_headers: Option<BTreeMap<String, String>>,
    /// The secret used to sign payloads. Never exported. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}
