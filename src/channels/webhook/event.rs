//! Converts a message to the V3 event that is sent to a webhook.

use std::sync::Arc;

use pd_base::details::one_line;
use pd_base::text::truncate;
use pd_base::time::Timestamp;
use pd_domain::access::actor::Agent;
use pd_domain::id::{TeamId, UserId};
use pd_domain::incident::event_type::EventType;
use pd_domain::incident::responder::ResponderReply;
use pd_domain::incident::{Incident, LogEntryKind};
use pd_domain::notification::purpose::Purpose;
use pd_pipeline::notify::transport::{AboutEntry, AboutIncident, Message, MessageKind};
use pd_wire::event::Enqueue;
use pd_wire::rest::incident::ConferenceBridge;
use pd_wire::webhook;

use crate::event_details::event_details;
use crate::summary::{confirm_url, notice_line};
use crate::text::lines;

/// Maximum number of assignees. Together with the limits below, this keeps a body within `BODY_BYTES_MAX`.
const ASSIGNEES_MAX: usize = 20;
const TEAMS_MAX: usize = 5;
const TEXT_CHARS_MAX: usize = 1024;
const NAME_CHARS_MAX: usize = 255;
/// Maximum size of the event details.
const DETAILS_BYTES_MAX: usize = 16 * 1024;
const UPDATE_CHARS_MAX: usize = 4096;
const TYPICAL_BODY_BYTES: usize = 2048;

/// Returns the message's stable ID. To be unique across installations, it includes the incident's ID, or the
/// recipient's ID if there is no incident.
pub(super) fn message_id(message: &Message) -> String {
    let about = message.about().first().map(|about| about.id.clone());
    format!("{}-{}", about.unwrap_or_else(|| message.to.recipient.to_string()), message.id_text())
}

/// Returns the event ID, which is the same for every receiver of the event.
fn id(message: &Message, about: &AboutIncident) -> String {
    let Purpose::Event(event) = about.purpose else { return message_id(message) };
    if let Some(at) = event.at {
        return format!("{}-{}-{}-{}", about.id, event.entry, at.as_millis(), event.part);
    }
    let entry = about.entry.as_ref().map_or(&about.id, |about| &about.id);
    let epoch = message.id.map_or(0, |id| id.page().epoch());
    format!("{entry}-{epoch}-{}", event.part)
}

/// Builds the body for a message that is not about an incident, such as a test.
pub(super) fn ping(message: &Message) -> webhook::Body {
    let text = match &message.kind {
        MessageKind::Shift(_) | MessageKind::OptedOut | MessageKind::Notice(_) => notice_line(message),
        _ if confirm_url(message).is_some() => notice_line(message),
        MessageKind::Incidents(_) | MessageKind::Test { .. } => "Hello from pd!".to_owned(),
    };
    let details = match &message.kind {
        MessageKind::Notice(notice) if !notice.lines.is_empty() => {
            Some(cut(&notice.lines.join("\n"), UPDATE_CHARS_MAX))
        }
        _ => None,
    };
    webhook::Body {
        event: webhook::Event {
            id: message_id(message),
            event_type: "pagey.ping".to_owned(),
            resource_type: "pagey".to_owned(),
            occurred_at: message.at.to_iso_millis(),
            agent: None,
            client: None,
            data: webhook::Data::Ping(webhook::Ping { message: text, details, kind: "ping".to_owned() }),
        },
    }
}

/// Returns the body for an incident, serialized as JSON.
pub(super) fn body(message: &Message, about: &AboutIncident) -> Vec<u8> {
    let mut full = with_details(message, about);
    let bytes = json(&full);
    // JSON escaping can push the body over the limit. Drop the details rather than risk a receiver rejecting the
    // page.
    if let webhook::Data::Incident(incident) = &mut full.event.data
        && bytes.len() > webhook::BODY_BYTES_MAX
    {
        incident.body = None;
        return json(&full);
    }
    bytes
}

