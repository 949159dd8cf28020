//! Renders the page that a notification links to: one incident with its buttons, or a list of bundled incidents.

use std::sync::Arc;

use askama::Template;
use bytes::Bytes;
use pd_base::details::Details;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::responder::{Responder, ResponderReply};
use pd_domain::incident::{Incident, LogEntry, Status};
use pd_domain::notification::reply::ReplyGrant;
use pd_domain::query::replies::{authorize_reply, may_defer, next_level};
use pd_domain::state::State;
use pd_domain::user::{ContactHealth, Urgency, User};
use pd_pipeline::keyring::reply_tokens::INCIDENTS_MAX;

use super::incident_status::{self, Reader};
use crate::html::{self, Notice};
use crate::incidents::LoadedIncident;
use crate::incidents::briefing::Briefing;
use crate::incidents::incident_page::latest_details;
use crate::rest::context::Api;
use crate::rest::redaction;
use crate::view::View;
use crate::view::timeline_text::{after_colon, agent_name};

/// Limits on how many alerts are shown with details, and on the size of each alert's details. A phone screen has
/// little room, and the full incident page shows the rest.
const EVENTS_MAX: usize = 5;
const DETAILS_BYTES_MAX: usize = 4 * 1024;
const ENTRIES_MAX: usize = 20;

/// A user who presented a valid reply token.
pub(super) struct TokenHolder {
    pub(super) user: Arc<User>,
    pub(super) grant: ReplyGrant,
}

impl TokenHolder {
    /// Returns a token for `incidents` that expires at the same time as the user's current token.
    fn token_for(&self, api: &Api, incidents: Vec<IncidentNumber>) -> String {
        api.deps.keyring.sign_reply_token(&ReplyGrant { incidents, ..self.grant.clone() })
    }

    fn others(&self, api: &Api, state: &State) -> Option<Others> {
        let mut others = state
            .waiting_for(self.user.id)
            .filter(|number| self.grant.incidents.binary_search(number).is_err());
        let first: Vec<_> = others.by_ref().take(INCIDENTS_MAX).collect();
        let text = match first.len() + others.count() {
            0 => return None,
            1 => "1 more incident needs your attention".to_owned(),
            count => format!("{count} more incidents need your attention"),
        };
        Some(Others { text, token: self.token_for(api, first) })
    }
}

/// Incidents that need the reader's attention, other than those shown on the page.
struct Others {
    text: String,
    /// The token for the page that lists these incidents.
    token: String,
}

