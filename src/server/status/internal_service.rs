//! The services that `pd` creates for its own use, and the events that it sends to them through its own intake.

use std::sync::Arc;

use pd_base::ids::Ids;
use pd_base::kind::EVENTS_V2;
use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandOutput, CommandResult, NewIntegration, Operation};
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::{ObjectId, ServiceId};
use pd_domain::service::{Integration, Service};
use pd_domain::state::State;
use pd_pipeline::ingest::{CommandIntake, EventIntake, IncomingEvent, RejectReason};
use serde_json::{Value, json};

pub(crate) struct Trigger<'a> {
    pub(crate) summary: &'a str,
    pub(crate) node: &'a str,
    pub(crate) severity: &'static str,
    pub(crate) class: &'static str,
}

/// Submits a command on behalf of the server.
pub(crate) async fn submit(commands: &CommandIntake, operation: Operation) -> Result<CommandOutput, String> {
    match commands.submit(Actor::SERVER, None, operation).await {
        Ok(CommandResult::Done(output)) => Ok(output),
        Ok(CommandResult::Rejected(rejection)) => Err(rejection.to_string()),
        Err(error) => Err(error.to_string()),
    }
}

/// Submits a command that creates an object on behalf of the server, and returns the object's ID.
pub(crate) async fn create(commands: &CommandIntake, operation: Operation) -> Result<ObjectId, String> {
    match submit(commands, operation).await? {
        CommandOutput::Object(id) => Ok(id),
        other => Err(format!("unexpected result: {other:?}")),
    }
}

pub(crate) fn find_service<'a>(state: &'a State, name: &str) -> Option<&'a Arc<Service>> {
    state.services.values().find(|service| &*service.name == name)
}

/// Returns the first integration of the named service.
pub(crate) fn find_integration<'a>(state: &'a State, service_name: &str) -> Option<&'a Integration> {
    find_service(state, service_name)?.integrations.first()
}

/// Adds an integration with a new routing key to a service.
pub(crate) async fn add_integration(
    commands: &CommandIntake,
    ids: &dyn Ids,
    service: ServiceId,
    name: &str,
) -> Result<(), String> {
    let integration = NewIntegration {
        name: name.into(),
        kind: EVENTS_V2.into(),
        routing_key: RoutingKey::from_random(ids.key()),
        vendor: None,
        setup: Default::default(),
    };
    submit(commands, Operation::CreateIntegration { service, integration: Box::new(integration) })
        .await
        .map(drop)
}

/// Sends an event through this process's own intake. If `trigger` is `None`, the event resolves `dedup_key`.
pub(crate) async fn send_event(
    events: &EventIntake,
    routing_key: RoutingKey,
    dedup_key: &str,
    trigger: Option<&Trigger<'_>>,
) -> Result<(), String> {
    let body = event(routing_key, dedup_key, trigger).to_string().into();
    match events.accept(&IncomingEvent::from_body(body)).await {
        Ok(_) => Ok(()),
        Err(RejectReason::Later(rejected)) => Err(rejected.to_string()),
        Err(RejectReason::Invalid(invalid)) => Err(format!("{invalid:?}")),
    }
}

pub(crate) fn event(routing_key: RoutingKey, dedup_key: &str, trigger: Option<&Trigger<'_>>) -> Value {
    let action = if trigger.is_some() { "trigger" } else { "resolve" };
    let mut event = json!({ "routing_key": routing_key, "event_action": action, "dedup_key": dedup_key });
    if let Some(Trigger { summary, node, severity, class }) = trigger {
        event["payload"] = json!({
            "summary": summary, "source": node, "severity": severity, "component": "pd", "class": class,
        });
    }
    event
}
