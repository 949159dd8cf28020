//! Builders for minimal closed incidents that are easy to tell apart in tests.

use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::{IncidentNumber, ServiceId, UserId};
use pd_domain::incident::{ClosedIncident, Incident, StoredEvent};
use pd_domain::user::Urgency;
use serde_json::json;
use uuid::Uuid;

/// A simplified closed incident that has only the properties that archives use for filtering and sorting.
#[derive(Clone, Debug)]
pub struct Closed {
    pub number: u64,
    pub revision: u32,
    pub service: u16,
    pub urgency: Urgency,
    pub created_at: i64,
    pub resolved_at: i64,
    pub assigned: Vec<u16>,
    pub resolved_by: Option<u16>,
    pub incident_key: Option<String>,
    pub dedup_key: Option<String>,
}

pub fn service(n: u16) -> ServiceId {
    format!("PSV{n:04}").parse().unwrap()
}

pub fn user(n: u16) -> UserId {
    format!("PUS{n:04}").parse().unwrap()
}

pub fn key(text: &str) -> DedupKey {
    DedupKey::new(text)
}

pub fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

impl Closed {
    /// Creates an incident with this number, opened at `created_at` and resolved ten milliseconds later.
    pub fn new(number: u64, created_at: i64) -> Self {
        Self {
            number,
            revision: 1,
            service: 1,
            urgency: Urgency::High,
            created_at,
            resolved_at: created_at + 10,
            assigned: vec![1],
            resolved_by: None,
            incident_key: None,
            dedup_key: None,
        }
    }

    /// Builds the complete incident, as an archive stores it.
    pub fn build(&self) -> Arc<ClosedIncident> {
        let service = service(self.service);
        let resolver =
            self.resolved_by.map_or_else(|| json!({"service": service}), |n| json!({"user": user(n)}));
        let assigned: Vec<UserId> = self.assigned.iter().copied().map(user).collect();
        let address = EventAddress { intake: Uuid::from_u128(7), seq: self.number, index: 0 };
        let alerts: Vec<_> = self
            .dedup_key
            .iter()
            .map(|key| {
                json!({
                    "integration": "PIN0001", "dedup_key": key, "created_at": self.created_at,
                    "digest": {"summary": "disk full", "source": "db1", "severity": "critical"},
                    "resolved_at": self.resolved_at, "first": address, "latest": address,
                    "latest_at": self.created_at, "events": 1,
                })
            })
            .collect();
        let incident: Incident = serde_json::from_value(json!({
            "number": self.number, "revision": self.revision, "title": "disk full", "service": service,
            "urgency": self.urgency, "policy": "PPO0001", "incident_key": self.incident_key,
            "status": {"resolved": {"at": self.resolved_at, "reason": "requested"}},
            "created_at": self.created_at, "updated_at": self.resolved_at,
            "status_changed_at": self.resolved_at, "status_changed_by": resolver,
            "assignments": [], "acknowledgements": [],
            "escalation": {"level": 1, "round": 0}, "alerts": alerts,
            "timeline": [
                {"at": self.created_at, "agent": {"service": service},
                 "what": {"escalated": {"level": 1, "round": 0, "reason": "opened", "users": assigned}}},
                {"at": self.resolved_at, "agent": resolver, "what": {"resolved": {"reason": "requested"}}},
            ],
        }))
        .unwrap();
        Arc::new(ClosedIncident {
            incident,
            service_name: "Database".into(),
            users: self.assigned.iter().map(|n| (user(*n), format!("User {n}").into())).collect(),
            events: Vec::new(),
        })
    }
}

/// Builds a stored event at the given position in an intake.
pub fn event(intake: u128, seq: u64, index: u32, accepted_at: i64) -> StoredEvent {
    StoredEvent {
        address: EventAddress { intake: Uuid::from_u128(intake), seq, index },
        accepted_at: at(accepted_at),
        body: format!("{{\"door\": {intake}, \"seq\": {seq}, \"index\": {index}}}").into(),
    }
}

pub fn numbers<const N: usize>(numbers: [u64; N]) -> Vec<IncidentNumber> {
    numbers.map(IncidentNumber::new).to_vec()
}
