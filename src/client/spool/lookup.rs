//! Finishes a `pd resolve KEY` that was queued because its incident could not be looked up.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;
use pd_wire::event::CLOCK_SKEW_MAX;
use pd_wire::rest::alert::{Alert, AlertStatus, AlertUpdate};
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::{Incident, IncidentStatus, IncidentUpdate};
use pd_wire::{endpoints, param};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Entry;
use crate::events::{self, Destination};
use crate::request::EventTime;
use crate::{Client, Error, RoutingKeyFilter, Typed, incidents};

/// Marks a queued resolve whose incident could not be looked up, and may therefore be on any service.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PendingLookup {
    /// Where the trigger with the same dedup key is sent, if it was queued too.
    pub queued_trigger: Option<Destination>,
    /// Whether the event has reached its routing key, so that only the lookup is left.
    #[serde(default)]
    pub is_event_sent: bool,
}

/// What the lookup has added to sending the event.
pub(super) enum Outcome {
    /// There is nothing to report.
    Done,
    /// No incident has the dedup key. An event rule may have changed it.
    NotFound,
    /// It has resolved an alert of this incident.
    Resolved(Box<Incident>),
    /// An open incident has the dedup key, but may not be the one that was meant.
    LeftOpen { reason: String },
}

/// Resolves the alert that had the dedup key when the resolve was queued, on whichever service. Nobody is watching, so
/// it does nothing when in doubt: an incident that stays open does less harm than closing the wrong one.
pub(super) async fn resolve_on_any_service(
    client: &Client,
    event_id: &str,
    entry: &Entry,
    PendingLookup { queued_trigger, .. }: &PendingLookup,
) -> Result<Outcome, Error> {
    let Some(key) = entry.event["dedup_key"].as_str() else { return Ok(Outcome::Done) };
    client.require_token()?;
    let found = incidents::list_with_key(client, key, true).await?;
    if found.incomplete {
        return Err(Error::EventsPending);
    }
    if found.items.is_empty() && queued_trigger.is_none() {
        return Ok(Outcome::NotFound);
    }
    let mut incidents = Vec::new();
    for incident in found.items {
        // A queued trigger opens its incident only now.
        let was_open = !was_resolved_by(&incident, entry.spooled_at)
            && (queued_trigger.is_some() || was_created_by(&incident.created_at, entry.spooled_at));
        if was_open && !was_triggered_again(client, entry, &incident).await? {
            incidents.push(incident);
        }
    }
    let services: BTreeSet<_> = incidents.iter().map(|incident| &incident.service.id).collect();
    let is_ambiguous = services.len() > 1;
    incidents.retain(|incident| incident.status != IncidentStatus::Resolved);
    if is_ambiguous && !incidents.is_empty() {
        return Ok(left_open(&incidents, "several services had this dedup key"));
    }
    if let Some(destination) = queued_trigger {
        if destination.may_be_among(&entry.overtaken_by, client).await? {
            return Ok(Outcome::Done);
        }
        send_to(client, destination.clone(), event_id, entry).await?;
        return Ok(Outcome::Done);
    }
    let incident = match incidents.as_slice() {
        [] => return Ok(Outcome::Done),
        [only] => only,
        _ => return Ok(left_open(&incidents, "several incidents have this dedup key")),
    };
    if client.belongs_to_other_team(incident).await? {
        return Ok(left_open(&incidents, "the incident belongs to another team"));
    }
    let has_resolved = resolve_alert(client, incident, key, event_id, entry).await?;
    Ok(if has_resolved { Outcome::Resolved(Box::new(incident.clone().into_inner())) } else { Outcome::Done })
}

/// Sends the resolve to a destination that the lookup has found.
async fn send_to(
    client: &Client,
    destination: Destination,
    event_id: &str,
    resolve: &Entry,
) -> Result<(), Error> {
    let mut event = json!({"event_action": "resolve", "dedup_key": resolve.event["dedup_key"]});
    destination.set_on(&mut event);
    events::enqueue_dated(client, &format!("{event_id}-2"), &event, EventTime::Dated(resolve.spooled_at))
        .await?;
    Ok(())
}

/// Whether a trigger that overtook the resolve may have reached the incident.
async fn was_triggered_again(client: &Client, resolve: &Entry, incident: &Incident) -> Result<bool, Error> {
    for destination in &resolve.overtaken_by {
        let has_reached = match destination {
            Destination::RoutingKey(key) => RoutingKeyFilter::new(client, key).includes(incident).await?,
            Destination::Service(name) => {
                events::named_service(client, name).await?.head.id == incident.service.id
            }
        };
        if has_reached {
            return Ok(true);
        }
    }
    Ok(false)
}

fn left_open(incidents: &[Typed<Incident>], cause: &str) -> Outcome {
    let describe =
        |incident: &Typed<Incident>| format!("#{} on {}", incident.incident_number, incident.service.name());
    let still_open: Vec<_> = incidents.iter().map(describe).collect();
    Outcome::LeftOpen {
        reason: format!(
            "{cause}, so the resolve went only to the default routing key; use `pd resolve --event KEY --service NAME`; not resolved: {}",
            still_open.join(", ")
        ),
    }
}

/// Allows for no clock skew, because any allowance would also include alerts that were triggered after the resolve.
fn was_created_by(created_at: &str, at: Timestamp) -> bool {
    Timestamp::parse(created_at).is_some_and(|created_at| created_at <= at)
}

fn was_last_triggered_by(alert: &Alert, at: Timestamp) -> bool {
    was_created_by(alert.last_event_at.as_deref().unwrap_or(&alert.created_at), at)
}

fn was_resolved_by(incident: &Incident, at: Timestamp) -> bool {
    let resolved_at = incident.resolved_at.as_deref().and_then(Timestamp::parse);
    resolved_at.is_some_and(|resolved_at| resolved_at < at.minus(CLOCK_SKEW_MAX))
}

/// Resolves only the alert with this key, because others may have joined the incident since the resolve was queued.
/// Returns `false` if that alert is not firing, or has been triggered again.
async fn resolve_alert(
    client: &Client,
    incident: &Incident,
    key: &str,
    event_id: &str,
    resolve: &Entry,
) -> Result<bool, Error> {
    let id = &incident.head.id;
    // An incident that was created through the REST API has a key but no alerts.
    if incident.alert_counts.all == 0 {
        let fields = IncidentUpdate { status: Some(IncidentStatus::Resolved), ..IncidentUpdate::default() };
        client.change_incidents(&[incidents::update_of(id, fields)]).await?;
        return Ok(true);
    }
    let request = endpoints::LIST_ALERTS.call_at(id).with(param::ALERT_KEY, key);
    let request = request.with(param::STATUSES, "triggered");
    let firing = client.all(&request).await?;
    let Some(alert) = firing.first() else { return Ok(false) };
    if !was_last_triggered_by(alert, resolve.spooled_at.minus(CLOCK_SKEW_MAX)) {
        // The API only has arrival times, in whole seconds. The server knows whether the trigger is really newer.
        send_to(client, Destination::Service(incident.service.id.clone()), event_id, resolve).await?;
        // This waits until the event has been processed.
        incidents::list_with_key(client, key, true).await?;
        return Ok(client.all(&request).await?.is_empty());
    }
    let update = AlertUpdate { status: Some(AlertStatus::Resolved), ..AlertUpdate::default() };
    let request = endpoints::UPDATE_ALERT.send_to((id.as_str(), alert.head.id.as_str()), One(update));
    client.call(&request.with_key(client.fresh_key())).await?;
    Ok(true)
}
