//! Determines when an incident resolves automatically. The timeout must not end an incident before it has paged.

use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use crate::access::actor::Agent;
use crate::incident::{EscalateReason, Incident, LogEntry, LogEntryKind};
use crate::state::State;
use crate::user::Urgency;

/// How long a suppressed incident stays open if neither its alert source nor an auto-resolve timeout resolves it.
pub(crate) const SUPPRESSED_FOR: Duration = Duration::from_hours(24);

impl State {
    /// Returns when the incident will auto-resolve if nothing changes. Its timer may fire earlier, and is then postponed.
    pub fn auto_resolve_time(&self, incident: &Incident) -> Option<Timestamp> {
        let timer = incident.auto_resolve_at?;
        if !self.has_format_8() || mutants::is(Mutant::AutoResolveCountsHold) {
            return Some(timer);
        }
        let counted_from = match &incident.hold {
            Some(hold) => hold.until,
            // Another team's timeout must not end a protected team's escalation, nor its snooze.
            None if self.has_foreign_service(incident) => return None,
            None => incident.timeline.iter().rev().find(|entry| starts_paging(entry)).map(|entry| entry.at),
        };
        Some(counted_from.map_or(timer, |from| timer.max(from.plus(self.auto_resolve_timeout(incident)))))
    }

    pub(crate) fn auto_resolve_timeout(&self, incident: &Incident) -> Duration {
        // If the service has no timeout, either the timer was set when the incident was suppressed, or the setting has
        // since been removed.
        let service = self.services.get(&incident.service);
        service.and_then(|service| service.auto_resolve_timeout).unwrap_or(SUPPRESSED_FOR)
    }
}

fn starts_paging(entry: &LogEntry) -> bool {
    match entry.what {
        LogEntryKind::Released { .. } | LogEntryKind::Escalated { reason: EscalateReason::Retry, .. } => true,
        // Only events count. Support hours raise the urgency every day, so the incident might never resolve.
        LogEntryKind::UrgencyChanged { urgency: Urgency::High } => {
            matches!(entry.agent, Agent::Integration(_))
        }
        _ => false,
    }
}
