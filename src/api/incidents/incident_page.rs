//! `/i/<number>`: one incident and its timeline for people, read-only, behind a signed link.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::{FromRequestParts as _, Path, Request, State as Extract};
use axum::response::{Html, IntoResponse as _, Response};
use http::StatusCode;
use pd_base::clock::within;
use pd_base::details::{Details, Part};
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::access::Access::Administer;
use pd_domain::command::Operation;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::Status;
use pd_domain::privacy::Viewer;
use pd_pipeline::keyring::links::{LINK_LIFETIME, LinkGrant};

use super::LoadedIncident;
use crate::answers::page::notice;
use crate::answers::page_content::Notice;
use crate::html::{self, Reached};
use crate::rest::context::{Api, RequestContext};
use crate::rest::error::Reply;
use crate::rest::links::Links;
use crate::rest::query::Query;
use crate::rest::{redaction, reply};
use crate::routes::Routes;
use crate::view::View;

#[derive(Template)]
#[template(path = "incident.html")]
struct Page {
    number: IncidentNumber,
    title: String,
    status: &'static str,
    urgency: &'static str,
    service: String,
    opened: String,
    responsible: String,
    details: Option<String>,
    /// Details of the alerts' latest events.
    said: Vec<Details>,
    /// Newest first: the time in ISO 8601, the time as shown, and the text.
    entries: Vec<(String, String, String)>,
}

/// Maximum number of alerts that are shown with details.
const EVENTS_MAX: usize = 20;
/// Maximum size of the details of one event.
const DETAILS_BYTES_MAX: usize = 128 * 1024;
/// How long the page waits for events; then it is shown without them.
const EVENTS_WAIT_MAX: Duration = Duration::from_secs(2);

/// `GET /i/{number}?s=…`
pub(crate) async fn page(Extract(api): Extract<Arc<Api>>, request: Request) -> Response {
    let (mut head, _) = request.into_parts();
    let number =
        Path::<u64>::from_request_parts(&mut head, &()).await.ok().map(|Path(n)| IncidentNumber::new(n));
    let query = Query::parse(head.uri.query().unwrap_or(""));
    let signature = query.get("s").unwrap_or("");
    let pass = number.and_then(|number| Some((number, api.deps.keyring.read_link(number, signature)?)));
    let Some((number, pass)) = pass else {
        return error_page(
            StatusCode::FORBIDDEN,
            "This link is not valid. Open the one in the message, or use pd show.",
        );
    };
    let now = api.deps.clock.now();
    let links = Links::of(&api.deps.settings, &head.uri, &head.headers);
    let state = api.deps.incidents.borrow().clone();
    if pass.is_revoked(state.links_revoked_at) || pass.ends_at.is_some_and(|at| now >= at) {
        return error_page(StatusCode::GONE, EXPIRED_TEXT);
    }
    let found = match state.incidents.get(&number) {
        Some(incident) => Some(LoadedIncident::Live(incident.clone())),
        None => match api.deps.archive.get(number).await {
            Ok(closed) => closed.map(|closed| LoadedIncident::Archived(Box::new(closed))),
            Err(_) => {
                return error_page(
                    StatusCode::SERVICE_UNAVAILABLE,
                    "The archive cannot be read. Try again later.",
                );
            }
        },
    };
    let gone = || error_page(StatusCode::NOT_FOUND, "This incident has expired.");
    let Some(found) = found else { return gone() };
    if !is_still_valid(&pass, &found, now) {
        return error_page(StatusCode::GONE, EXPIRED_TEXT);
    }
    let said = latest_details(&api, &found, EVENTS_MAX).await;
    // An unknown zone must not keep anybody from reading.
    let zone = query.zone().ok().flatten().unwrap_or_else(Zone::utc);
    let query = Query::parse(&format!("time_zone={}", zone.name().replace('+', "%2B")));
    let Some(view) = View::new(&api.deps, &state, &links, &query, Viewer::anonymous()) else { return gone() };
    match html::render(&show(&View { closed: found.closed(), ..view }, &found, &zone, said)) {
        Ok(html) => (Reached::ByLink.headers(), Html(redaction::redact(&api, html.into()))).into_response(),
        Err(error) => {
            tracing::error!(%error, "cannot render the page of an incident");
            error_page(StatusCode::INTERNAL_SERVER_ERROR, "The page cannot be shown.")
        }
    }
}

/// Shown for an expired link. It reveals nothing about the incident.
const EXPIRED_TEXT: &str = "This link has expired. Links to incidents work for four weeks, until the incident is archived, or \
                     until all links are revoked. `pd open` with the number of the incident creates a new \
                     one, and `pd show` shows the incident in a terminal.";

/// Whether the incident is still where it was when the link was made: in the state, or in the archive. Links of the
/// first release have no end; they were made when the incident changed, so they expire [`LINK_LIFE`] after its last
/// change.
fn is_still_valid(pass: &LinkGrant, found: &LoadedIncident, now: Timestamp) -> bool {
    if found.closed().is_some() {
        return pass.archived;
    }
    pass.ends_at.is_some() || now.since(found.incident().updated_at) < LINK_LIFETIME
}

pub(crate) fn routes() -> Routes {
    Routes::default().delete("/page_links", Administer, revoke_links)
}

/// Revokes all existing links to incidents' pages.
async fn revoke_links(mut cx: RequestContext) -> Reply {
    cx.submit(Operation::RevokeLinks, None).await?;
    reply::no_content()
}

fn error_page(status: StatusCode, text: &'static str) -> Response {
    notice(status, &Notice::new("This incident cannot be shown", text))
}

/// Details of the latest events of the `max` most informative alerts.
pub(crate) async fn latest_details(api: &Api, found: &LoadedIncident, max: usize) -> Vec<Details> {
    let incident = found.incident();
    let mut said = Vec::new();
    let reading = async {
        for alert in incident.most_relevant_alerts(max) {
            let archived = found
                .closed()
                .and_then(|closed| closed.events.iter().find(|event| event.address == alert.latest));
            let event = match archived {
                Some(event) => Some(event.clone()),
                None => api.deps.events.event(alert.latest).await.ok().flatten(),
            };
            let details = event.map(|event| Details::from_body(&event.body).truncated(DETAILS_BYTES_MAX));
            said.extend(details.filter(|details| !details.is_empty()));
        }
    };
    let _ = within(&*api.deps.clock, EVENTS_WAIT_MAX, reading).await;
    said
}

fn show(view: &View<'_>, found: &LoadedIncident, zone: &Zone, said: Vec<Details>) -> Page {
    let incident = found.incident();
    let users: Vec<_> = incident.assignments.iter().map(|assignment| assignment.user).collect();
    let status = match incident.status {
        Status::Triggered => "triggered: nobody has acknowledged it",
        Status::Acknowledged => "acknowledged",
        Status::Resolved { .. } => "resolved",
    };
    Page {
        number: incident.number,
        title: incident.title.to_string(),
        status,
        urgency: incident.urgency.as_str(),
        service: view.name(incident.service).into_owned(),
        opened: zone.format_with_zone(incident.created_at),
        responsible: if incident.is_open() { view.user_names(&users) } else { String::new() },
        details: incident.details.as_deref().map(str::to_owned),
        said,
        entries: incident
            .log_entries()
            .rev()
            .map(|(_, entry)| (entry.at.to_iso(), zone.format(entry.at), view.entry_text(incident, entry)))
            .collect(),
    }
}
