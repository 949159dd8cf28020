//! Time to acknowledge and to resolve, per service.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::incident::{Incident, LogEntryKind, ResolveReason, Status};

#[derive(Debug, Default)]
pub struct ResponseStats {
    pub incidents: u64,
    pub pages: usize,
    /// Times to acknowledge. If an incident was held, its time is measured from the end of the hold, because nobody
    /// was paged before then.
    pub to_acknowledge: Vec<Duration>,
    pub to_resolve: Vec<Duration>,
}

/// Response statistics, keyed by service name.
#[derive(Debug, Default)]
pub struct Services(pub BTreeMap<Arc<str>, ResponseStats>);

impl Services {
    pub fn add(&mut self, service: Arc<str>, incident: &Incident) {
        self.0.entry(service).or_default().add(incident);
    }
}

impl ResponseStats {
    pub fn add(&mut self, incident: &Incident) {
        self.incidents += 1;
        self.pages += super::pages(incident).len();
        let released =
            incident.timeline.iter().find(|entry| matches!(entry.what, LogEntryKind::Released { .. }));
        let since = released.map_or(incident.created_at, |entry| entry.at);
        let acknowledged = incident.timeline.iter().find(|entry| entry.what == LogEntryKind::Acknowledged);
        self.to_acknowledge.extend(acknowledged.map(|entry| entry.at.since(since)));
        if let Status::Resolved { at, reason } = incident.status
            && !matches!(reason, ResolveReason::Merged { .. })
        {
            self.to_resolve.push(at.since(incident.created_at));
        }
    }
}

/// Returns the percentile by the nearest-rank method, so the result is always one of the observed times.
pub fn percentile(times: &mut [Duration], percent: usize) -> Option<Duration> {
    let index = (times.len() * percent).div_ceil(100).checked_sub(1)?;
    Some(*times.select_nth_unstable(index).1)
}
