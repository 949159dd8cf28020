//! The context that the server adds to an incident: groups of similar alerts, recent changes and earlier
//! occurrences.

use pd_base::time::Timestamp;
use pd_wire::rest::summary as wire;

use super::read::non_empty;
use crate::text::clean;

const GROUPS_MAX: usize = 100;
const SOURCES_MAX: usize = 2;
const LISTED_MAX: usize = 5;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Summary {
    pub resolution: Option<String>,
    pub alert_groups: Vec<AlertGroup>,
    pub changes: Vec<RecentChange>,
    /// Earlier occurrences of the incident, newest first.
    pub earlier: Vec<EarlierIncident>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AlertGroup {
    pub summary: String,
    pub severity: String,
    pub count: usize,
    pub open_count: usize,
    /// The alert sources, as in `web-1, web-2 and 38 more`.
    pub sources: String,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecentChange {
    pub summary: String,
    pub url: Option<String>,
    pub at: Timestamp,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EarlierIncident {
    pub number: u64,
    pub at: Timestamp,
    /// How the incident ended, as in `Resolved by ann`.
    pub outcome: String,
    pub note: Option<String>,
}

impl Summary {
    pub fn read(raw: &wire::IncidentSummary) -> Self {
        let group = |group: &wire::AlertGroup| AlertGroup {
            summary: clean(&group.summary),
            severity: clean(&group.severity),
            count: group.alerts.len(),
            open_count: group.open_count,
            sources: clean(&group.sources(SOURCES_MAX)),
        };
        let change = |change: &wire::RecentChange| {
            let at = Timestamp::parse(&change.made_at)?;
            Some(RecentChange { summary: clean(&change.summary), url: non_empty(change.href.as_deref()), at })
        };
        let earlier = |earlier: &wire::EarlierIncident| {
            Some(EarlierIncident {
                number: earlier.incident_number,
                at: Timestamp::parse(&earlier.created_at)?,
                outcome: clean(&earlier.outcome),
                note: non_empty(earlier.note.as_deref()),
            })
        };
        Self {
            resolution: non_empty(raw.resolution.as_deref()),
            alert_groups: raw.alert_groups.iter().take(GROUPS_MAX).map(group).collect(),
            changes: raw.changes.iter().take(LISTED_MAX).filter_map(change).collect(),
            earlier: raw.earlier.iter().take(LISTED_MAX).filter_map(earlier).collect(),
        }
    }
}
