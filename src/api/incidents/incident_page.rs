//! `/i/<number>`: a read-only page that shows an incident and its timeline, accessed through a signed link.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::{FromRequestParts as _, Path, Request, State as Extract};
use axum::response::{Html, IntoResponse as _, Redirect, Response};
use http::StatusCode;
use pd_base::clock::within;
use pd_base::details::Details;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::command::Operation;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{Alert, Status};
use pd_domain::query::privacy::Viewer;
use pd_pipeline::keyring::links::{LINK_LIFETIME, LinkGrant};
use pd_wire::endpoints;

use super::LoadedIncident;
use super::briefing::Briefing;
use crate::html::{self, Notice, link_headers, notice};
use crate::rest::context::{Api, RequestContext};
use crate::rest::error::ApiResult;
use crate::rest::links::Links;
use crate::rest::query::Query;
use crate::rest::redaction;
use crate::routes::Routes;
use crate::view::View;

#[derive(Template)]
#[template(path = "incident.html")]
struct Page {
    number: IncidentNumber,
    title: String,
    priority: Option<u8>,
    status: &'static str,
    briefing: Briefing,
    /// The URL of the incident in the web app, where a signed-in user can act on it.
    app_page: String,
    urgency: &'static str,
    service: String,
    opened: String,
    responsible: String,
    details: Option<String>,
    /// Details of the alerts' latest events.
    said: Vec<Details>,
    /// The timeline entries, newest first. Each has an ISO 8601 time, a display time, and the text.
    entries: Vec<(String, String, String)>,
}

/// Maximum number of alerts that are shown with details.
const EVENTS_MAX: usize = 20;
/// Maximum size of one event's details, in bytes.
const DETAILS_BYTES_MAX: usize = 128 * 1024;
/// How long to wait for events before showing the page without them.
const EVENTS_WAIT_MAX: Duration = Duration::from_secs(2);

/// `GET /i/{number}?s=…`
pub(crate) async fn page(Extract(api): Extract<Arc<Api>>, request: Request) -> Response {
    let (mut head, _) = request.into_parts();
    let number =
        Path::<u64>::from_request_parts(&mut head, &()).await.ok().map(|Path(n)| IncidentNumber::new(n));
    let query = Query::parse(head.uri.query().unwrap_or(""));
    let signature = query.get("s").unwrap_or("");
    let links = Links::of(&api.deps.settings, &head.uri, &head.headers);
    let Some(number) = number else { return error_page(StatusCode::FORBIDDEN, INVALID_TEXT) };
    // Users who sign in can see the incident for as long as it exists, even if the link is no longer valid.
    let app_page = format!("{}/app/incidents/{number}", links.root());
    let offer_sign_in = |status, text| {
        notice(status, &Notice::new(ERROR_HEADING, text).with_link("Sign in to view it", app_page.clone()))
    };
    let expired = || (link_headers(), Redirect::to(&app_page)).into_response();
    let Some(grant) = api.deps.keyring.read_link(number, signature) else {
        return offer_sign_in(StatusCode::FORBIDDEN, INVALID_TEXT);
    };
    let now = api.deps.clock.now();
    let state = api.deps.incidents.borrow().clone();
    // Do not redirect a revoked link to the web app. Restoring a backup also revokes links, and the incident number
    // may since have been reused for another incident.
    if grant.is_revoked(state.links_revoked_at) {
        return offer_sign_in(StatusCode::GONE, REVOKED_TEXT);
    }
    if grant.expires_at.is_some_and(|at| now >= at) {
        return expired();
    }
    let found = match state.incidents.get(&number) {
        Some(incident) => Some(LoadedIncident::Live(incident.clone())),
        None => match api.deps.archive.get(number).await {
            Ok(closed) => closed.map(|closed| LoadedIncident::Archived(Box::new(closed))),
            Err(_) => {
                return error_page(
                    StatusCode::SERVICE_UNAVAILABLE,
                    "The incident archive is unavailable. Try again later.",
                );
            }
        },
    };
    let gone = || error_page(StatusCode::NOT_FOUND, "This incident has expired.");
    let Some(found) = found else { return gone() };
    if !is_still_valid(&grant, &found, now) {
        return expired();
    }
    let event_details = latest_details(&api, &found, EVENTS_MAX).await;
    // An unknown time zone must not prevent anyone from reading the page.
    let zone = query.zone().ok().flatten().unwrap_or_else(Zone::utc);
    let query = Query::parse(&format!("time_zone={}", zone.name().replace('+', "%2B")));
    let Some(view) = View::new(&api.deps, &state, &links, &query, Viewer::anonymous()) else { return gone() };
    match html::render(&show(
        &View { closed: found.closed(), ..view },
        &found,
        &zone,
        event_details,
        app_page,
    )) {
        Ok(html) => (link_headers(), Html(redaction::redact(&api, html.into()))).into_response(),
        Err(error) => {
            tracing::error!(%error, "failed to render incident page");
            error_page(StatusCode::INTERNAL_SERVER_ERROR, "This page could not be displayed.")
        }
    }
}