pub(super) fn json(body: &webhook::Body) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(TYPICAL_BODY_BYTES);
    serde_json::to_writer(&mut bytes, body).expect("a body has string keys");
    bytes
}

fn with_details(message: &Message, about: &AboutIncident) -> webhook::Body {
    webhook::Body {
        event: webhook::Event {
            id: id(message, about),
            event_type: event_type(about),
            resource_type: "incident".to_owned(),
            occurred_at: occurred_at(message, about).to_iso_millis(),
            agent: agent(message, about),
            client: client(about),
            data: data(message, about),
        },
    }
}

/// Returns the client name that is reported in the incident's most informative event.
fn client(about: &AboutIncident) -> Option<webhook::Client> {
    let event: Enqueue<'_> = serde_json::from_str(&about.events.first()?.body).ok()?;
    let name = one_line(event.client?.as_str());
    (!name.is_empty()).then(|| webhook::Client { name: cut(&name, NAME_CHARS_MAX) })
}

/// Returns the description of a manually opened incident, followed by the details of its latest events.
fn incident_body(about: &AboutIncident) -> Option<webhook::IncidentBody> {
    let description = about.incident.details.as_deref().map(lines);
    let events = event_details(about, &mut { DETAILS_BYTES_MAX }).into_iter().map(|details| {
        let more = (details.left_out > 0).then(|| format!("… and {} more lines", details.left_out));
        let heading = Some(details.heading(&about.incident.title).to_owned()).filter(|text| !text.is_empty());
        heading.into_iter().chain(details.lines).chain(more).collect::<Vec<_>>().join("\n")
    });
    let details = description.into_iter().chain(events).collect::<Vec<_>>().join("\n\n");
    (!details.is_empty()).then(|| webhook::IncidentBody { kind: "incident_body".to_owned(), details })
}

/// Returns the PagerDuty event type for the notification's purpose. PagerDuty has no type for reminders, so a
/// reminder's type is derived from the incident's status.
fn event_type(about: &AboutIncident) -> String {
    let what: &str = match about.purpose {
        Purpose::Event(event) => event.what.into(),
        Purpose::Triggered
        | Purpose::Reminder
        | Purpose::Ping
        | Purpose::StatusChange
        | Purpose::Post
        | Purpose::Shift(_)
        | Purpose::OptedOut
        | Purpose::Notice(_) => about.incident.status.as_str(),
        Purpose::Escalated => "escalated",
        Purpose::Unacknowledged => "unacknowledged",
        Purpose::Reassigned if about.incident.was_reassigned() => "reassigned",
        // The incident was opened with assignees, as by `pd page`, so it is new to the receiver.
        Purpose::Reassigned => about.incident.status.as_str(),
        Purpose::Reopened => "reopened",
        Purpose::Responder => "responder.added",
        Purpose::StatusUpdate { .. } => "status_update_published",
    };
    format!("incident.{what}")
}

fn occurred_at(message: &Message, about: &AboutIncident) -> Timestamp {
    let incident = &about.incident;
    match about.purpose {
        Purpose::Responder => {
            let request =
                incident.responders.iter().find(|known| Some(known.user) == message.to.recipient.user());
            request.map_or(message.at, |request| request.requested_at)
        }
        Purpose::StatusUpdate { entry } => {
            incident.status_update_entry(entry).map_or(message.at, |entry| entry.at)
        }
        Purpose::Escalated | Purpose::Reassigned => incident
            .assignments
            .iter()
            .map(|assignment| assignment.at)
            .max()
            .unwrap_or(incident.status_changed_at),
        Purpose::Event(_) => about.entry.as_ref().map_or(message.at, |about| about.entry.at),
        Purpose::Triggered
        | Purpose::Reminder
        | Purpose::Unacknowledged
        | Purpose::Reopened
        | Purpose::Ping
        | Purpose::StatusChange
        | Purpose::Post
        | Purpose::Shift(_)
        | Purpose::OptedOut
        | Purpose::Notice(_) => incident.status_changed_at,
    }
}

