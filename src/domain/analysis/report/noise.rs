//! The noise report: how much paging each alert causes, and signs that it was not actionable.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::incident::{Incident, LogEntry, LogEntryKind, ResolveReason, Status};

const REFIRE_WITHIN: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Debug, Default)]
pub struct AlertCost {
    /// The alert's latest summary. An incident's title can differ, because responders rename incidents.
    pub title: Arc<str>,
    pub incidents: u64,
    pub pages: usize,
    /// How many times the alert re-fired. This counts reopened incidents, and alerts that fired again from the same
    /// source within a day of being resolved.
    pub fired_again: usize,
    /// Number of incidents that were resolved without anyone doing more than acknowledging them.
    pub without_action: usize,
    pub worth_it: usize,
    pub not_worth_it: usize,
    /// When the alert was last resolved, keyed by source.
    resolved_at: BTreeMap<Arc<str>, Timestamp>,
}

/// Alert costs, keyed by service name and by the title with its numbers removed. The dedup key is not used, because
/// many alert sources generate a new one every time. Numbers are removed because titles often contain measurements.
#[derive(Debug, Default)]
pub struct Noise(pub BTreeMap<(Arc<str>, String), AlertCost>);

impl Noise {
    /// Adds an incident. Incidents must be added in the order in which they were opened.
    pub fn add(&mut self, service: Arc<str>, incident: &Incident) {
        let alert = incident.alerts.first().map(|alert| &alert.digest);
        let summary = alert.map_or(&incident.title, |digest| &digest.summary);
        let words = summary.replace(|c: char| c.is_numeric() || c == '.', "");
        let cost = self.0.entry((service, words)).or_default();
        let source = alert.map(|digest| digest.source.clone()).unwrap_or_default();
        cost.title = incident.alerts.first().map_or(&*incident.title, |first| first.summary()).into();
        cost.incidents += 1;
        cost.pages += super::pages(incident).len();
        let is_recent = |at: &Timestamp| (*at..=at.plus(REFIRE_WITHIN)).contains(&incident.created_at);
        cost.fired_again += usize::from(cost.resolved_at.get(&source).is_some_and(is_recent));
        cost.fired_again += incident
            .timeline
            .iter()
            .filter(|entry| matches!(entry.what, LogEntryKind::Reopened { .. }))
            .count();
        if let Status::Resolved { at, .. } = incident.status {
            cost.without_action += usize::from(!incident.timeline.iter().any(is_action));
            cost.resolved_at.insert(source, at);
        }
        for worth_it in incident.ratings().into_values() {
            *(if worth_it { &mut cost.worth_it } else { &mut cost.not_worth_it }) += 1;
        }
    }
}

/// Whether the entry is a user action that goes beyond silencing or closing the incident.
pub(super) fn is_action(entry: &LogEntry) -> bool {
    entry.agent.user().is_some()
        && matches!(
            entry.what,
            LogEntryKind::Annotated { .. }
                | LogEntryKind::Linked { .. }
                | LogEntryKind::StatusUpdated { .. }
                | LogEntryKind::RespondersRequested { .. }
                | LogEntryKind::Escalated { .. }
                | LogEntryKind::Assigned { .. }
                | LogEntryKind::MergedFrom { .. }
                | LogEntryKind::Resolved { reason: ResolveReason::Merged { .. } }
        )
}
