//! Webhook subscriptions: URLs that get events of incidents, as in PagerDuty.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::errors::{Errors, TEXT_MAX};
use super::id::{ObjectId, ServiceId, TeamId};
use super::incident::Incident;
use super::incident_event::EventType;
use super::incidents::state::{State, StoredObject};
use super::incidents::table::{Object, ObjectRules, object_fields};
use super::subscriber::{Endpoint, Subscriber};

/// Maximum number for the same service, for the same team, and for the account, as in PagerDuty.
const PER_SCOPE_MAX: usize = 10;
const COUNT_MAX: usize = 2_000;
const EVENTS_MAX: usize = 100;
const EVENT_NAME_BYTES_MAX: usize = 100;
const HEADERS_MAX: usize = 20;

/// Headers that deliveries set themselves.
const OWN_HEADERS: [&str; 8] = [
    "connection",
    "content-length",
    "content-type",
    "host",
    "transfer-encoding",
    "x-pagerduty-signature",
    "x-webhook-id",
    "x-webhook-subscription",
];

/// Beginnings of PagerDuty's other types of events. They can be chosen, and do not happen here.
const OTHER_EVENTS: [&str; 9] = [
    "incident.action_invocation.",
    "incident.conference_bridge.",
    "incident.custom_field_values.",
    "incident.incident_type.",
    "incident.role.",
    "incident.service_updated",
    "incident.task.",
    "incident.workflow.",
    "service.",
];

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct WebhookSubscription {
    pub id: ObjectId,
    /// Identifies it in files. May be empty, and the same as that of others.
    pub description: Arc<str>,
    /// Names of types, such as `incident.triggered`.
    pub events: Vec<Arc<str>>,
    pub scope: Scope,
    #[serde(flatten)]
    pub endpoint: Endpoint,
    pub created_at: Timestamp,
}

/// Whose incidents it gets.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    Account,
    Service(ServiceId),
    /// Those of the escalation policies that the team owns.
    Team(TeamId),
}

impl Scope {
    /// The object that it names.
    fn object(self) -> Option<ObjectId> {
        match self {
            Self::Account => None,
            Self::Service(id) => Some(id.object_id()),
            Self::Team(id) => Some(id.object_id()),
        }
    }
}

impl Object for WebhookSubscription {
    object_fields!(Kind::Webhook, id: ObjectId, name: description, table: webhooks);

    fn references(&self) -> Vec<ObjectId> {
        self.scope.object().into_iter().collect()
    }
}

impl ObjectRules for WebhookSubscription {
    fn count_max(&self) -> usize {
        COUNT_MAX
    }

    fn accept(
        &self,
        state: &State,
        id: ObjectId,
        created_at: Timestamp,
        errors: &mut Errors,
    ) -> Box<StoredObject> {
        errors.text("description", &self.description, TEXT_MAX);
        errors.unless(!self.events.is_empty(), || {
            "events cannot be empty: choose at least one event type".to_owned()
        });
        errors
            .unless(self.events.len() <= EVENTS_MAX, || format!("events: at most {EVENTS_MAX} are allowed"));
        for event in &self.events {
            errors.unless(event.len() <= EVENT_NAME_BYTES_MAX && is_event(event), || {
                format!("events: `{event}` is not one of {}", Self::all_events().join(", "))
            });
        }
        match self.scope {
            Scope::Account => {}
            Scope::Service(id) => {
                errors.unless(state.services.contains_key(&id), || format!("filter: no service with ID {id}"))
            }
            Scope::Team(id) => {
                errors.unless(state.teams.contains_key(&id), || format!("filter: no team with ID {id}"));
            }
        }
        let others = state.webhooks.values().filter(|it| it.scope == self.scope && it.id != id);
        errors.unless(others.count() < PER_SCOPE_MAX, || {
            format!(
                "filter: {PER_SCOPE_MAX} webhook subscriptions already use this filter: delete some first"
            )
        });
        self.check_headers(errors);
        let stored = Self { id, created_at, ..self.clone() };
        Box::new(StoredObject::Webhook(stored))
    }

    fn with_references(&self, ids: &[ObjectId]) -> Box<StoredObject> {
        let scope = match (self.scope, ids.first()) {
            (Scope::Service(_), Some(id)) => Scope::Service(ServiceId::from(*id)),
            (Scope::Team(_), Some(id)) => Scope::Team(TeamId::from(*id)),
            (scope, _) => scope,
        };
        Box::new(StoredObject::Webhook(Self { scope, ..self.clone() }))
    }
}

impl Subscriber for WebhookSubscription {
    fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    fn wants(&self, event: EventType, incident: &Incident, teams: &[TeamId]) -> bool {
        let covers = match self.scope {
            Scope::Account => true,
            Scope::Service(id) => incident.service == id,
            Scope::Team(id) => teams.contains(&id),
        };
        covers && self.events.iter().any(|name| name.strip_prefix("incident.") == Some(event.into()))
    }

    fn with_endpoint(&self, endpoint: Endpoint) -> Box<StoredObject> {
        Box::new(StoredObject::Webhook(Self { endpoint, ..self.clone() }))
    }
}

impl WebhookSubscription {
    /// The names of all types of events that happen here.
    pub fn all_events() -> Vec<Arc<str>> {
        EventType::ALL.iter().map(|event| event.name().into()).collect()
    }

    fn check_headers(&self, errors: &mut Errors) {
        let headers = &self.endpoint.headers;
        errors.unless(headers.len() <= HEADERS_MAX, || {
            format!("custom_headers: too many headers: {} (maximum {HEADERS_MAX})", headers.len())
        });
        let mut seen = BTreeSet::new();
        for (name, _) in headers {
            let folded = name.to_ascii_lowercase();
            let is_token = |c: char| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c);
            errors.unless(!name.is_empty() && name.len() <= 255 && name.chars().all(is_token), || {
                format!("custom_headers: `{name}` is not a valid header name")
            });
            errors.unless(!OWN_HEADERS.contains(&&*folded), || {
                format!("custom_headers: `{name}` is set by pd and cannot be overridden")
            });
            errors.unless(seen.insert(folded), || format!("custom_headers: duplicate header `{name}`"));
        }
    }
}

fn is_event(name: &str) -> bool {
    EventType::ALL.iter().any(|event| event.name() == name)
        || OTHER_EVENTS.iter().any(|other| name.starts_with(other))
}
