//! `/app/incidents/N`: one incident, with all that can be done.

use askama::Template;
use axum::extract::Path;
use pd_base::details::{Details, Part};
use pd_domain::access::Access::{self, Observe};
use pd_domain::incident::Incident;
use pd_domain::responder::Reply as ResponderReply;
use pd_wire::rest::analysis::{Explanation, Person};
use pd_wire::rest::envelope::{Many, One};
use pd_wire::rest::link::Link;

use super::frame::{self, Frame, INCIDENTS};
use super::row::{Choices, Row, Standing, by_name, choices};
use super::visit::Visit;
use crate::incidents::incident_page::latest_details;
use crate::rest::error::Reply;
use crate::routes::Routes;
use crate::view::View;

/// `pd show` has the rest of each.
const ALERTS_MAX: usize = 10;
const EVENTS_MAX: usize = 3;
const DETAILS_BYTES_MAX: usize = 4 * 1024;
const ENTRIES_MAX: usize = 50;
const PEOPLE_MAX: usize = 10;
const REASONS_MAX: usize = 8;

pub(super) fn routes() -> Routes {
    Routes::default().get("/app/incidents/{id}", Observe, show)
}

#[derive(Template)]
#[template(path = "app/incident.html")]
struct Whole {
    frame: Frame,
    it: Row,
    /// How it stands, in a sentence.
    status: String,
    facts: Vec<(&'static str, String)>,
    /// The summary of each, and what else there is to say.
    alerts: Vec<(String, String)>,
    events: Vec<Details>,
    links: Vec<Link>,
    /// The time and the text of each, the latest first.
    entries: Vec<(String, String)>,
    earlier_entries: usize,
    /// A heading, and the reasons; the reader's own come first.
    people: Vec<(String, Vec<(String, String)>)>,
    /// Changes with the incident, so that a note that is sent twice is written once.
    form_id: u32,
    is_open: bool,
    is_archived: bool,
    is_asked: bool,
    is_subscribed: bool,
    can_rate: bool,
    next_level: Option<u8>,
    assignees: [Choices; 2],
    priorities: Vec<(String, String)>,
}

async fn show(visit: Visit, Path(id): Path<String>) -> Reply {
    let found = visit.cx.find(&id).await?;
    let (incident, state, me) = (found.incident(), &visit.cx.state, visit.user.id);
    let One::<Explanation>(mut explanation) =
        visit.get(&format!("/incidents/{}/explanation", incident.number)).await?;
    let Many(links) = visit.get(&format!("/incidents/{}/links", incident.number)).await?;
    let mut events = latest_details(&visit.browser.api, &found, EVENTS_MAX).await;
    events.dedup();
    let view = visit.cx.view_of(found.closed())?;
    explanation.people.sort_by_key(|person| person.user.id != me.as_str());
    let levels = state.policies.get(&incident.policy).map_or(0, |policy| policy.rules.len());
    let entries = incident.timeline.iter().rev().take(ENTRIES_MAX);
    let frame = visit.frame(INCIDENTS, &format!("/{}", incident.number));
    frame::show(&Whole {
        frame: Frame { title: format!("#{} {}", incident.number, incident.title), ..frame },
        it: Row::new(&view, incident),
        status: pd_base::details::capitalised(&visit.reader.status(&view, incident)),
        facts: facts(&visit, &view, incident, levels),
        alerts: alerts(&visit, incident),
        events: events.into_iter().map(|event| event.truncated(DETAILS_BYTES_MAX)).collect(),
        links,
        entries: entries.map(|entry| (visit.time(entry.at), view.entry_text(incident, entry))).collect(),
        earlier_entries: incident.timeline.len().saturating_sub(ENTRIES_MAX),
        people: explanation.people.iter().take(PEOPLE_MAX).map(|person| reasons(&visit, person)).collect(),
        form_id: incident.revision,
        is_open: incident.is_open(),
        is_archived: found.closed().is_some(),
        is_asked: incident.responders.iter().any(|it| it.user == me && it.reply == ResponderReply::Pending),
        is_subscribed: incident.subscribers.contains(&me),
        can_rate: Standing::of(incident) != Standing::Triggered && !incident.ratings().contains_key(&me),
        next_level: Some(incident.escalation.level.saturating_add(1))
            .filter(|level| usize::from(*level) <= levels),
        assignees: [
            choices("People", &state.users, |user| {
                by_name(user).filter(|_| Access::of_role(user.role) >= Access::Respond)
            }),
            choices("Escalation policies", &state.policies, by_name),
        ],
        priorities: view.priorities().into_iter().map(|priority| (priority.head.id, priority.name)).collect(),
    })
}

fn facts(visit: &Visit, view: &View<'_>, incident: &Incident, levels: usize) -> Vec<(&'static str, String)> {
    let level = Some(incident.escalation.level)
        .filter(|level| *level > 0)
        .map(|level| format!(", level {level} of {levels}"));
    let helping =
        incident.responders.iter().filter(|it| it.reply == ResponderReply::Joined).map(|it| it.user);
    let mut facts = vec![
        ("Service", view.name(incident.service).into_owned()),
        ("Policy", format!("{}{}", view.name(incident.policy), level.unwrap_or_default())),
        ("Opened", visit.time(incident.created_at)),
        ("Assigned", view.user_names(&Vec::from_iter(incident.assignments.iter().map(|it| it.user)))),
        ("Helping", view.user_names(&Vec::from_iter(helping))),
        ("Details", incident.details.as_deref().unwrap_or_default().to_owned()),
    ];
    facts.retain(|(_, value)| !value.is_empty());
    facts
}

/// The open ones first.
fn alerts(visit: &Visit, incident: &Incident) -> Vec<(String, String)> {
    let resolved = incident.alerts.iter().filter(|alert| alert.resolved_at.is_some());
    let all =
        incident.most_relevant_alerts(ALERTS_MAX).into_iter().filter(|alert| alert.is_open()).chain(resolved);
    let alert = |alert: &pd_domain::incident::Alert| {
        let times =
            if alert.events > 1 { format!(" · {} times, last", alert.events) } else { " ·".to_owned() };
        let end =
            alert.resolved_at.map(|at| format!(" · ✓ resolved at {}", visit.time(at))).unwrap_or_default();
        let (severity, source, at) =
            (alert.severity().as_str(), &alert.digest.source, visit.time(alert.latest_at));
        (alert.summary().to_owned(), format!("{severity} · {source}{times} at {at}{end}"))
    };
    all.take(ALERTS_MAX).map(alert).collect()
}

fn reasons(visit: &Visit, person: &Person) -> (String, Vec<(String, String)>) {
    let who = if person.user.id == visit.user.id.as_str() {
        "you were".to_owned()
    } else {
        format!("{} was", person.user.name())
    };
    let reasons = person.reasons.iter().take(REASONS_MAX);
    let reasons = reasons.map(|it| {
        (
            it.at.as_deref().map_or_else(|| "now".to_owned(), |at| visit.time_of(at)),
            visit.with_own_times(&it.summary),
        )
    });
    (format!("Why {who}{} paged", if person.paged { "" } else { " not" }), reasons.collect())
}
