//! Finishes a `pd resolve KEY` that was queued because its incident could not be looked up.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_wire::rest::incident::{Incident, IncidentStatus, IncidentUpdate};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Entry;
use crate::events::{self, Destination};
use crate::{Client, Error, incidents};

/// How far this machine's clock may be from the server's.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(60);

/// Marks a queued resolve whose incident could not be looked up, and may therefore be on any service.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PendingLookup {
    /// Where the trigger with the same dedup key is sent, if it was queued too.
    pub queued_trigger: Option<Destination>,
}

/// Resolves the alert that had the dedup key when the resolve was queued, on whichever service. Does nothing if
/// several services had the key, because an incident that stays open does less harm than closing the wrong one.
pub(super) async fn resolve_on_any_service(
    client: &Client,
    event_id: &str,
    entry: &Entry,
    PendingLookup { queued_trigger }: &PendingLookup,
) -> Result<(), Error> {
    let Some(key) = entry.event["dedup_key"].as_str() else { return Ok(()) };
    let mut incidents = incidents::with_key(client, key).await?;
    // A queued trigger opens its incident only now.
    incidents.retain(|incident| {
        !was_resolved_by(incident, entry.spooled_at)
            && (queued_trigger.is_some() || was_opened_by(incident, entry.spooled_at))
    });
    let services: BTreeSet<_> = incidents.iter().map(|incident| &incident.service.id).collect();
    if services.len() > 1 {
        return Ok(());
    }
    // The server may not have processed the trigger yet, but it keeps the order of events.
    if let Some(destination) = queued_trigger {
        let mut event = json!({"event_action": "resolve", "dedup_key": key});
        destination.clone().set_on(&mut event);
        return events::enqueue(client, &format!("{event_id}-2"), &event).await.map(drop);
    }
    incidents.retain(|incident| incident.status != IncidentStatus::Resolved);
    match incidents.as_slice() {
        // Other alerts may have joined the incident since, and nobody has asked to resolve those.
        [incident] if incident.alert_counts.triggered <= 1 => resolve(client, incident).await,
        _ => Ok(()),
    }
}

fn was_opened_by(incident: &Incident, at: Timestamp) -> bool {
    Timestamp::parse(&incident.created_at).is_some_and(|opened_at| opened_at <= at.plus(CLOCK_SKEW_MAX))
}

fn was_resolved_by(incident: &Incident, at: Timestamp) -> bool {
    let resolved_at = incident.resolved_at.as_deref().and_then(Timestamp::parse);
    resolved_at.is_some_and(|resolved_at| resolved_at < at.minus(CLOCK_SKEW_MAX))
}

async fn resolve(client: &Client, incident: &Incident) -> Result<(), Error> {
    let fields = IncidentUpdate { status: Some(IncidentStatus::Resolved), ..IncidentUpdate::default() };
    client.change_incidents(&[incidents::update_of(&incident.head.id, fields)]).await.map(drop)
}
