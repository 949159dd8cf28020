//! `/app/incidents`: the list, filtered and searched.

use askama::Template;
use axum::extract::Query;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_base::triage::Phase;
use pd_domain::access::Access::Observe;
use pd_domain::id::{IncidentNumber, ObjectId, TeamId};
use pd_domain::incident::Incident;
use pd_domain::query::incidents::involvement::OwnIncidents;
use pd_domain::query::privacy::without_keys;
use pd_domain::state::OpenCount;
use pd_store::archive::{self, Sort};
use serde::Deserialize;

use super::context::AppContext;
use super::frame::{self, Frame, INCIDENTS, Tab, query};
use super::row::{Choices, Row, assignee_names, by_name, choices};

const PAGE_ROWS: usize = 50;
/// Resolved incidents that are searched, the latest first: each is read from the archive.
const RESOLVED_MAX: usize = 1_000;

pub(crate) fn routes() -> Routes {
    Routes::default().get("/app/incidents", Observe, list)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct IncidentFilter {
    /// Words that all occur in the number, the priority, the title, the service or the assignees.
    q: String,
    /// Empty: all that are open and not held.
    status: String,
    /// `me`, or the id of a team or a service.
    of: String,
    /// `P1` to `P5`, or `none`.
    priority: String,
    /// `high` or `low`.
    urgency: String,
    from: usize,
}

impl IncidentFilter {
    fn is_filtered(&self) -> bool {
        [&self.q, &self.of, &self.priority, &self.urgency].iter().any(|field| !field.is_empty())
    }
}

#[derive(Template)]
#[template(path = "incidents.html")]
struct List {
    frame: Frame,
    wanted: IncidentFilter,
    tabs: Vec<Tab>,
    owners: [Choices; 2],
    rows: Vec<Row>,
    /// The numbers of the rows, with commas. "Select all" sends them, so it needs no JavaScript.
    all_numbers: String,
    /// Of the next page.
    more: Option<String>,
    is_resolved: bool,
}

async fn list(cx: AppContext, Query(filter): Query<IncidentFilter>) -> ApiResult {
    let state = &cx.cx.state;
    let status = Phase::ALL.into_iter().find(|phase| phase.as_str() == filter.status);
    let mut rows = match status {
        Some(Phase::Resolved) => resolved(&cx, &filter).await?,
        _ => open(&cx, &filter, status)?,
    };
    let link = |status: &str, from: usize| {
        let from = if from > 0 { from.to_string() } else { String::new() };
        query(&[
            ("status", status),
            ("q", &filter.q),
            ("of", &filter.of),
            ("priority", &filter.priority),
            ("urgency", &filter.urgency),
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
        is_current: status == filter.status,
    };
    let more = (rows.len() > PAGE_ROWS).then(|| link(&filter.status, filter.from + PAGE_ROWS));
    rows.truncate(PAGE_ROWS);
    frame::show(&List {
        frame: cx.frame(INCIDENTS, &link(&filter.status, filter.from)),
        tabs: tabs.map(tab).into(),
        owners: [choices("Teams", &state.teams, by_name), choices("Services", &state.services, by_name)],
        all_numbers: Vec::from_iter(rows.iter().map(|row| row.number.to_string())).join(","),
        rows,
        more,
        is_resolved: status == Some(Phase::Resolved),
        wanted: filter,
    })
}

/// Those of the page, and one more if there is one.
fn open(cx: &AppContext, filter: &IncidentFilter, status: Option<Phase>) -> Result<Vec<Row>, Error> {
    let (view, matches) = (cx.cx.view()?, matcher(cx, filter));
    let has_status = |incident: &Incident| match status {
        Some(status) => incident.phase() == status,
        None => incident.phase() < Phase::Held,
    };
    let all = view.state.incidents.values().map(|incident| &**incident);
    let found =
        view.state.by_importance(all.filter(|incident| has_status(incident) && matches(&view, incident)));
    let page = found.into_iter().skip(filter.from).take(PAGE_ROWS + 1);
    Ok(page.map(|incident| Row::new(&view, incident)).collect())
}

/// The same of those that are over, the latest first.
async fn resolved(cx: &AppContext, filter: &IncidentFilter) -> Result<Vec<Row>, Error> {
    let (cx, matches) = (&cx.cx, matcher(cx, filter));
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
        if rows.len() > filter.from.saturating_add(PAGE_ROWS) {
            break;
        }
    }
    Ok(rows.into_iter().skip(filter.from).collect())
}

fn matcher<'a>(cx: &'a AppContext, filter: &'a IncidentFilter) -> impl Fn(&View<'_>, &Incident) -> bool + 'a {
    let (words, owner) = (filter.q.to_lowercase(), filter.of.parse::<ObjectId>().ok());
    let team = owner.and_then(|id| cx.cx.state.teams.get(&TeamId::from(id)));
    let own = (filter.of == "me").then(|| OwnIncidents::new(&cx.cx.state, cx.user.id, cx.now));
    let requested_level = filter.priority.trim_start_matches(['P', 'p']).parse::<u8>().ok();
    move |view, incident| {
        let is_theirs = match (team, owner) {
            (Some(team), _) => team.policies.contains(&incident.policy),
            (None, Some(service)) => incident.service.object_id() == service,
            (None, None) => own.as_ref().is_none_or(|own| own.includes(incident)),
        };
        let level = || view.state.priority_level(incident.priority);
        let has_words = || {
            let priority = level().map(|level| format!("P{level}")).unwrap_or_default();
            let service = view.name(incident.service);
            let who = assignee_names(view, incident);
            // A search must not reveal a hidden key, one character at a time.
            let title = without_keys(view.state, &incident.title);
            let text = format!("#{} {priority} {title} {service} {who}", incident.number).to_lowercase();
            words.split_whitespace().all(|word| text.contains(word))
        };
        is_theirs
            && (filter.priority.is_empty() || level() == requested_level)
            && (filter.urgency.is_empty() || filter.urgency == incident.urgency.as_str())
            && (words.is_empty() || has_words())
    }
}
