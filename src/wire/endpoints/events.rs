//! Events, change events and heartbeat pings.

use pd_base::access::Access::{Observe, Respond};
use serde_json::Value;

use crate::endpoint::BodyLimit::{Document, File};
use crate::endpoint::{Endpoint, Id, Ids, extension, standard};
use crate::event::{Enqueue, EventResponse, ServiceMatch, ServiceQuery};
use crate::param::*;
use crate::rest::change_event::{ChangeEvent, NewChangeEvent};
use crate::rest::envelope::{Many, One, Paged};
use crate::rest::integration::IncomingMail;

pub static SEND_EVENT: Endpoint<(), Enqueue<'static>, EventResponse> =
    standard("POST /v2/enqueue", Observe, "Send an event").public().status(202).fails_with::<EventResponse>();
pub static SEND_SERVICE_EVENT: Endpoint<Id, Enqueue<'static>, EventResponse> =
    extension("POST /services/{id}/events", Respond, "Send an event without a routing key")
        .limit(Document)
        .status(202)
        .fails_with::<Value>();
/// Lets a client that has no token keep an alert's events in order, if only some of them name the service.
pub static MATCH_SERVICE: Endpoint<(), ServiceQuery, ServiceMatch> =
    extension("POST /v2/match_service", Observe, "Check whether a routing key belongs to a service")
        .public()
        .fails_with::<EventResponse>()
        .repeatable();
pub static SEND_EMAIL: Endpoint<(), One<IncomingMail>, ()> =
    extension("POST /mails", Respond, "Send an alert as an email").limit(File);
/// Records a heartbeat ping. The request is safe to repeat, because the server deduplicates pings.
pub static PING_HEARTBEAT: Endpoint<Ids, Option<Value>, EventResponse> =
    extension("POST /heartbeat/{key}/{signal}", Observe, "Ping a heartbeat")
        .query(&[AT])
        .public()
        .fails_with::<EventResponse>()
        .repeatable();

pub static SEND_CHANGE_EVENT: Endpoint<(), NewChangeEvent, Value> =
    standard("POST /v2/change/enqueue", Observe, "Send a change event")
        .public()
        .status(202)
        .fails_with::<Value>();
pub static LIST_CHANGE_EVENTS: Endpoint<(), (), Paged<ChangeEvent>> =
    standard("GET /change_events", Observe, "List change events").query(&[
        SINCE,
        UNTIL,
        INTEGRATION_IDS,
        TEAM_IDS,
    ]);
pub static GET_CHANGE_EVENT: Endpoint<Id, (), One<ChangeEvent>> =
    standard("GET /change_events/{id}", Observe, "Get a change event");
pub static LIST_SERVICE_CHANGE_EVENTS: Endpoint<Id, (), Paged<ChangeEvent>> =
    standard("GET /services/{id}/change_events", Observe, "List service change events").query(&[
        SINCE,
        UNTIL,
        INTEGRATION_IDS,
        TEAM_IDS,
    ]);
pub static LIST_RELATED_CHANGE_EVENTS: Endpoint<Id, (), Many<ChangeEvent>> =
    standard("GET /incidents/{id}/related_change_events", Observe, "List related change events");
