//! Incidents, with their alerts, notes, responders, status updates and timelines.

use pd_base::access::Access::{Administer, Observe, Respond};

use crate::endpoint::BodyLimit::Document;
use crate::endpoint::{Endpoint, Id, Ids, SelfService, extension, standard};
use crate::param::*;
use crate::rest::alert::{Alert, AlertUpdate};
use crate::rest::analysis::Explanation;
use crate::rest::envelope::{Many, One, Paged};
use crate::rest::event::StoredEvent;
use crate::rest::incident::{BulkSnooze, Incident, IncidentCreate, IncidentUpdate, Merge, Snooze};
use crate::rest::link::{Link, LinkCreate};
use crate::rest::log_entry::{ListedNotification, LogEntry};
use crate::rest::message_preview::MessagePreview;
use crate::rest::note::{Note, NoteCreate};
use crate::rest::overview::Overview;
use crate::rest::page::{PageCreate, SentPage};
use crate::rest::report::Rating;
use crate::rest::responder::{
    RequestCancel, RequestCancelled, RequestCreate, RequestReply, ResponderRequest,
};
use crate::rest::status_update::{
    StatusUpdate, StatusUpdateCreate, Subscriber, Subscribers, Subscription, Unsubscribed,
};
use crate::rest::summary::{IncidentSummary, Postmortem};
use crate::rest::undo::{LastAction, Undo};

const IS_INVOLVED: SelfService =
    SelfService::CheckedByHandler("incidents where the caller is an assignee or requested responder");
const IS_REQUESTED_RESPONDER: SelfService =
    SelfService::CheckedByHandler("responder requests sent to the caller");
const OWN_SUBSCRIPTION: SelfService = SelfService::CheckedByHandler("the caller's own subscription");

pub static LIST_INCIDENTS: Endpoint<(), (), Paged<Incident>> =
    standard("GET /incidents", Observe, "List incidents").query(&[
        STATUSES,
        URGENCIES,
        PRIORITY_IDS,
        SERVICE_IDS,
        TEAM_IDS,
        USER_IDS,
        INVOLVED,
        INCIDENT_KEY,
        WAIT_FOR_EVENTS,
        HELD,
        SINCE,
        UNTIL,
        DATE_RANGE,
        SORT_INCIDENTS,
        ORDER,
        INCLUDE,
        TIME_ZONE,
    ]);
pub static CREATE_INCIDENT: Endpoint<(), One<IncidentCreate>, One<Incident>> =
    standard("POST /incidents", Respond, "Create an incident").limit(Document).status(201);
pub static UPDATE_INCIDENTS: Endpoint<(), Many<IncidentUpdate>, Paged<Incident>> =
    standard("PUT /incidents", Respond, "Update several incidents").limit(Document).or_self(IS_INVOLVED);
pub static GET_INCIDENT: Endpoint<Id, (), One<Incident>> =
    standard("GET /incidents/{id}", Observe, "Get an incident").query(&[INCLUDE, TIME_ZONE]);
pub static UPDATE_INCIDENT: Endpoint<Id, One<IncidentUpdate>, One<Incident>> =
    standard("PUT /incidents/{id}", Respond, "Update an incident").limit(Document).or_self(IS_INVOLVED);
pub static SEND_PAGE: Endpoint<(), One<PageCreate>, One<SentPage>> =
    extension("POST /pages", Respond, "Page a user, team or service").limit(Document).status(201);
pub static GET_INCIDENT_SUMMARY: Endpoint<Id, (), One<IncidentSummary>> =
    extension("GET /incidents/{id}/summary", Observe, "Summarize an incident");
pub static GET_POSTMORTEM: Endpoint<Id, (), One<Postmortem>> =
    extension("GET /incidents/{id}/postmortem", Observe, "Draft a postmortem").query(&[TIME_ZONE]).slow();
pub static GET_OVERVIEW: Endpoint<(), (), One<Overview>> =
    extension("GET /overview", Observe, "Get your shifts and incidents");
