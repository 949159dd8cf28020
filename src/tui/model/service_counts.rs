//! Open incidents by service, updated with each change.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::time::Timestamp;

use super::incident::{Incident, Status};

/// The open incidents of a service.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct OpenIncidents {
    /// Triggered ones, the oldest first.
    unacknowledged: BTreeSet<(Timestamp, u64)>,
    /// Including snoozed ones.
    pub acknowledged: usize,
    pub held: usize,
}

impl OpenIncidents {
    pub fn triggered(&self) -> usize {
        self.unacknowledged.len()
    }

    /// Since when the oldest triggered incident has waited for an acknowledgement.
    pub(crate) fn waiting_since(&self) -> Option<Timestamp> {
        self.unacknowledged.first().map(|(at, _)| *at)
    }
}

/// By the service's id; services without open incidents are left out.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ServiceCounts(BTreeMap<String, OpenIncidents>);

impl ServiceCounts {
    pub fn get(&self, service: &str) -> Option<&OpenIncidents> {
        self.0.get(service)
    }

    /// Adds an incident to the counts, or removes it if `by` is negative.
    pub fn count(&mut self, incident: &Incident, by: isize) {
        let open = self.0.entry(incident.service.id.clone()).or_default();
        let place = (incident.created_at, incident.number);
        match incident.status {
            Status::Triggered if by > 0 => {
                open.unacknowledged.insert(place);
            }
            Status::Triggered => {
                open.unacknowledged.remove(&place);
            }
            Status::Acknowledged | Status::Snoozed => {
                open.acknowledged = open.acknowledged.saturating_add_signed(by)
            }
            Status::Held => open.held = open.held.saturating_add_signed(by),
            Status::Resolved => {}
        }
        if *open == OpenIncidents::default() {
            self.0.remove(&incident.service.id);
        }
    }
}
