//! Server administration, configuration export and apply, and account-wide resources.

use std::time::Duration;

use pd_base::access::Access::{Administer, Configure, Observe};
use serde_json::Value;

use crate::configuration::Configuration;
use crate::configuration::{Apply, Plan};
use crate::endpoint::BodyLimit::File;
use crate::endpoint::{Endpoint, Id, Ids, extension, standard};
use crate::param::*;
use crate::rest::audit::Records;
use crate::rest::chat::ChatSetup;
use crate::rest::compat::{Abilities, License, LicenseAllocation, Vendor};
use crate::rest::drill::{Drill, DrillKind, NewDrill};
use crate::rest::email_relay::MailRelay;
use crate::rest::envelope::{Many, One, Paged};
use crate::rest::priority::Priority;
use crate::status::{Format, Health, Status};
use crate::stream::EventStream;

pub static GET_HEALTH: Endpoint<(), (), Health> =
    extension("GET /health", Observe, "Check health").query(&[CHECK]).public().fails_with::<Health>();
pub static GET_OPENAPI: Endpoint<(), (), Value> =
    extension("GET /openapi.json", Observe, "Get the OpenAPI document").public();
pub static GET_STATUS: Endpoint<(), (), One<Status>> =
    extension("GET /status", Observe, "Get the server status");
pub static SET_FORMAT: Endpoint<(), One<Format>, One<Format>> =
    extension("PUT /format", Administer, "Enable a storage format");
pub static STREAM_CHANGES: Endpoint<(), (), EventStream> =
    extension("GET /stream", Observe, "Stream changes");
pub static LIST_AUDIT_RECORDS: Endpoint<(), (), Records> =
    standard("GET /audit/records", Administer, "List audit records").query(&[
        SINCE,
        UNTIL,
        ACTIONS,
        RESOURCE_TYPES,
        CURSOR,
        LIMIT,
    ]);
pub static LIST_EMAIL_RELAYS: Endpoint<(), (), Many<MailRelay>> =
    extension("GET /mail_relays", Observe, "List mail relays");
/// Tests the SMTP relays. Only admins may call this, because the test opens connections and reveals the email
/// configuration.
pub static TEST_EMAIL_RELAYS: Endpoint<(), (), Many<MailRelay>> =
    extension("POST /mail_relays/test", Administer, "Test mail relays");

/// Asks each chat platform whether the app's token works, and which permissions it lacks.
pub static CHECK_CHAT: Endpoint<(), (), One<ChatSetup>> =
    extension("GET /chat", Observe, "Check the chat apps");

pub static EXPORT_CONFIGURATION: Endpoint<(), (), One<Configuration>> =
    extension("GET /configuration", Observe, "Export the configuration").slow();
/// Checks whether an object can be deleted, and fails with the same error as the deletion would. This is a separate
/// endpoint rather than a dry-run parameter of `DELETE`, because a server that did not know the parameter would
/// ignore it and delete the object.
pub static CHECK_DELETION: Endpoint<Ids, (), ()> =
    extension("GET /deletion_checks/{collection}/{id}", Observe, "Check that an object can be deleted")
        .slow();
/// Applies a configuration. The request is safe to repeat, because changes that are already applied are skipped.
pub static APPLY: Endpoint<(), Apply, One<Plan>> =
    extension("POST /configuration", Administer, "Apply a configuration")
        .query(&[FROM_FILE])
        .limit(File)
        .budget(Duration::MAX)
        .repeatable();
pub static APPLY_ON_CALL: Endpoint<(), Apply, One<Plan>> =
    extension("POST /configuration/on_call", Configure, "Apply on-call configuration")
        .query(&[FROM_FILE])
        .limit(File)
        .budget(Duration::MAX)
        .repeatable();
pub static APPLY_WITHOUT_USERS: Endpoint<(), Apply, One<Plan>> =
    extension("POST /configuration/without_users", Configure, "Apply a configuration without users")
        .query(&[FROM_FILE])
        .limit(File)
        .budget(Duration::MAX)
        .repeatable();

pub static LIST_DRILLS: Endpoint<(), (), Many<Drill>> = extension("GET /drills", Observe, "List drills");
pub static LIST_DRILL_KINDS: Endpoint<(), (), Many<DrillKind>> =
    extension("GET /drills/kinds", Observe, "List drill kinds");
pub static START_DRILL: Endpoint<(), One<NewDrill>, One<Drill>> =
    extension("POST /drills", Administer, "Start a drill").status(201);
pub static GET_DRILL: Endpoint<Id, (), One<Drill>> = extension("GET /drills/{id}", Observe, "Get a drill");
pub static STOP_DRILL: Endpoint<Id, (), One<Drill>> =
    extension("PUT /drills/{id}/stop", Administer, "Stop a drill");

pub static LIST_ABILITIES: Endpoint<(), (), Abilities> =
    standard("GET /abilities", Observe, "List abilities");
pub static TEST_ABILITY: Endpoint<Id, (), ()> = standard("GET /abilities/{name}", Observe, "Test an ability");
pub static LIST_LICENSES: Endpoint<(), (), Many<License>> =
    standard("GET /licenses", Observe, "List licenses");
pub static LIST_LICENSE_ALLOCATIONS: Endpoint<(), (), Paged<LicenseAllocation>> =
    standard("GET /license_allocations", Observe, "List license allocations");
pub static GET_USER_LICENSE: Endpoint<Id, (), One<License>> =
    standard("GET /users/{id}/license", Observe, "Get a user license");
pub static LIST_PRIORITIES: Endpoint<(), (), Paged<Priority>> =
    standard("GET /priorities", Observe, "List priorities");
pub static GET_PRIORITY: Endpoint<Id, (), One<Priority>> =
    extension("GET /priorities/{id}", Observe, "Get a priority");
pub static LIST_VENDORS: Endpoint<(), (), Paged<Vendor>> =
    standard("GET /vendors", Observe, "List vendors").query(&[QUERY]);
pub static GET_VENDOR: Endpoint<Id, (), One<Vendor>> = standard("GET /vendors/{id}", Observe, "Get a vendor");
