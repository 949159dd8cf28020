//! Incident summaries and postmortem drafts. These are `pd` extensions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;
use super::status_update::Recipients;

/// What a responder needs to know about an incident beyond its own fields.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct IncidentSummary {
    pub first_acknowledged_at: Option<String>,
    /// The note that was left with the resolution.
    pub resolution: Option<String>,
    pub people: Vec<Participant>,
    /// Who a status update from the caller would be sent to.
    pub audience: Recipients,
    /// Where pages go for the assignees, and for the requested responders who have not replied.
    pub page_recipients: Recipients,
    /// The group of the first alert, then groups with open alerts, worst first.
    pub alert_groups: Vec<AlertGroup>,
    /// Up to three changes to the service in the 24 hours before the incident, newest first.
    pub changes: Vec<RecentChange>,
    /// Up to five resolved incidents of the service with the same dedup key or title, newest first.
    pub earlier: Vec<EarlierIncident>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Participant {
    pub user: Reference,
    /// Any of `lead`, `opened`, `acknowledged`, `resolved`, `responder`, `sent_updates`, `wrote_notes`, `paged`,
    /// `requested` and `declined`.
    pub contributions: Vec<String>,
}

/// Alerts whose summaries differ only in their source and in numbers.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct AlertGroup {
    /// The summary of the group's first alert.
    pub summary: String,
    /// The worst severity in the group.
    pub severity: String,
    pub open_count: usize,
    pub first_at: String,
    /// In order of arrival.
    pub alerts: Vec<GroupedAlert>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct GroupedAlert {
    pub id: String,
    pub summary: String,
    pub source: String,
    pub is_open: bool,
}

impl AlertGroup {
    /// Lists at most `max` distinct sources, as in `web-1, web-2 and 38 more`.
    pub fn sources(&self, max: usize) -> String {
        let mut sources: Vec<&str> = Vec::new();
        for alert in &self.alerts {
            if !sources.contains(&alert.source.as_str()) {
                sources.push(&alert.source);
            }
        }
        match sources.split_at_checked(max) {
            Some((named, rest)) if !rest.is_empty() => {
                format!("{} and {} more", named.join(", "), rest.len())
            }
            _ => sources.join(", "),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RecentChange {
    pub summary: String,
    pub href: Option<String>,
    pub made_at: String,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct EarlierIncident {
    pub incident_number: u64,
    pub title: String,
    pub created_at: String,
    pub resolved_at: String,
    /// How it ended, such as `Resolved by Ann`.
    pub outcome: String,
    /// The note that was left with the resolution, or else the last note.
    pub note: Option<String>,
}

/// A postmortem draft.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Postmortem {
    pub incident_number: u64,
    /// GitHub Flavored Markdown, in which text from alerts and users is escaped.
    pub markdown: String,
}

named! {
    IncidentSummary: "incident_summary", "incident_summaries";
    Postmortem: "postmortem", "postmortems";
}
