//! Validates webhook subscriptions.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;

use crate::command::stored_object::StoredObject;
use crate::decide::configuration::object::ObjectRules;
use crate::id::{ObjectId, ServiceId, TeamId};
use crate::incident::event_type::EventType;
use crate::notification::webhook::{
    COUNT_MAX, EVENT_NAME_BYTES_MAX, EVENTS_MAX, HEADERS_MAX, OTHER_EVENTS, PER_SCOPE_MAX, RESERVED_HEADERS,
    Scope, WebhookSubscription,
};
use crate::object::validation::{Errors, TEXT_MAX};
use crate::state::State;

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
        let others = state.webhooks.values().filter(|other| other.scope == self.scope && other.id != id);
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

impl WebhookSubscription {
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
            errors.unless(!RESERVED_HEADERS.contains(&&*folded), || {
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
