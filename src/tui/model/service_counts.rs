//! Per-service counts of open incidents, updated incrementally as incidents change.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::time::Timestamp;

use super::incident::{Incident, Status};

/// The open incidents of a service.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct OpenIncidents {
    /// The creation times and numbers of the triggered incidents, oldest first.
    unacknowledged: BTreeSet<(Timestamp, u64)>,
    /// The number of acknowledged incidents, including snoozed ones.
    pub acknowledged: usize,
    pub held: usize,
}

impl OpenIncidents {
    pub fn triggered(&self) -> usize {
        self.unacknowledged.len()
    }

    /// Returns the creation time of the oldest incident that is still unacknowledged.
    pub(crate) fn waiting_since(&self) -> Option<Timestamp> {
        self.unacknowledged.first().map(|(at, _)| *at)
    }
}

/// Open incidents keyed by service ID. Services without open incidents are omitted.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ServiceCounts(BTreeMap<String, OpenIncidents>);

impl ServiceCounts {
    pub fn get(&self, service: &str) -> Option<&OpenIncidents> {
        self.0.get(service)
    }

    /// Adds an incident to the counts, or removes it if `delta` is negative.
    pub fn count(&mut self, incident: &Incident, delta: isize) {
        let open = self.0.entry(incident.service.id.clone()).or_default();
        let key = (incident.created_at, incident.number);
        match incident.status {
            Status::Triggered if delta > 0 => {
                open.unacknowledged.insert(key);
            }
            Status::Triggered => {
                open.unacknowledged.remove(&key);
            }
            Status::Acknowledged | Status::Snoozed => {
                open.acknowledged = open.acknowledged.saturating_add_signed(delta)
            }
            Status::Held => open.held = open.held.saturating_add_signed(delta),
            Status::Resolved => {}
        }
        if *open == OpenIncidents::default() {
            self.0.remove(&incident.service.id);
        }
    }
}
