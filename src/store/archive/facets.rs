//! The fields of a closed incident that list queries use.

use pd_base::time::Timestamp;
use pd_domain::event::DedupKey;
use pd_domain::id::{IncidentNumber, ServiceId, UserId};
use pd_domain::incident::{ClosedIncident, Incident, Status};
use pd_domain::user::Urgency;
use serde::{Deserialize, Serialize};

use crate::journal::Error;

/// The fields of a closed incident that are used for filtering and sorting.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Facets {
    pub number: IncidentNumber,
    pub revision: u32,
    pub service: ServiceId,
    pub urgency: Urgency,
    pub created_at: Timestamp,
    pub resolved_at: Timestamp,
    /// Users who were assigned to the incident, acknowledged it or resolved it. Sorted and deduplicated.
    pub users: Vec<UserId>,
    /// The incident key and the alerts' dedup keys, sorted and deduplicated. They are not serialized with the other
    /// fields, because lookups by key go to the store instead.
    #[serde(skip)]
    pub keys: Vec<DedupKey>,
}

impl Facets {
    /// Extracts the facets of an incident. Fails if the incident is still open.
    pub fn of(closed: &ClosedIncident) -> Result<Self, Error> {
        let incident = &closed.incident;
        let Status::Resolved { at, .. } = incident.status else {
            let status = incident.status.as_str();
            return Err(Error::Invalid(format!(
                "incident {} is {status}: only resolved incidents can be archived",
                incident.number
            )));
        };
        Ok(Self {
            number: incident.number,
            revision: incident.revision,
            service: incident.service,
            urgency: incident.urgency,
            created_at: incident.created_at,
            resolved_at: at,
            users: users(incident),
            keys: keys(incident),
        })
    }
}

fn keys(incident: &Incident) -> Vec<DedupKey> {
    let alerts = incident.alerts.iter().map(|alert| &alert.dedup_key);
    let mut keys: Vec<_> = incident.incident_key.iter().chain(alerts).cloned().collect();
    keys.sort();
    keys.dedup();
    keys
}

fn users(incident: &Incident) -> Vec<UserId> {
    let mut users: Vec<UserId> = incident.participants().collect();
    users.sort();
    users.dedup();
    users
}