/// The page for a single incident.
#[derive(Template)]
#[template(path = "answer.html")]
struct IncidentPage {
    heading: String,
    title: String,
    /// The result of pressing a button, if it is not evident from the incident itself.
    said: Option<String>,
    mark: &'static str,
    status: String,
    priority: Option<u8>,
    briefing: Briefing,
    facts: Vec<(&'static str, String)>,
    events: Vec<Details>,
    /// The timeline entries, newest first. Each has an ISO 8601 time, a display time, and the text.
    entries: Vec<(String, String, String)>,
    /// The URL of the page with all details and the complete timeline.
    full_url: String,
    as_of: String,
    /// Identifies the note form, so that a repeated submission is deduplicated.
    form: String,
    buttons: Buttons,
    others: Option<Others>,
}

/// Which buttons to show.
#[derive(Default)]
struct Buttons {
    /// Who requested the reader's help, and why.
    help: Option<String>,
    acknowledge: bool,
    snooze: bool,
    /// The level that is paged next.
    escalate: Option<u8>,
    note: bool,
    resolve: bool,
    /// Whether to ask for a rating. Each user is asked once, and never while the incident is triggered.
    rate: bool,
}

/// The page that lists the incidents in a bundled message.
#[derive(Template)]
#[template(path = "answer_list.html")]
struct ListPage {
    heading: String,
    said: Option<String>,
    /// The number of unacknowledged incidents.
    triggered: usize,
    /// Text that names the unacknowledged P1 incidents.
    including: String,
    rows: Vec<Row>,
    others: Option<Others>,
    as_of: String,
}

struct Row {
    number: IncidentNumber,
    title: String,
    mark: &'static str,
    status: String,
    /// The token for this incident's own page.
    token: String,
}

pub(super) async fn render(
    api: &Api,
    recipient: &TokenHolder,
    reader: &Reader,
    feedback: Option<String>,
) -> Result<Bytes, String> {
    let state = Arc::clone(&api.deps.incidents.borrow());
    let html = match recipient.grant.incidents.as_slice() {
        [] => html::render(&test_page(&state, recipient)),
        [number] => match incident_status::load(&api.deps, &state, *number).await {
            Ok(found) => incident_page(api, &state, recipient, reader, (&found, feedback)).await,
            Err(why) => html::render(&Notice::new(why.heading(), format!("Incident #{number} {why}."))),
        },
        _ => list(api, &state, recipient, reader, feedback),
    }?;
    Ok(redaction::redact(api, html.into()))
}

/// Returns the page that a test message links to. Test messages have no incident to show.
fn test_page(state: &State, recipient: &TokenHolder) -> Notice {
    let user = state.users.get(&recipient.user.id);
    let method = user.and_then(|user| user.contact_method(recipient.grant.contact_method));
    let needs_confirmation =
        |health: &ContactHealth| health.unverified || !health.has_answered_test(recipient.grant.sent_at);
    if method.is_some_and(|method| needs_confirmation(&method.health))
        || state.unanswered_test(recipient.user.id).is_some()
    {
        let button = Some(("Confirm receipt", vec![("choice", "acknowledge".to_owned())]));
        return Notice { button, ..Notice::new("This is a test", "Confirm that pd can reach you here.") };
    }
    Notice::new("Test complete", "pd can reach you here.")
}

async fn incident_page(
    api: &Api,
    state: &State,
    recipient: &TokenHolder,
    reader: &Reader,
    (found, feedback): (&LoadedIncident, Option<String>),
) -> Result<String, String> {
    let events = latest_details(api, found, EVENTS_MAX).await;
    let view = reader.view(&api.deps, state, found.closed()).ok_or("the server is not set up yet")?;
    let incident = found.incident();
    let entry = |(_, entry): (u32, &LogEntry)| {
        (entry.at.to_iso(), reader.time(entry.at, view.now), view.entry_text(incident, entry))
    };
    let page = IncidentPage {
        heading: format!("#{} {}", incident.number, incident.title),
        title: incident.title.to_string(),
        said: feedback,
        mark: status_symbol(&incident.status),
        status: reader.status(&view, incident),
        priority: state.priority_level(incident.priority),
        briefing: Briefing::new(&view, incident, |at| reader.time(at, view.now)),
        facts: facts(&view, incident, reader),
        events: events.into_iter().map(|event| event.truncated(DETAILS_BYTES_MAX)).collect(),
        entries: incident.log_entries().rev().take(ENTRIES_MAX).map(entry).collect(),
        full_url: view.incident_page(incident.number),
        as_of: as_of(&view, reader),
        form: api.deps.ids.uuid(view.now).simple().to_string(),
        others: recipient.others(api, state),
        buttons: match found {
            LoadedIncident::Live(incident) => buttons(&view, state, recipient, incident),
            LoadedIncident::Archived(_) => Buttons::default(),
        },
    };
    html::render(&page)
}

fn facts(view: &View<'_>, incident: &Incident, reader: &Reader) -> Vec<(&'static str, String)> {
    let severity = incident.most_relevant_alerts(1).first().map(|alert| alert.severity().as_str().to_owned());
    let urgency = match incident.urgency {
        Urgency::High => "high",
        Urgency::Low => "low",
    };
    let mut facts = vec![("Service", view.name(incident.service).into_owned())];
    facts.extend(severity.map(|severity| ("Severity", severity)));
    facts.push(("Urgency", urgency.to_owned()));
    facts.push(("Opened", reader.time(incident.created_at, view.now)));
    facts.extend(incident.details.as_deref().map(|details| ("Details", details.to_owned())));
    facts
}

fn buttons(view: &View<'_>, state: &State, recipient: &TokenHolder, incident: &Incident) -> Buttons {
    if authorize_reply(state, &recipient.user, incident).is_err() {
        return Buttons::default();
    }
    let rate = incident.status != Status::Triggered && !incident.ratings().contains_key(&recipient.user.id);
    if !incident.is_open() {
        return Buttons { note: true, rate, ..Buttons::default() };
    }
    let is_pending_request = |responder: &&Responder| {
        responder.user == recipient.user.id && responder.reply == ResponderReply::Pending
    };
    let help = incident.responders.iter().find(is_pending_request).map(|responder| {
        let requester = agent_name(view, incident, responder.requested_by);
        format!("{requester} requested your help{}", after_colon(&responder.message))
    });
    Buttons {
        help,
        acknowledge: incident.status == Status::Triggered,
        snooze: may_defer(recipient.user.id, incident),
        escalate: next_level(state, recipient.user.id, incident),
        note: true,
        resolve: true,
        rate,
    }
}

/// Renders the list of incidents, most important first.
fn list(
    api: &Api,
    state: &State,
    recipient: &TokenHolder,
    reader: &Reader,
    feedback: Option<String>,
) -> Result<String, String> {
    let view = reader.view(&api.deps, state, None).ok_or("the server is not set up yet")?;
    let mut numbers = recipient.grant.incidents.clone();
    numbers.sort_by_cached_key(|number| {
        let rank = state.incidents.get(number).map(|incident| state.rank(incident));
        (rank.is_none(), rank)
    });
    let row = |number: IncidentNumber| {
        let token = recipient.token_for(api, vec![number]);
        let (title, mark, status) = match state.incidents.get(&number) {
            Some(incident) => {
                let priority = state.priority_level(incident.priority).map(|level| format!("P{level} "));
                (
                    priority.unwrap_or_default() + &incident.title,
                    status_symbol(&incident.status),
                    reader.status(&view, incident),
                )
            }
            None => (String::new(), RESOLVED, "resolved and archived".to_owned()),
        };
        Row { number, title, mark, status, token }
    };
    let is_triggered = |number: &&IncidentNumber| {
        state.incidents.get(*number).is_some_and(|incident| incident.status == Status::Triggered)
    };
    let is_p1 = |number: &&IncidentNumber| {
        state
            .incidents
            .get(*number)
            .is_some_and(|incident| state.priority_level(incident.priority) == Some(1))
    };
    let p1_numbers: Vec<_> =
        numbers.iter().filter(is_triggered).filter(is_p1).map(|number| number.get()).collect();
    let page = ListPage {
        including: pd_base::triage::including_p1(&p1_numbers),
        heading: format!("{} incidents", numbers.len()),
        said: feedback,
        triggered: numbers.iter().filter(is_triggered).count(),
        rows: numbers.iter().copied().map(row).collect(),
        others: recipient.others(api, state),
        as_of: as_of(&view, reader),
    };
    html::render(&page)
}

const RESOLVED: &str = "✓";

/// Returns the symbol shown next to the status text, so that the status is visible at a glance and does not depend
/// on color alone.
fn status_symbol(status: &Status) -> &'static str {
    match status {
        Status::Triggered => "●",
        Status::Acknowledged => "◐",
        Status::Resolved { .. } => RESOLVED,
    }
}

fn as_of(view: &View<'_>, reader: &Reader) -> String {
    format!("{}, {}", reader.time(view.now, view.now), reader.zone.name())
}