pub static LIST_INCIDENT_EVENTS: Endpoint<Id, (), Paged<StoredEvent>> =
    extension("GET /incidents/{id}/events", Observe, "List incident events");
pub static SNOOZE_INCIDENT: Endpoint<Id, Snooze, One<Incident>> =
    standard("POST /incidents/{id}/snooze", Respond, "Snooze an incident").status(201).or_self(IS_INVOLVED);
pub static SNOOZE_INCIDENTS: Endpoint<(), BulkSnooze, Paged<Incident>> =
    extension("POST /incidents/snooze", Respond, "Snooze several incidents")
        .limit(Document)
        .or_self(IS_INVOLVED);
pub static MERGE_INCIDENTS: Endpoint<Id, Merge, One<Incident>> =
    standard("PUT /incidents/{id}/merge", Respond, "Merge incidents").limit(Document);
/// Asks for a Slack channel for the incident, and for an invitation to it. The channel is created in the background,
/// and then appears among the incident's links.
pub static REQUEST_INCIDENT_CHANNEL: Endpoint<Id, (), ()> =
    extension("POST /incidents/{id}/channel", Respond, "Request an incident channel").or_self(IS_INVOLVED);
pub static RATE_INCIDENT: Endpoint<Id, One<Rating>, One<Rating>> =
    extension("PUT /incidents/{id}/rating", Respond, "Rate an incident").or_self(IS_INVOLVED);
pub static EXPLAIN_INCIDENT: Endpoint<Id, (), One<Explanation>> =
    extension("GET /incidents/{id}/explanation", Observe, "Explain who was paged").query(&[TIME_ZONE]).slow();
/// Previews an incident's notifications. This requires `Respond` access, because a preview contains working links
/// that act on the caller's behalf, as a real notification does.
pub static PREVIEW_MESSAGES: Endpoint<Id, (), Many<MessagePreview>> =
    extension("GET /incidents/{id}/message_preview", Respond, "Preview notifications")
        .query(&[CHANNEL])
        .slow();
pub static REVOKE_PAGE_LINKS: Endpoint<(), (), ()> =
    extension("DELETE /page_links", Administer, "Revoke incident page links");
pub static GET_LAST_ACTION: Endpoint<(), (), One<LastAction>> =
    extension("GET /undo", Observe, "Get your last action");
pub static UNDO: Endpoint<(), (), One<Undo>> = extension("POST /undo", Respond, "Undo your last action");

pub static LIST_NOTES: Endpoint<Id, (), Many<Note>> =
    standard("GET /incidents/{id}/notes", Observe, "List notes");
pub static CREATE_NOTE: Endpoint<Id, One<NoteCreate>, One<Note>> =
    standard("POST /incidents/{id}/notes", Respond, "Create a note").limit(Document).or_self(IS_INVOLVED);
pub static UPDATE_NOTE: Endpoint<Ids, One<NoteCreate>, One<Note>> =
    standard("PUT /incidents/{id}/notes/{note_id}", Respond, "Update a note").limit(Document);
pub static DELETE_NOTE: Endpoint<Ids, (), ()> =
    standard("DELETE /incidents/{id}/notes/{note_id}", Respond, "Delete a note");
pub static LIST_LINKS: Endpoint<Id, (), Many<Link>> =
    extension("GET /incidents/{id}/links", Observe, "List links");
pub static CREATE_LINK: Endpoint<Id, One<LinkCreate>, One<Link>> =
    extension("POST /incidents/{id}/links", Respond, "Create a link").limit(Document).status(201);
pub static DELETE_LINK: Endpoint<Ids, (), ()> =
    extension("DELETE /incidents/{id}/links/{link_id}", Respond, "Delete a link");

pub static REQUEST_RESPONDERS: Endpoint<Id, RequestCreate, One<ResponderRequest>> =
    standard("POST /incidents/{id}/responder_requests", Respond, "Request responders").limit(Document);
pub static CANCEL_RESPONDER_REQUEST: Endpoint<Id, RequestCancel, RequestCancelled> =
    standard("PUT /incidents/{id}/responder_requests/cancel", Respond, "Cancel a responder request")
        .limit(Document);