fn incident_reference(about: &AboutIncident) -> webhook::Reference {
    let title = format!("[#{}] {}", about.incident.number, about.incident.title);
    webhook::Reference {
        html_url: Some(about.html_url.clone()),
        ..reference(base(about), "incident", "incidents", &about.id, &title)
    }
}

fn data(message: &Message, about: &AboutIncident) -> webhook::Data {
    let base = base(about);
    let why = about.explanation.as_deref().unwrap_or_default();
    let incident = || incident_reference(about);
    match about.purpose {
        Purpose::Event(_) => entry_data(about).unwrap_or_else(|| incident_data(about)),
        Purpose::Responder => webhook::Data::Responder(Box::new(webhook::Responder {
            kind: "incident_responder".to_owned(),
            incident: incident(),
            user: reference(base, "user", "users", &message.to.recipient.to_string(), &message.to.name),
            escalation_policy: None,
            message: cut(why, TEXT_CHARS_MAX),
            state: "pending".to_owned(),
        })),
        Purpose::StatusUpdate { .. } => webhook::Data::StatusUpdate(Box::new(webhook::StatusUpdate {
            id: None,
            kind: "incident_status_update".to_owned(),
            incident: incident(),
            message: cut(why, UPDATE_CHARS_MAX),
            trimmed: why.chars().count() > UPDATE_CHARS_MAX,
        })),
        Purpose::Triggered
        | Purpose::Escalated
        | Purpose::Reminder
        | Purpose::Unacknowledged
        | Purpose::Reassigned
        | Purpose::Reopened
        | Purpose::Ping
        | Purpose::StatusChange
        | Purpose::Post
        | Purpose::Shift(_)
        | Purpose::OptedOut
        | Purpose::Notice(_) => incident_data(about),
    }
}

/// Returns the event data for a log entry, or `None` if the entry adds nothing to the incident's own data.
fn entry_data(about: &AboutIncident) -> Option<webhook::Data> {
    let AboutEntry { id, entry, responder, .. } = about.entry.as_ref()?;
    let incident = incident_reference(about);
    let cut_text = |text: &str| (cut(text, UPDATE_CHARS_MAX), text.chars().count() > UPDATE_CHARS_MAX);
    Some(match &entry.what {
        LogEntryKind::Annotated { content, .. } => {
            let (content, trimmed) = cut_text(content);
            let kind = "incident_note".to_owned();
            webhook::Data::Note(Box::new(webhook::Note { id: id.clone(), kind, incident, content, trimmed }))
        }
        LogEntryKind::StatusUpdated { message, .. } => {
            let (message, trimmed) = cut_text(message);
            let id = Some(id.clone());
            let kind = "incident_status_update".to_owned();
            let update = webhook::StatusUpdate { id, kind, incident, message, trimmed };
            webhook::Data::StatusUpdate(Box::new(update))
        }
        _ => {
            let (user, name) = responder.as_ref()?;
            let request = about.incident.responders.iter().find(|known| known.user == *user);
            let reply = match entry.what {
                LogEntryKind::ResponderReplied { reply, .. } => reply,
                _ => ResponderReply::Pending,
            };
            webhook::Data::Responder(Box::new(webhook::Responder {
                kind: "incident_responder".to_owned(),
                incident,
                user: reference(base(about), "user", "users", &user.to_string(), name),
                escalation_policy: None,
                message: request.map(|known| cut(&known.message, TEXT_CHARS_MAX)).unwrap_or_default(),
                state: reply.as_str().to_owned(),
            }))
        }
    })
}

