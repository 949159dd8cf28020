//! What each alert costs, and signs that it was not worth it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::incident::{Incident, LogEntry, LogEntryKind, ResolveReason, Status};

const REFIRE_WITHIN: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Debug, Default)]
pub struct AlertCost {
    /// Of its latest incident.
    pub title: Arc<str>,
    pub incidents: u64,
    pub pages: usize,
    /// Within a day after it was resolved, from the same source.
    pub fired_again: usize,
    /// Resolved although nobody did more than acknowledge it.
    pub without_action: usize,
    pub worth_it: usize,
    pub not_worth_it: usize,
    /// By source.
    resolved_at: BTreeMap<Arc<str>, Timestamp>,
}

/// By the service's name, and the title without its numbers: many senders have a new dedup key each time, and put their
/// measurements into titles.
#[derive(Debug, Default)]
pub struct Noise(pub BTreeMap<(Arc<str>, String), AlertCost>);

impl Noise {
    /// Takes incidents in the order in which they were opened.
    pub fn add(&mut self, service: Arc<str>, incident: &Incident) {
        let alert = incident.alerts.first().map(|alert| &alert.digest);
        let words =
            alert.map_or(&incident.title, |it| &it.summary).replace(|c: char| c.is_numeric() || c == '.', "");
        let (it, source) = (
            self.0.entry((service, words)).or_default(),
            alert.map(|it| it.source.clone()).unwrap_or_default(),
        );
        it.title = incident.title.clone();
        it.incidents += 1;
        it.pages += super::pages(incident).len();
        let is_recent = |at: &Timestamp| (*at..=at.plus(REFIRE_WITHIN)).contains(&incident.created_at);
        it.fired_again += usize::from(it.resolved_at.get(&source).is_some_and(is_recent));
        it.fired_again +=
            incident.timeline.iter().filter(|it| matches!(it.what, LogEntryKind::Reopened { .. })).count();
        if let Status::Resolved { at, .. } = incident.status {
            it.without_action += usize::from(!incident.timeline.iter().any(is_action));
            it.resolved_at.insert(source, at);
        }
        for worth_it in incident.ratings().into_values() {
            *(if worth_it { &mut it.worth_it } else { &mut it.not_worth_it }) += 1;
        }
    }
}

/// Whether a user did more than silence or close it.
fn is_action(entry: &LogEntry) -> bool {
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
