//! Ranks incidents by importance. The ordering itself is defined in [`pd_base::triage`].

use pd_base::triage::{Phase, Rank, Triage};

use crate::event::{DedupKey, Severity};
use crate::id::PriorityId;
use crate::incident::{Alert, Incident, Status};
use crate::state::State;
use crate::user::Urgency;

const PRIORITY_COUNT: u8 = 5;

impl State {
    /// Returns the numeric level of a priority, such as 1 for P1.
    pub fn priority_level(&self, priority: Option<PriorityId>) -> Option<u8> {
        let priority = priority?;
        let id_key = self.account.as_ref()?.id_key;
        (1..=PRIORITY_COUNT).find(|level| id_key.priority(u64::from(level - 1)) == priority)
    }

    pub fn rank(&self, incident: &Incident) -> Rank {
        let triage = Triage {
            priority: self.priority_level(incident.priority),
            is_urgent: incident.urgency == Urgency::High,
            severity: incident.severity().map(|severity| severity as u8),
            phase: incident.phase(),
            number: incident.number.get(),
        };
        triage.rank()
    }

    /// Sorts incidents with the most important first.
    pub fn by_importance<'a>(&self, incidents: impl IntoIterator<Item = &'a Incident>) -> Vec<&'a Incident> {
        let mut sorted = Vec::from_iter(incidents);
        sorted.sort_by_cached_key(|incident| self.rank(incident));
        sorted
    }
}

impl Incident {
    pub fn phase(&self) -> Phase {
        match self.status {
            Status::Resolved { .. } => Phase::Resolved,
            Status::Triggered if self.hold.is_some() => Phase::Held,
            Status::Triggered => Phase::Triggered,
            Status::Acknowledged if self.snoozed => Phase::Snoozed,
            Status::Acknowledged => Phase::Acknowledged,
        }
    }

    /// Returns the incident key, falling back to the dedup key of the first alert.
    pub fn key(&self) -> Option<&DedupKey> {
        self.incident_key.as_ref().or(self.alerts.first().map(|alert| &alert.dedup_key))
    }

    /// The alerts that have not been merged into another incident.
    pub fn own_alerts(&self) -> impl Iterator<Item = &Alert> {
        self.alerts.iter().filter(|alert| alert.moved.is_none())
    }

    /// Returns the severity of the most severe open alert, or of the most severe alert if none is open.
    pub fn severity(&self) -> Option<Severity> {
        let worst = self.own_alerts().map(|alert| (!alert.is_open(), alert.severity())).min();
        worst.map(|(_, severity)| severity)
    }
}

/// The built-in priorities, as name, description and color.
pub const PRIORITIES: [(&str, &str, &str); 5] = [
    ("P1", "Critical: drop everything until it is fixed", "a8171c"),
    ("P2", "Customers are affected", "eb6016"),
    ("P3", "Customers may be affected soon", "f9b406"),
    ("P4", "Minor inconvenience", "555555"),
    ("P5", "Informational", "555555"),
];
