//! Condensed versions of the longer parts of an incident's page: its alerts, its timeline, and why people were
//! paged.

use pd_api::incidents::LoadedIncident;
use pd_api::incidents::incident_page::details_of;
use pd_api::view::View;
use pd_api::view::timeline_text::agent_name;
use pd_base::details::Details;
use pd_base::triage::Phase;
use pd_domain::analysis::summary::key_events;
use pd_domain::incident::{Incident, LogEntry, LogEntryKind};
use pd_wire::rest::analysis::{Explanation, Person};
use pd_wire::rest::summary::{AlertGroup, GroupedAlert};

use super::context::AppContext;
use super::row::name_some;

/// Number of alert groups that are visible before the list is expanded. This and the limits below apply only to the
/// web page; `pd show` and `pd log` show everything.
const GROUPS_VISIBLE: usize = 3;
const GROUPS_MAX: usize = 20;
const GROUP_ALERTS_MAX: usize = 50;
const SOURCES_MAX: usize = 3;
const EVENTS_MAX: usize = 3;
const EXCERPT_BYTES_MAX: usize = 500;
const DETAILS_BYTES_MAX: usize = 4 * 1024;
const KEY_ENTRIES_MAX: usize = 8;
const ENTRIES_MAX: usize = 500;
const MERGED_MAX: usize = 10;
const PEOPLE_MAX: usize = 10;
const REASONS_MAX: usize = 8;

pub(crate) struct Alerts {
    /// The visible alert groups. The first group contains the incident's first alert, which is the most likely
    /// cause.
    pub(crate) groups: Vec<Group>,
    pub(crate) folded_groups: Vec<Group>,
    pub(crate) omitted_groups: usize,
    /// The start of the first alert's details.
    pub(crate) excerpt: Option<Details>,
    /// The details that the excerpt does not show.
    pub(crate) folded_details: Vec<Details>,
}

pub(crate) struct Group {
    /// Identifies the group's disclosure element across live updates.
    pub(crate) id: String,
    pub(crate) summary: String,
    pub(crate) description: String,
    pub(crate) count: usize,
    pub(crate) alerts: Vec<GroupedAlert>,
}

impl Alerts {
    pub(crate) async fn load(cx: &AppContext, found: &LoadedIncident, all_groups: Vec<AlertGroup>) -> Self {
        let incident = found.incident();
        let first = incident.own_alerts().next();
        let mut others = incident.most_relevant_alerts(EVENTS_MAX);
        others.retain(|alert| Some(alert.latest) != first.map(|first| first.latest));
        let first_details = details_of(&cx.browser.api, found, Vec::from_iter(first)).await;
        let other_details = details_of(&cx.browser.api, found, others).await;

        let excerpt = first_details.first().map(|details| details.clone().truncated(EXCERPT_BYTES_MAX));
        let details = first_details.into_iter().chain(other_details);
        let mut folded_details = Vec::from_iter(details.map(|details| details.truncated(DETAILS_BYTES_MAX)));
        folded_details.dedup();
        folded_details.retain(|details| Some(details) != excerpt.as_ref());

        let omitted_groups = all_groups.len().saturating_sub(GROUPS_MAX);
        let mut groups =
            Vec::from_iter(all_groups.into_iter().take(GROUPS_MAX).map(|group| Group::new(cx, group)));
        let folded_groups = groups.split_off(GROUPS_VISIBLE.min(groups.len()));
        Self { groups, folded_groups, omitted_groups, excerpt, folded_details }
    }
}

impl Group {
    fn new(cx: &AppContext, mut group: AlertGroup) -> Self {
        let count = group.alerts.len();
        let status = match group.open_count {
            0 => " · ✓ resolved".to_owned(),
            open if open < count => format!(" · {open} still open"),
            _ => String::new(),
        };
        let sources = group.sources(SOURCES_MAX);
        let description = format!("{} · {sources} · {}{status}", group.severity, cx.time_of(&group.first_at));
        group.alerts.truncate(GROUP_ALERTS_MAX);
        let id = group.alerts.first().map(|alert| alert.id.clone()).unwrap_or_default();
        Self { id, summary: group.summary, description, count, alerts: group.alerts }
    }
}

pub(crate) struct Timeline {
    /// The entries as (time, text), newest first.
    pub(crate) entries: Vec<(String, String)>,
    pub(crate) is_full: bool,
    /// The total number of entries in the incident's timeline.
    pub(crate) total: usize,
}

impl Timeline {
    pub(crate) fn new(cx: &AppContext, view: &View<'_>, incident: &Incident, is_full: bool) -> Self {
        let (runs, max) = if is_full {
            (incident.timeline.iter().map(|entry| vec![entry]).collect(), ENTRIES_MAX)
        } else {
            (condensed(incident), KEY_ENTRIES_MAX)
        };
        let latest = runs.iter().rev().take(max);
        let entries = latest.map(|run| (cx.time(run[0].at), run_text(view, incident, run))).collect();
        Self { entries, is_full, total: incident.timeline.len() }
    }
}

fn condensed(incident: &Incident) -> Vec<Vec<&LogEntry>> {
    let mut runs = key_events(incident);
    // Until someone acknowledges, the reader needs to know whether the pages were delivered.
    if incident.phase() == Phase::Triggered {
        let deliveries =
            incident.timeline.iter().filter(|entry| matches!(entry.what, LogEntryKind::Notified { .. }));
        runs.extend(deliveries.map(|entry| vec![entry]));
        runs.sort_by_key(|run| run[0].at);
    }
    runs
}

/// Describes a run of timeline entries. Only merges produce runs with more than one entry.
fn run_text(view: &View<'_>, incident: &Incident, run: &[&LogEntry]) -> String {
    if let [entry] = run {
        return view.entry_text(incident, entry);
    }
    let merged = Vec::from_iter(run.iter().filter_map(|entry| match entry.what {
        LogEntryKind::MergedFrom { number, .. } => Some(format!("#{number}")),
        _ => None,
    }));
    let actor = agent_name(view, incident, run[0].agent);
    format!("Incidents {} merged into this incident by {actor}", name_some(&merged, MERGED_MAX))
}

/// Why one person was or was not paged.
pub(crate) struct Reasons {
    pub(crate) heading: String,
    /// The reasons as (time, text).
    pub(crate) entries: Vec<(String, String)>,
}

/// Returns the reasons for each person, starting with the current user.
pub(crate) fn reasons(cx: &AppContext, mut explanation: Explanation) -> Vec<Reasons> {
    let is_reader = |person: &Person| person.user.id == cx.user.id.as_str();
    explanation.people.sort_by_key(|person| !is_reader(person));
    let describe = |person: &Person| {
        let who =
            if is_reader(person) { "you were".to_owned() } else { format!("{} was", person.user.name()) };
        let entries = person.reasons.iter().take(REASONS_MAX).map(|reason| {
            let time = reason.at.as_deref().map_or_else(|| "now".to_owned(), |at| cx.time_of(at));
            (time, reason.summary.clone())
        });
        Reasons {
            heading: format!("Why {who}{} paged", if person.paged { "" } else { " not" }),
            entries: entries.collect(),
        }
    };
    explanation.people.iter().take(PEOPLE_MAX).map(describe).collect()
}