/// Returns the status that the incident had right after the event, even if the status has changed since.
fn status(about: &AboutIncident) -> &'static str {
    let current = about.incident.status.as_str();
    let Purpose::Event(event) = about.purpose else { return current };
    match event.what {
        EventType::Triggered | EventType::Unacknowledged | EventType::Reopened => "triggered",
        EventType::Acknowledged => "acknowledged",
        EventType::Resolved => "resolved",
        EventType::Reassigned
        | EventType::Escalated
        | EventType::Delegated
        | EventType::PriorityUpdated
        | EventType::Annotated
        | EventType::ResponderAdded
        | EventType::ResponderReplied
        | EventType::StatusUpdatePublished => current,
    }
}

fn incident_data(about: &AboutIncident) -> webhook::Data {
    let incident = &about.incident;
    let base = base(about);
    let team = |(id, name): &(TeamId, Arc<str>)| reference(base, "team", "teams", &id.to_string(), name);
    webhook::Data::Incident(Box::new(webhook::Incident {
        id: about.id.clone(),
        kind: "incident".to_owned(),
        self_url: about.self_url.clone(),
        html_url: about.html_url.clone(),
        number: incident.number.get(),
        status: status(about).to_owned(),
        incident_key: key(incident),
        created_at: incident.created_at.to_iso(),
        title: cut(&incident.title, TEXT_CHARS_MAX),
        service: reference(base, "service", "services", &incident.service.to_string(), &about.service_name),
        assignees: assignees(about, base),
        escalation_policy: reference(
            base,
            "escalation_policy",
            "escalation_policies",
            &incident.policy.to_string(),
            &about.policy_name,
        ),
        teams: about.teams.iter().take(TEAMS_MAX).map(team).collect(),
        priority: incident
            .priority
            .map(|priority| unnamed_reference(base, "priority", "priorities", &priority.to_string())),
        urgency: incident.urgency.as_str().to_owned(),
        conference_bridge: incident.conference_bridge.as_ref().map(|bridge| ConferenceBridge {
            conference_number: bridge.number.as_deref().map(str::to_owned),
            conference_url: bridge.url.as_deref().map(str::to_owned),
        }),
        resolve_reason: None,
        incident_type: webhook::IncidentType { name: "incident_default".to_owned() },
        body: incident_body(about),
    }))
}

fn assignees(about: &AboutIncident, base: Option<&str>) -> Vec<webhook::Reference> {
    // A resolved incident has no assignees.
    if status(about) == "resolved" {
        return Vec::new();
    }
    let user = |(id, name): &(UserId, Arc<str>)| reference(base, "user", "users", &id.to_string(), name);
    about.assignees.iter().take(ASSIGNEES_MAX).map(user).collect()
}

fn agent(message: &Message, about: &AboutIncident) -> Option<webhook::Reference> {
    let base = base(about);
    let (agent, name) = match &about.entry {
        Some(about) => (about.entry.agent, about.agent_name.as_ref()),
        None => {
            let request = about.incident.responders.iter().find(|responder| {
                about.purpose == Purpose::Responder && Some(responder.user) == message.to.recipient.user()
            });
            let agent = request.map_or(about.incident.status_changed_by, |responder| responder.requested_by);
            let assignee = about.assignees.iter().find(|(user, _)| Agent::User(*user) == agent);
            (agent, assignee.map(|(_, name)| name))
        }
    };
    match agent {
        Agent::User(id) => Some(match name {
            Some(name) => reference(base, "user", "users", &id.to_string(), name),
            None => unnamed_reference(base, "user", "users", &id.to_string()),
        }),
        Agent::Integration(id) => {
            let path = format!("services/{}/integrations", about.incident.service);
            Some(unnamed_reference(base, "events_api_v2_inbound_integration", &path, &id.to_string()))
        }
        Agent::Service(id) => {
            Some(reference(base, "service", "services", &id.to_string(), &about.service_name))
        }
        Agent::Account => None,
    }
}

/// Returns the incident key. This is the key that was supplied when the incident was opened manually, or else the
/// dedup key of the first alert.
fn key(incident: &Incident) -> Option<String> {
    let alert = || incident.alerts.first().map(|alert| &alert.dedup_key);
    incident.incident_key.as_ref().or_else(alert).map(|key| cut(key.as_str(), TEXT_CHARS_MAX))
}

