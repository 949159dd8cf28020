//! Services, and the resources that turn events into incidents or forward them to other systems.

use pd_base::access::Access::{Configure, Observe};
use serde_json::Value;

use crate::endpoint::BodyLimit::Document;
use crate::endpoint::{Endpoint, Id, Ids, extension, standard};
use crate::param::*;
use crate::rest::analysis::{Simulate, Simulation};
use crate::rest::envelope::{Many, One, Paged};
use crate::rest::event_rule::{EventRule, Route, RouteTest};
use crate::rest::forward::{Forward, ForwardSettings};
use crate::rest::heartbeat::{Heartbeat, HeartbeatUpdate};
use crate::rest::integration::{Arrival, Instructions, Integration, IntegrationUpdate, KeyReplacement};
use crate::rest::maintenance_window::{MaintenanceWindow, WindowUpdate};
use crate::rest::report::{Report, TrialRow};
use crate::rest::service::{Service, ServiceUpdate};
use crate::webhook::{Subscription, SubscriptionUpdate};

pub static LIST_SERVICES: Endpoint<(), (), Paged<Service>> =
    standard("GET /services", Observe, "List services").query(&[
        NAME_OR_KEY,
        NAME,
        IDS,
        TEAM_IDS,
        SORT_BY_NAME,
        INCLUDE,
    ]);
pub static CREATE_SERVICE: Endpoint<(), One<ServiceUpdate>, One<Service>> =
    standard("POST /services", Configure, "Create a service").limit(Document).status(201);
pub static GET_SERVICE: Endpoint<Id, (), One<Service>> =
    standard("GET /services/{id}", Observe, "Get a service").query(&[INCLUDE]);
pub static UPDATE_SERVICE: Endpoint<Id, One<ServiceUpdate>, One<Service>> =
    standard("PUT /services/{id}", Configure, "Update a service").limit(Document);
pub static DELETE_SERVICE: Endpoint<Id, (), ()> =
    standard("DELETE /services/{id}", Configure, "Delete a service");
pub static LIST_GROUPING_SETTINGS: Endpoint<(), (), Value> =
    standard("GET /alert_grouping_settings", Observe, "List alert grouping settings").query(&[
        SERVICE_IDS,
        AFTER,
        LIMIT,
    ]);
pub static GET_GROUPING_SETTING: Endpoint<Id, (), Value> =
    standard("GET /alert_grouping_settings/{id}", Observe, "Get an alert grouping setting");

pub static LIST_INTEGRATIONS: Endpoint<Id, (), Many<Integration>> =
    extension("GET /services/{id}/integrations", Observe, "List integrations");
pub static CREATE_INTEGRATION: Endpoint<Id, One<IntegrationUpdate>, One<Integration>> =
    standard("POST /services/{id}/integrations", Configure, "Create an integration")
        .limit(Document)
        .status(201);
pub static GET_INTEGRATION: Endpoint<Ids, (), One<Integration>> =
    standard("GET /services/{id}/integrations/{integration_id}", Observe, "Get an integration")
        .query(&[INCLUDE]);
pub static UPDATE_INTEGRATION: Endpoint<Ids, One<IntegrationUpdate>, One<Integration>> =
    standard("PUT /services/{id}/integrations/{integration_id}", Configure, "Update an integration")
        .limit(Document)
        .optional_envelope();
pub static DELETE_INTEGRATION: Endpoint<Ids, (), ()> =
    extension("DELETE /services/{id}/integrations/{integration_id}", Configure, "Delete an integration");
pub static GET_INSTRUCTIONS: Endpoint<Ids, (), One<Instructions>> = extension(
    "GET /services/{id}/integrations/{integration_id}/instructions",
    Configure,
    "Get setup instructions",
);
pub static REPLACE_ROUTING_KEY: Endpoint<Ids, One<KeyReplacement>, One<Integration>> =
    extension("POST /services/{id}/integrations/{integration_id}/key", Configure, "Replace a routing key");
pub static LIST_INGEST_RECORDS: Endpoint<(), (), Many<Arrival>> =
    extension("GET /arrivals", Configure, "List recently received payloads").query(&[AFTER, SINCE, SERVICE]);

pub static LIST_GLOBAL_RULES: Endpoint<(), (), Many<EventRule>> =
    extension("GET /event_rules", Observe, "List global event rules").query(&[TEAM_IDS]);
pub static SET_GLOBAL_RULES: Endpoint<(), Many<EventRule>, Many<EventRule>> =
    extension("PUT /event_rules", Configure, "Replace global event rules").limit(Document);
pub static LIST_SERVICE_RULES: Endpoint<Id, (), Many<EventRule>> =
    extension("GET /services/{id}/event_rules", Observe, "List service event rules");
pub static SET_SERVICE_RULES: Endpoint<Id, Many<EventRule>, Many<EventRule>> =
    extension("PUT /services/{id}/event_rules", Configure, "Replace service event rules").limit(Document);
pub static LIST_PAGERDUTY_RULES: Endpoint<Id, (), Value> =
    standard("GET /services/{id}/rules", Observe, "List service rules in PagerDuty format")
        .query(&[LIMIT, OFFSET]);
