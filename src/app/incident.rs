//! `/app/incidents/N`: the page for a single incident. On a phone, the summary and primary action are visible
//! without scrolling.

use askama::Template;
use axum::extract::Path;
use pd_api::incidents::briefing::{Briefing, shorten, web_link};
use pd_api::incidents::summary::summarize;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_api::view::timeline_text::{after_colon, agent_name};
use pd_base::details::capitalized;
use pd_domain::access::Access::Observe;
use pd_domain::id::UserId;
use pd_domain::incident::responder::ResponderReply;
use pd_domain::incident::{Incident, LogEntryKind};
use pd_wire::endpoints;
use pd_wire::param::TIME_ZONE;
use pd_wire::rest::envelope::One;
use pd_wire::rest::summary::IncidentSummary;

use super::context::AppContext;
use super::frame::{self, Frame, INCIDENTS};
use super::incident_controls::{Controls, Fields};
use super::incident_details::{self, Alerts, Reasons, Timeline};
use super::picker::{PEOPLE, POLICIES, Suggestions};
use super::row::{Row, name_some};

const NAMES_MAX: usize = 6;
/// Maximum length of the heading, which is about three lines on a phone. A longer title is repeated in full further
/// down.
const HEADING_CHARS_MAX: usize = 60;
/// Maximum size of the excerpt from a responder request. The timeline has the full text.
const REQUEST_BYTES_MAX: usize = 160;
const NOTE_BYTES_MAX: usize = 400;

pub(crate) fn routes() -> Routes {
    Routes::default().get("/app/incidents/{id}", Observe, show)
}