/// Returns the base URL of the REST API, if it can be derived from the incident's URL.
fn base(about: &AboutIncident) -> Option<&str> {
    about.self_url.strip_suffix(about.id.as_str())?.strip_suffix("/incidents/")
}

fn reference(base: Option<&str>, kind: &str, path: &str, id: &str, name: &str) -> webhook::Reference {
    webhook::Reference { summary: Some(cut(name, NAME_CHARS_MAX)), ..unnamed_reference(base, kind, path, id) }
}

/// A body has several references, so their strings are joined instead of formatted, which allocates only once.
fn unnamed_reference(base: Option<&str>, kind: &str, path: &str, id: &str) -> webhook::Reference {
    webhook::Reference {
        html_url: None,
        id: id.to_owned(),
        self_url: base.map(|base| [base, path, id].join("/")),
        summary: None,
        kind: [kind, "_reference"].concat(),
    }
}

fn cut(text: &str, chars_max: usize) -> String {
    truncate(text, chars_max, "…").into_owned()
}

#[cfg(test)]
mod tests {

    use super::*;
    use pd_pipeline::notify::fixture;

    #[test]
    fn event_matches_pagerduty_v3_webhook_format() {
        let message = fixture::message();
        insta::assert_json_snapshot!(with_details(&message, &message.about()[0]), @r##"
        {
          "event": {
            "id": "Q2QCLW7JVJBWFX-0-12-0",
            "event_type": "incident.triggered",
            "resource_type": "incident",
            "occurred_at": "2026-01-05T07:00:00.250Z",
            "agent": {
              "html_url": null,
              "id": "PINT001",
              "self": "https://pd.example.com/services/PSERV01/integrations/PINT001",
              "summary": null,
              "type": "events_api_v2_inbound_integration_reference"
            },
            "client": null,
            "data": {
              "id": "Q2QCLW7JVJBWFX",
              "type": "incident",
              "self": "https://pd.example.com/incidents/Q2QCLW7JVJBWFX",
              "html_url": "https://pd.example.com/i/7?key=abc&x=1",
              "number": 7,
              "status": "triggered",
              "incident_key": "db1/disk",
              "created_at": "2026-01-05T07:00:00Z",
              "title": "disk full on db1",
              "service": {
                "html_url": null,
                "id": "PSERV01",
                "self": "https://pd.example.com/services/PSERV01",
                "summary": "Shop",
                "type": "service_reference"
              },
              "assignees": [
                {
                  "html_url": null,
                  "id": "PANN001",
                  "self": "https://pd.example.com/users/PANN001",
                  "summary": "Ann Ångström",
                  "type": "user_reference"
                }
              ],
              "escalation_policy": {
                "html_url": null,
                "id": "PPOL001",
                "self": "https://pd.example.com/escalation_policies/PPOL001",
                "summary": "default",
                "type": "escalation_policy_reference"
              },
              "teams": [],
              "priority": null,
              "urgency": "high",
              "conference_bridge": null,
              "resolve_reason": null,
              "incident_type": {
                "name": "incident_default"
              }
            }
          }
        }
        "##);
    }

    #[test]
    fn largest_body_stays_within_size_limit() {
        // Control characters expand the most in JSON, from one byte to six.
        let worst: Arc<str> = "\u{1}".repeat(5000).into();
        let message = fixture::message();
        let mut about = fixture::about(7, &worst);
        about.service_name = worst.clone();
        about.policy_name = worst.clone();
        let user = about.assignees[0].0;
        about.teams = vec![(TeamId::from(user.object_id()), "\u{1}".repeat(100).into()); 10];
        about.assignees = vec![(user, worst); 1000];
        about.self_url = format!("https://{}/incidents/{}", "x".repeat(250), about.id);
        let bytes = body(&message, &about);
        assert!(bytes.len() <= webhook::BODY_BYTES_MAX, "{}", bytes.len());
    }
}