const ERROR_HEADING: &str = "Incident unavailable";
const INVALID_TEXT: &str = "This link is invalid. Use the link in your notification, or run pd show.";
/// The message shown for a revoked link. It must reveal nothing about the incident.
const REVOKED_TEXT: &str = "This link was revoked, or the server was restored from a backup. Run `pd open` with the \
 incident number to get a new link, or `pd show` to view the incident in a terminal.";

/// Whether a link is still valid. Once an incident is archived, only links that were created after the archiving
/// are valid.
///
/// Links from the first release have no expiry time. They were created whenever the incident changed, so they
/// expire `LINK_LIFETIME` after the incident's last change.
fn is_still_valid(grant: &LinkGrant, found: &LoadedIncident, now: Timestamp) -> bool {
    if found.closed().is_some() {
        return grant.archived;
    }
    grant.expires_at.is_some() || now.since(found.incident().updated_at) < LINK_LIFETIME
}

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::REVOKE_PAGE_LINKS, revoke_links)
}

/// Revokes all existing links to incident pages.
async fn revoke_links(mut cx: RequestContext) -> ApiResult<()> {
    cx.submit(Operation::RevokeLinks, None).await?;
    Ok(())
}

fn error_page(status: StatusCode, text: &'static str) -> Response {
    notice(status, &Notice::new(ERROR_HEADING, text))
}

/// Returns the details of the latest event for each of the `max` most informative alerts.
pub async fn latest_details(api: &Api, found: &LoadedIncident, max: usize) -> Vec<Details> {
    details_of(api, found, found.incident().most_relevant_alerts(max)).await
}

/// Returns the details of each alert's latest event, skipping events that have no details.
pub async fn details_of(api: &Api, found: &LoadedIncident, alerts: Vec<&Alert>) -> Vec<Details> {
    let mut all_details = Vec::new();
    let reading = async {
        for alert in alerts {
            let archived = found
                .closed()
                .and_then(|closed| closed.events.iter().find(|event| event.address == alert.latest));
            let event = match archived {
                Some(event) => Some(event.clone()),
                None => api.deps.events.event(alert.latest).await.ok().flatten(),
            };
            let details = event.map(|event| Details::from_body(&event.body).truncated(DETAILS_BYTES_MAX));
            all_details.extend(details.filter(|details| !details.is_empty()));
        }
    };
    let _ = within(&*api.deps.clock, EVENTS_WAIT_MAX, reading).await;
    all_details
}

fn show(
    view: &View<'_>,
    found: &LoadedIncident,
    zone: &Zone,
    event_details: Vec<Details>,
    app_page: String,
) -> Page {
    let incident = found.incident();
    let users: Vec<_> = incident.assignments.iter().map(|assignment| assignment.user).collect();
    let status = match incident.status {
        Status::Triggered => "triggered (not acknowledged)",
        Status::Acknowledged => "acknowledged",
        Status::Resolved { .. } => "resolved",
    };
    Page {
        number: incident.number,
        title: incident.title.to_string(),
        priority: view.state.priority_level(incident.priority),
        status,
        briefing: Briefing::new(view, incident, |at| zone.format(at)),
        app_page,
        urgency: incident.urgency.as_str(),
        service: view.name(incident.service).into_owned(),
        opened: zone.format_with_zone(incident.created_at),
        responsible: if incident.is_open() { view.user_names(&users) } else { String::new() },
        details: incident.details.as_deref().map(str::to_owned),
        said: event_details,
        entries: incident
            .log_entries()
            .rev()
            .map(|(_, entry)| (entry.at.to_iso(), zone.format(entry.at), view.entry_text(incident, entry)))
            .collect(),
    }
}
