//! Alert grouping: decides which open incident of the service an alert joins.

use std::sync::Arc;

use data_encoding::HEXLOWER;
use pd_base::time::Timestamp;
use sha2::{Digest as _, Sha256};

use crate::decide::draft::Draft;
use crate::event::expression::Fields;
use crate::id::IncidentNumber;
use crate::incident::Incident;
use crate::service::{Grouping, Service};

/// Maximum number of alerts in an incident. Once it is reached, the next alert opens a new incident.
pub(crate) const ALERTS_MAX: usize = 1_000;

/// Returns the alert's grouping keys, or an empty list if the alert is not grouped.
pub(super) fn keys(grouping: &Grouping, fields: &Fields) -> Vec<Arc<str>> {
    match grouping {
        Grouping::Time(_) => vec!["time".into()],
        Grouping::Fields { fields: names, all: true, .. } => {
            let mut hash = Sha256::new();
            for name in names {
                // An alert that lacks any of the fields is not grouped.
                let Some(value) = fields.text(name) else { return Vec::new() };
                hash_field(&mut hash, name, &value);
            }
            vec![hex_key("all", hash)]
        }
        Grouping::Fields { fields: names, all: false, .. } => {
            let key = |name: &Arc<str>| {
                let mut hash = Sha256::new();
                hash_field(&mut hash, name, &fields.text(name)?);
                Some(hex_key("any", hash))
            };
            names.iter().filter_map(key).collect()
        }
    }
}

fn hash_field(hash: &mut Sha256, name: &str, value: &str) {
    for text in [name, value] {
        hash.update((text.len() as u64).to_be_bytes());
        hash.update(text);
    }
}

fn hex_key(kind: &str, hash: Sha256) -> Arc<str> {
    format!("{kind}:{}", HEXLOWER.encode(&hash.finalize()[..16])).into()
}

/// Returns the open incident that an alert with these keys would join at `at`.
pub(super) fn find_incident(
    draft: &Draft,
    service: &Service,
    keys: &[Arc<str>],
    at: Timestamp,
) -> Option<IncidentNumber> {
    let grouping = service.grouping.as_ref()?;
    let incident_for_key = |key: &Arc<str>| draft.state.groups.get(&(service.id, key.clone())).copied();
    keys.iter()
        .filter_map(incident_for_key)
        .find(|number| draft.open_incident(*number).is_some_and(|incident| accepts(incident, grouping, at)))
}

fn accepts(incident: &Incident, grouping: &Grouping, at: Timestamp) -> bool {
    let within = match grouping {
        Grouping::Time(None) => true,
        Grouping::Time(Some(window)) => at.since(incident.created_at) <= *window,
        Grouping::Fields { within, .. } => {
            incident.group.as_ref().is_some_and(|group| at.since(group.last_at) <= *within)
        }
    };
    within && incident.alerts.len() < ALERTS_MAX
}