#[derive(Template)]
#[template(path = "incident.html")]
struct IncidentPage<'a> {
    frame: &'a Frame,
    row: Row,
    /// A sentence that says who acknowledged or resolved the incident, and when.
    status: String,
    /// The responder request that the current user has yet to reply to, with its sender and message.
    request: Option<String>,
    briefing: Briefing,
    /// The rest of the summary, as labels and values.
    highlights: Vec<(&'static str, String)>,
    controls: Controls<'a>,
    alerts: Alerts,
    /// Lists of related items, each with its heading.
    related: [(&'static str, Vec<Related>); 3],
    timeline: Timeline,
    facts: Vec<(&'static str, String)>,
    reasons: Vec<Reasons>,
    is_archived: bool,
    suggestions: [Suggestions; 2],
}

/// A link, a recent change or an earlier occurrence.
struct Related {
    text: String,
    href: Option<String>,
    /// The item's description, which may be empty.
    description: String,
}

async fn show(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let found = cx.cx.find(&id).await?;
    let incident = found.incident();
    let explain = endpoints::EXPLAIN_INCIDENT.call_at(&incident.number.to_string());
    let One(explanation) = cx.call(explain.with(TIME_ZONE, cx.reader.zone.name())).await?;
    let mut summary = summarize(&cx.cx, &found).await?;
    let alerts = Alerts::load(&cx, &found, std::mem::take(&mut summary.alert_groups)).await;

    let view = cx.reader.localize(cx.cx.view_of(found.closed())?);
    let title = format!("#{} {}", incident.number, incident.title);
    let frame = Frame { title, ..cx.frame(INCIDENTS, &format!("/{}", incident.number)) };
    let fields = Fields::new(&cx, &view, incident, &summary.audience);
    let wants_full_timeline = cx.cx.query.get("timeline") == Some("full");
    frame::show(&IncidentPage {
        frame: &frame,
        row: Row::new(&view, incident),
        status: capitalized(&cx.reader.status(&view, incident)),
        request: pending_request(&view, incident, cx.user.id),
        briefing: Briefing::new(&view, incident, |at| cx.time(at)),
        highlights: highlights(&view, incident, &summary),
        controls: Controls::new(&cx, incident, &frame, &fields),
        alerts,
        related: [
            ("Links", links(incident)),
            ("Recent changes", changes(&cx, &summary)),
            ("Earlier occurrences", earlier(&cx, &summary)),
        ],
        timeline: Timeline::new(&cx, &view, incident, wants_full_timeline),
        facts: facts(&cx, &view, incident, &summary),
        reasons: incident_details::reasons(&cx, explanation),
        is_archived: found.closed().is_some(),
        suggestions: [PEOPLE.responders(&cx), POLICIES.suggestions(&cx)],
    })
}

/// Describes the pending responder request for this user, if any, as in `ann requested your help: …`.
pub(crate) fn pending_request(view: &View<'_>, incident: &Incident, user: UserId) -> Option<String> {
    let mut responders = incident.responders.iter().filter(|_| incident.is_open());
    let request =
        responders.find(|responder| responder.user == user && responder.reply == ResponderReply::Pending)?;
    let requester = agent_name(view, incident, request.requested_by);
    Some(format!(
        "{requester} requested your help{}",
        after_colon(&shorten(&request.message, REQUEST_BYTES_MAX))
    ))
}

fn highlights(
    view: &View<'_>,
    incident: &Incident,
    summary: &IncidentSummary,
) -> Vec<(&'static str, String)> {
    let mut highlights = if incident.is_open() {
        let assignees = incident.assignments.iter().map(|assignment| view.name(assignment.user).into_owned());
        vec![
            ("Assigned to", name_some(&Vec::from_iter(assignees), NAMES_MAX)),
            ("Responders", name_some(&responders(view, incident), NAMES_MAX)),
        ]
    } else {
        let people = summary.people.iter().map(|person| person.user.name().to_owned());
        vec![
            ("People", name_some(&Vec::from_iter(people), NAMES_MAX)),
            ("Resolution", shorten(summary.resolution.as_deref().unwrap_or_default(), NOTE_BYTES_MAX)),
        ]
    };
    highlights.push(("Description", incident.details.as_deref().unwrap_or_default().to_owned()));
    highlights.retain(|(_, value)| !value.is_empty());
    highlights
}

/// Returns the responders' names, starting with those who have joined.
fn responders(view: &View<'_>, incident: &Incident) -> Vec<String> {
    let mut names = Vec::new();
    for (reply, suffix) in [
        (ResponderReply::Joined, ""),
        (ResponderReply::Pending, " (requested)"),
        (ResponderReply::Declined, " (declined)"),
    ] {
        let matching = incident.responders.iter().filter(|responder| responder.reply == reply);
        names.extend(matching.map(|responder| format!("{}{suffix}", view.name(responder.user))));
    }
    names
}

fn facts(
    cx: &AppContext,
    view: &View<'_>,
    incident: &Incident,
    summary: &IncidentSummary,
) -> Vec<(&'static str, String)> {
    let mut facts = Vec::new();
    if incident.title.chars().count() > HEADING_CHARS_MAX {
        facts.push(("Title", incident.title.to_string()));
    }
    let mut policy = view.name(incident.policy).into_owned();
    let level = view.state.escalation_level(incident);
    if let Some(current) = view.state.policies.get(&incident.policy).filter(|_| level > 0) {
        policy += &format!(", level {level} of {}", current.rules.len());
    }
    facts.push(("Service", view.name(incident.service).into_owned()));
    facts.push(("Policy", policy));
    facts.push(("Opened", cx.time(incident.created_at)));
    if let Some(at) = &summary.first_acknowledged_at {
        facts.push(("Acknowledged", cx.time_of(at)));
    }
    facts
}

fn links(incident: &Incident) -> Vec<Related> {
    let links = incident.timeline.iter().filter_map(|entry| {
        let LogEntryKind::Linked { href, text } = &entry.what else { return None };
        let text = if text.is_empty() { href } else { text };
        Some(Related { text: text.to_string(), href: web_link(href), description: String::new() })
    });
    links.collect()
}

fn changes(cx: &AppContext, summary: &IncidentSummary) -> Vec<Related> {
    let changes = summary.changes.iter().map(|change| Related {
        text: change.summary.clone(),
        href: change.href.as_deref().and_then(web_link),
        description: cx.time_of(&change.made_at),
    });
    changes.collect()
}

fn earlier(cx: &AppContext, summary: &IncidentSummary) -> Vec<Related> {
    let earlier = summary.earlier.iter().map(|earlier| {
        let note = shorten(earlier.note.as_deref().unwrap_or_default(), NOTE_BYTES_MAX);
        Related {
            text: format!("#{} · {}", earlier.incident_number, cx.time_of(&earlier.created_at)),
            href: Some(format!("{}/app/incidents/{}", cx.browser.root(), earlier.incident_number)),
            description: format!("{}{}", earlier.outcome, after_colon(&note)),
        }
    });
    earlier.collect()
}