pub static TEST_ROUTING: Endpoint<(), RouteTest, One<Route>> =
    extension("POST /event_rules/test", Observe, "Test how an event is routed")
        .limit(Document)
        .slow()
        .repeatable();
pub static TRY_RULE: Endpoint<(), One<EventRule>, One<Report<TrialRow>>> =
    extension("POST /event_rules/trial", Configure, "Try a rule on past alerts")
        .query(&[SINCE, UNTIL, SERVICE_IDS])
        .limit(Document)
        .slow();
pub static SIMULATE: Endpoint<(), Simulate, One<Simulation>> =
    extension("POST /simulate", Observe, "Simulate an escalation").limit(Document).slow().repeatable();

pub static LIST_HEARTBEATS: Endpoint<(), (), Paged<Heartbeat>> =
    extension("GET /heartbeats", Observe, "List heartbeats").query(&[QUERY, SERVICE_IDS, TEAM_IDS]);
pub static CREATE_HEARTBEAT: Endpoint<(), One<HeartbeatUpdate>, One<Heartbeat>> =
    extension("POST /heartbeats", Configure, "Create a heartbeat").status(201);
pub static GET_HEARTBEAT: Endpoint<Id, (), One<Heartbeat>> =
    extension("GET /heartbeats/{id}", Observe, "Get a heartbeat");
pub static UPDATE_HEARTBEAT: Endpoint<Id, One<HeartbeatUpdate>, One<Heartbeat>> =
    extension("PUT /heartbeats/{id}", Configure, "Update a heartbeat");
pub static DELETE_HEARTBEAT: Endpoint<Id, (), ()> =
    extension("DELETE /heartbeats/{id}", Configure, "Delete a heartbeat");

pub static LIST_WINDOWS: Endpoint<(), (), Paged<MaintenanceWindow>> =
    standard("GET /maintenance_windows", Observe, "List maintenance windows").query(&[
        QUERY,
        WINDOW_STATE,
        SERVICE_IDS,
        TEAM_IDS,
    ]);
pub static CREATE_WINDOW: Endpoint<(), One<WindowUpdate>, One<MaintenanceWindow>> =
    standard("POST /maintenance_windows", Configure, "Create a maintenance window")
        .limit(Document)
        .status(201);
pub static GET_WINDOW: Endpoint<Id, (), One<MaintenanceWindow>> =
    standard("GET /maintenance_windows/{id}", Observe, "Get a maintenance window");
pub static UPDATE_WINDOW: Endpoint<Id, One<WindowUpdate>, One<MaintenanceWindow>> =
    standard("PUT /maintenance_windows/{id}", Configure, "Update a maintenance window")
        .limit(Document)
        .optional_envelope();
pub static DELETE_WINDOW: Endpoint<Id, (), ()> =
    standard("DELETE /maintenance_windows/{id}", Configure, "Delete a maintenance window");
pub static END_WINDOW: Endpoint<Id, (), One<MaintenanceWindow>> =
    extension("PUT /maintenance_windows/{id}/end", Configure, "End a maintenance window");

pub static LIST_WEBHOOKS: Endpoint<(), (), Paged<Subscription>> =
    standard("GET /webhook_subscriptions", Observe, "List webhooks").query(&[QUERY, FILTER_TYPE, FILTER_ID]);
pub static CREATE_WEBHOOK: Endpoint<(), One<SubscriptionUpdate>, One<Subscription>> =
    standard("POST /webhook_subscriptions", Configure, "Create a webhook").limit(Document).status(201);
pub static GET_WEBHOOK: Endpoint<Id, (), One<Subscription>> =
    standard("GET /webhook_subscriptions/{id}", Observe, "Get a webhook");
pub static UPDATE_WEBHOOK: Endpoint<Id, One<SubscriptionUpdate>, One<Subscription>> =
    standard("PUT /webhook_subscriptions/{id}", Configure, "Update a webhook").limit(Document);
pub static DELETE_WEBHOOK: Endpoint<Id, (), ()> =
    standard("DELETE /webhook_subscriptions/{id}", Configure, "Delete a webhook");
pub static ENABLE_WEBHOOK: Endpoint<Id, (), One<Subscription>> =
    standard("POST /webhook_subscriptions/{id}/enable", Configure, "Enable a webhook");
pub static PING_WEBHOOK: Endpoint<Id, (), ()> =
    standard("POST /webhook_subscriptions/{id}/ping", Configure, "Ping a webhook").status(202);

pub static LIST_FORWARDS: Endpoint<(), (), Paged<Forward>> =
    extension("GET /forwards", Observe, "List forwards").query(&[QUERY, TEAM_IDS]);
pub static CREATE_FORWARD: Endpoint<(), One<ForwardSettings>, One<Forward>> =
    extension("POST /forwards", Configure, "Create a forward").limit(Document).status(201);
pub static GET_FORWARD: Endpoint<Id, (), One<Forward>> =
    extension("GET /forwards/{id}", Observe, "Get a forward");
pub static UPDATE_FORWARD: Endpoint<Id, One<ForwardSettings>, One<Forward>> =
    extension("PUT /forwards/{id}", Configure, "Update a forward").limit(Document);
pub static DELETE_FORWARD: Endpoint<Id, (), ()> =
    extension("DELETE /forwards/{id}", Configure, "Delete a forward");
