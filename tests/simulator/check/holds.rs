//! Checks that no alert waits longer than its own pause, and that a pause does not use up the auto-resolve timeout.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::event::EventAddress;
use pd_domain::fact::Fact;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::ResolveReason;
use pd_domain::state::State;

use crate::holds::{AUTO_RESOLVE_TIMEOUT, Pause};

#[derive(Clone, Default)]
pub(super) struct HoldChecks {
    /// How long the rules pause each consumed event.
    pauses: BTreeMap<EventAddress, Duration>,
    released_at: BTreeMap<IncidentNumber, Timestamp>,
}

impl HoldChecks {
    pub(super) fn record_consumed(&mut self, marker: &str, address: EventAddress) {
        self.pauses.insert(address, Pause::of_event(marker).duration);
    }

    /// Checks a fact against the state before the fact is applied.
    pub(super) fn check_fact(&mut self, state: &State, fact: &Fact) -> Option<String> {
        match fact {
            Fact::IncidentReleased { number, at, .. } => {
                self.released_at.insert(*number, *at);
                None
            }
            Fact::IncidentResolved { number, reason: ResolveReason::AutoResolveTimeout, at, .. } => {
                if state.incidents.get(number)?.hold.is_some() {
                    return Some(format!("#{number} auto-resolved while it was held"));
                }
                let paged_for = at.since(*self.released_at.get(number)?);
                (paged_for < AUTO_RESOLVE_TIMEOUT)
                    .then(|| format!("#{number} auto-resolved after paging for only {paged_for:?}"))
            }
            _ => None,
        }
    }

    /// Reports alerts whose incident is held for longer than their first or latest trigger allows. Call this at the
    /// end of each entry.
    pub(super) fn delayed_alerts(&self, state: &State, now: Timestamp) -> Vec<String> {
        let mut violations = Vec::new();
        for incident in state.incidents.values() {
            let Some(until) = incident.hold.as_ref().and_then(|hold| hold.until) else { continue };
            for alert in incident.alerts.iter().filter(|alert| alert.is_open()) {
                let first_due = alert.created_at.plus(self.pauses[&alert.first]);
                let due = first_due.min(alert.latest_at.plus(self.pauses[&alert.latest]));
                if until > due.max(now) {
                    violations.push(format!(
                        "#{} is held until {until}, but {} should page at {due}",
                        incident.number, alert.dedup_key
                    ));
                }
            }
        }
        violations
    }
}