pub static REPLY_TO_RESPONDER_REQUEST: Endpoint<Id, RequestReply, One<ResponderRequest>> =
    extension("PUT /incidents/{id}/responder_requests/reply", Respond, "Reply to a responder request")
        .limit(Document)
        .or_self(IS_REQUESTED_RESPONDER);
pub static LIST_STATUS_UPDATES: Endpoint<Id, (), Many<StatusUpdate>> =
    extension("GET /incidents/{id}/status_updates", Observe, "List status updates");
pub static CREATE_STATUS_UPDATE: Endpoint<Id, StatusUpdateCreate, One<StatusUpdate>> =
    standard("POST /incidents/{id}/status_updates", Respond, "Create a status update").limit(Document);
pub static LIST_SUBSCRIBERS: Endpoint<Id, (), Paged<Subscriber>> =
    standard("GET /incidents/{id}/status_updates/subscribers", Observe, "List subscribers");
pub static ADD_SUBSCRIBERS: Endpoint<Id, Subscribers, Many<Subscription>> =
    standard("POST /incidents/{id}/status_updates/subscribers", Respond, "Add subscribers")
        .limit(Document)
        .or_self(OWN_SUBSCRIPTION);
pub static REMOVE_SUBSCRIBERS: Endpoint<Id, Subscribers, Unsubscribed> =
    standard("POST /incidents/{id}/status_updates/unsubscribe", Respond, "Remove subscribers")
        .limit(Document)
        .or_self(OWN_SUBSCRIPTION);

pub static LIST_ALERTS: Endpoint<Id, (), Paged<Alert>> =
    standard("GET /incidents/{id}/alerts", Observe, "List alerts").query(&[
        ALERT_KEY,
        STATUSES,
        SORT_ALERTS,
        INCLUDE,
    ]);
pub static UPDATE_ALERTS: Endpoint<Id, Many<AlertUpdate>, Paged<Alert>> =
    standard("PUT /incidents/{id}/alerts", Respond, "Update several alerts").limit(Document);
pub static GET_ALERT: Endpoint<Ids, (), One<Alert>> =
    standard("GET /incidents/{id}/alerts/{alert_id}", Observe, "Get an alert");
pub static UPDATE_ALERT: Endpoint<Ids, One<AlertUpdate>, One<Alert>> =
    standard("PUT /incidents/{id}/alerts/{alert_id}", Respond, "Update an alert").limit(Document);

pub static LIST_LOG_ENTRIES: Endpoint<(), (), Paged<LogEntry>> =
    standard("GET /log_entries", Observe, "List log entries")
        .query(&[IS_OVERVIEW, SINCE, UNTIL, TEAM_IDS, INCLUDE, TIME_ZONE, CURSOR])
        .slow();
pub static GET_LOG_ENTRY: Endpoint<Id, (), One<LogEntry>> =
    standard("GET /log_entries/{id}", Observe, "Get a log entry").query(&[INCLUDE, TIME_ZONE]);
pub static LIST_INCIDENT_LOG_ENTRIES: Endpoint<Id, (), Paged<LogEntry>> =
    standard("GET /incidents/{id}/log_entries", Observe, "List incident log entries").query(&[
        IS_OVERVIEW,
        SINCE,
        UNTIL,
        INCLUDE,
        TIME_ZONE,
    ]);
pub static LIST_USER_LOG_ENTRIES: Endpoint<Id, (), Paged<LogEntry>> =
    extension("GET /users/{id}/log_entries", Observe, "List user log entries")
        .query(&[IS_OVERVIEW, SINCE, UNTIL, INCLUDE, TIME_ZONE, CURSOR])
        .slow();
pub static LIST_NOTIFICATIONS: Endpoint<(), (), Paged<ListedNotification>> =
    standard("GET /notifications", Observe, "List notifications")
        .query(&[NOTIFICATION_TYPE, IS_OVERVIEW, SINCE, UNTIL, TIME_ZONE, CURSOR])
        .slow();
