//! `/app/incidents`: the incident list, with filters and search.

use std::sync::Arc;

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
use pd_domain::state::{OpenCount, State};
use pd_domain::user::team::Team;
use pd_store::archive::{self, Sort};
use serde::Deserialize;

use super::context::AppContext;
use super::frame::{self, Frame, INCIDENTS, Tab, query};
use super::row::{Choices, Row, assignee_names, by_name, choices, merged_into};
use super::team_switcher::TeamSwitcher;

const PAGE_ROWS: usize = 50;
/// Maximum number of resolved incidents to search, newest first. Each one has to be read from the archive.
const RESOLVED_MAX: usize = 1_000;

pub(crate) fn routes() -> Routes {
    Routes::default().get("/app/incidents", Observe, list)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct IncidentFilter {
    /// Search terms. Each term must occur in the incident's number, priority, title, service or assignees.
    q: String,
    /// The status to filter by. If empty, the list shows all open incidents that are not held.
    status: String,
    /// The owner: `me`, or the ID of a team or a service.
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
    /// Absent if the filter names an owner, which takes precedence.
    switcher: Option<TeamSwitcher>,
    team: Option<Arc<Team>>,
    wanted: IncidentFilter,
    tabs: Vec<Tab>,
    owners: [Choices; 2],
    rows: Vec<Row>,
    /// The comma-separated incident numbers of all rows. "Select all" submits this value, so that it works without
    /// JavaScript.
    all_numbers: String,
    /// The query string for the next page, if there is one.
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
    let team = cx.team().filter(|_| filter.of.is_empty());
    let counts = open_counts(state, team);
    let tabs = [
        ("", format!("Open {}", counts.triggered + counts.acknowledged)),
        ("triggered", format!("Triggered {}", counts.triggered)),
        ("held", format!("Held {}", counts.held)),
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
        switcher: filter
            .of
            .is_empty()
            .then(|| cx.team_switcher(&cx.frame(INCIDENTS, &link(&filter.status, 0)))),
        team: team.cloned(),
        tabs: tabs.map(tab).into(),
        owners: [choices("Teams", &state.teams, by_name), choices("Services", &state.services, by_name)],
        all_numbers: Vec::from_iter(rows.iter().map(|row| row.number.to_string())).join(","),
        rows,
        more,
        is_resolved: status == Some(Phase::Resolved),
        wanted: filter,
    })
}

fn open_counts(state: &State, team: Option<&Arc<Team>>) -> OpenCount {
    let mut total = OpenCount::default();
    let Some(team) = team else {
        for service in state.open_counts.values() {
            total.triggered += service.triggered;
            total.acknowledged += service.acknowledged;
            total.held += service.held;
        }
        return total;
    };
    // The counts by service would miss the incidents that were reassigned to this team.
    for incident in state.incidents.values().filter(|incident| team.policies.contains(&incident.policy)) {
        match incident.phase() {
            Phase::Triggered => total.triggered += 1,
            Phase::Acknowledged | Phase::Snoozed => total.acknowledged += 1,
            Phase::Held => total.held += 1,
            Phase::Resolved => {}
        }
    }
    total
}

/// Returns one page of open incidents, plus one extra row if there is a next page.
fn open(cx: &AppContext, filter: &IncidentFilter, status: Option<Phase>) -> Result<Vec<Row>, Error> {
    let view = cx.cx.view()?;
    let matches = matcher(cx, filter);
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

/// Returns one page of resolved incidents, newest first, plus one extra row if there is a next page.
async fn resolved(cx: &AppContext, filter: &IncidentFilter) -> Result<Vec<Row>, Error> {
    let (cx, matches) = (&cx.cx, matcher(cx, filter));
    let latest_first = Sort { descending: true, ..Sort::default() };
    let mut archived = Vec::new();
    if cx.deps().has_archive() {
        archived = cx.deps().archive.rows(&archive::Filter::default(), latest_first, RESOLVED_MAX).await?;
    }
    let live = cx.state.to_archive.iter().map(|(_, number)| *number);
    let numbers: std::collections::BTreeSet<IncidentNumber> =
        archived.iter().map(|row| row.number).chain(live).collect();
    let mut rows = Vec::new();
    for number in numbers.into_iter().rev().take(RESOLVED_MAX) {
        let Some(found) = cx.find_number(number).await? else { continue };
        let view = cx.view_of(found.closed())?;
        let incident = found.incident();
        // A merged incident is part of another one, so only a search finds it.
        let is_folded = filter.q.is_empty() && merged_into(incident).is_some();
        if !incident.is_open() && !is_folded && matches(&view, incident) {
            rows.push(Row::new(&view, incident));
        }
        if rows.len() > filter.from.saturating_add(PAGE_ROWS) {
            break;
        }
    }
    Ok(rows.into_iter().skip(filter.from).collect())
}

fn matcher<'a>(cx: &'a AppContext, filter: &'a IncidentFilter) -> impl Fn(&View<'_>, &Incident) -> bool + 'a {
    let words = filter.q.to_lowercase();
    let owner = filter.of.parse::<ObjectId>().ok();
    let team = if filter.of.is_empty() {
        cx.team()
    } else {
        owner.and_then(|id| cx.cx.state.teams.get(&TeamId::from(id)))
    };
    let own = (filter.of == "me").then(|| OwnIncidents::new(&cx.cx.state, cx.user.id, cx.now));
    let requested_level = filter.priority.trim_start_matches(['P', 'p']).parse::<u8>().ok();
    move |view, incident| {
        let matches_owner = match (team, owner) {
            (Some(team), _) => team.policies.contains(&incident.policy),
            (None, Some(service)) => incident.service.object_id() == service,
            (None, None) => own.as_ref().is_none_or(|own| own.includes(incident)),
        };
        let level = || view.state.priority_level(incident.priority);
        let has_words = || {
            let priority = level().map(|level| format!("P{level}")).unwrap_or_default();
            let service = view.name(incident.service);
            let assignees = assignee_names(view, incident);
            // Search the redacted title. Otherwise, repeated searches could reveal a hidden key one character at a
            // time.
            let title = without_keys(view.state, &incident.title);
            let text =
                format!("#{} {priority} {title} {service} {assignees}", incident.number).to_lowercase();
            words.split_whitespace().all(|word| text.contains(word))
        };
        matches_owner
            && (filter.priority.is_empty() || level() == requested_level)
            && (filter.urgency.is_empty() || filter.urgency == incident.urgency.as_str())
            && (words.is_empty() || has_words())
    }
}
