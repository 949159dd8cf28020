//! `/app/incidents`: the list, filtered and searched.

use askama::Template;
use axum::extract::Query;
use pd_domain::access::Access::Observe;
use pd_domain::id::{IncidentNumber, ObjectId, TeamId};
use pd_domain::incident::Incident;
use pd_domain::incidents::state::OpenCount;
use pd_store::archive::{self, Sort};
use serde::Deserialize;

use super::frame::{self, Frame, INCIDENTS, Tab, query};
use super::row::{Choices, Row, Standing, by_name, by_need, choices};
use super::visit::Visit;
use crate::rest::error::{Error, Reply};
use crate::routes::Routes;
use crate::view::View;

const PAGE_ROWS: usize = 50;
/// Resolved incidents that are searched, the latest first: each is read from the archive.
const RESOLVED_MAX: usize = 1_000;

pub(super) fn routes() -> Routes {
    Routes::default().get("/app/incidents", Observe, list)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Wanted {
    /// Words that all occur in the number, the title, the service or the assignees.
    q: String,
    /// Empty: all that are open and not held.
    status: String,
    /// `me`, or the id of a team or a service.
    of: String,
    /// `high` or `low`.
    urgency: String,
    from: usize,
}

#[derive(Template)]
#[template(path = "app/incidents.html")]
struct List {
    frame: Frame,
    wanted: Wanted,
    tabs: Vec<Tab>,
    owners: [Choices; 2],
    rows: Vec<Row>,
    /// Of the next page.
    more: Option<String>,
    is_resolved: bool,
}

async fn list(visit: Visit, Query(wanted): Query<Wanted>) -> Reply {
    let (state, status) = (&visit.cx.state, wanted.status.parse::<Standing>().ok());
    let mut rows = match status {
        Some(Standing::Resolved) => resolved(&visit, &wanted).await?,
        _ => open(&visit, &wanted, status)?,
    };
    let link = |status: &str, from: usize| {
        let from = if from > 0 { from.to_string() } else { String::new() };
        query(&[
            ("status", status),
            ("q", &wanted.q),
            ("of", &wanted.of),
            ("urgency", &wanted.urgency),
            ("from", &from),
        ])
    };
    let count = |of: fn(&OpenCount) -> u64| state.open_counts.values().map(of).sum::<u64>();
    let tabs = [
        ("", format!("Open {}", count(|it| it.triggered + it.acknowledged))),
        ("triggered", format!("Triggered {}", count(|it| it.triggered))),
        ("held", format!("Held {}", count(|it| it.held))),
        ("resolved", "Resolved".to_owned()),
    ];
    let tab = |(status, label): (&str, String)| Tab {
        href: format!("/app/incidents{}", link(status, 0)),
        label,
        is_current: status == wanted.status,
    };
    let more = (rows.len() > PAGE_ROWS).then(|| link(&wanted.status, wanted.from + PAGE_ROWS));
    rows.truncate(PAGE_ROWS);
    frame::show(&List {
        frame: visit.frame(INCIDENTS, &link(&wanted.status, wanted.from)),
        tabs: tabs.map(tab).into(),
        owners: [choices("Teams", &state.teams, by_name), choices("Services", &state.services, by_name)],
        rows,
        more,
        is_resolved: status == Some(Standing::Resolved),
        wanted,
    })
}

/// Those of the page, and one more if there is one.
fn open(visit: &Visit, wanted: &Wanted, status: Option<Standing>) -> Result<Vec<Row>, Error> {
    let (view, matches) = (visit.cx.view()?, matcher(visit, wanted));
    let has_status =
        |it: &Incident| status.map_or(Standing::of(it) < Standing::Held, |status| status == Standing::of(it));
    let found = by_need(
        visit.cx.state.incidents.values().map(|it| &**it).filter(|it| has_status(it) && matches(&view, it)),
    );
    Ok(found.into_iter().skip(wanted.from).take(PAGE_ROWS + 1).map(|it| Row::new(&view, it)).collect())
}

/// The same of those that are over, the latest first.
async fn resolved(visit: &Visit, wanted: &Wanted) -> Result<Vec<Row>, Error> {
    let (cx, matches) = (&visit.cx, matcher(visit, wanted));
    let latest_first = Sort { descending: true, ..Sort::default() };
    let archived = cx.deps().archive.rows(&archive::Filter::default(), latest_first, RESOLVED_MAX).await?;
    let live = cx.state.to_archive.iter().map(|(_, number)| *number);
    let numbers: std::collections::BTreeSet<IncidentNumber> =
        archived.iter().map(|row| row.number).chain(live).collect();
    let mut rows = Vec::new();
    for number in numbers.into_iter().rev().take(RESOLVED_MAX) {
        let Some(found) = cx.find_number(number).await? else { continue };
        let (view, incident) = (cx.view_of(found.closed())?, found.incident());
        rows.extend((!incident.is_open() && matches(&view, incident)).then(|| Row::new(&view, incident)));
        if rows.len() > wanted.from.saturating_add(PAGE_ROWS) {
            break;
        }
    }
    Ok(rows.into_iter().skip(wanted.from).collect())
}

fn matcher<'a>(visit: &'a Visit, wanted: &'a Wanted) -> impl Fn(&View<'_>, &Incident) -> bool + 'a {
    let (words, owner) = (wanted.q.to_lowercase(), wanted.of.parse::<ObjectId>().ok());
    let team = owner.and_then(|id| visit.cx.state.teams.get(&TeamId::from(id)));
    move |view, incident| {
        let is_theirs = match (team, owner) {
            (Some(team), _) => team.policies.contains(&incident.policy),
            (None, Some(service)) => incident.service.object_id() == service,
            (None, None) if wanted.of == "me" => {
                incident.assignments.iter().any(|it| it.user == visit.user.id)
                    || incident.status_changed_by.user() == Some(visit.user.id)
            }
            (None, None) => true,
        };
        let has_words = || {
            let who = view.user_names(&Vec::from_iter(incident.assignments.iter().map(|it| it.user)));
            let text =
                format!("#{} {} {} {who}", incident.number, incident.title, view.name(incident.service))
                    .to_lowercase();
            words.split_whitespace().all(|word| text.contains(word))
        };
        is_theirs
            && (wanted.urgency.is_empty() || wanted.urgency == incident.urgency.as_str())
            && (words.is_empty() || has_words())
    }
}
