//! Limits the search for an incident to those that were triggered with one routing key.

use std::collections::BTreeSet;

use pd_wire::endpoints;
use pd_wire::rest::alert::Alert;
use pd_wire::rest::incident::Incident;
use tokio::sync::OnceCell;

use crate::incidents::{self, IncidentName};
use crate::{Client, Error, Typed, events};

/// Maximum number of an incident's alerts to search for an integration.
const ALERTS_MAX: usize = 1_000;

/// Finds incidents, but ignores those whose alerts were all sent with other routing keys.
#[derive(Debug)]
pub struct RoutingKeyFilter<'a> {
    client: &'a Client,
    routing_key: &'a str,
    /// The IDs of the integrations that do not accept the key, which the first search fetches.
    other_integrations: OnceCell<BTreeSet<String>>,
}

impl<'a> RoutingKeyFilter<'a> {
    pub fn new(client: &'a Client, routing_key: &'a str) -> Self {
        Self { client, routing_key, other_integrations: OnceCell::new() }
    }

    /// Like [`Client::find_incident`], but prefers a dedup key to a number, as a script that passes its routing key
    /// expects.
    ///
    /// # Errors
    /// Fails in the same way as [`Client::find_incident`].
    pub async fn find_incident(&self, name: &str) -> Result<Typed<Incident>, Error> {
        let mut candidates = incidents::with_key(self.client, name).await?;
        let may_be_id =
            !matches!(IncidentName::guess(name), IncidentName::DedupKey(_)) || incidents::is_id_prefix(name);
        if candidates.is_empty() && may_be_id {
            candidates.push(self.client.find_incident(name).await?);
        }
        let (open, resolved) = incidents::split_by_status(candidates);
        let mut own = Vec::new();
        for incident in open {
            if self.includes(&incident).await? {
                own.push(incident);
            }
        }
        if !own.is_empty() {
            return incidents::open_or_latest(name, own);
        }
        for incident in resolved {
            if self.includes(&incident).await? {
                return Ok(incident);
            }
        }
        Err(incidents::not_found(format!("incident {name} not found for this routing key")))
    }

    /// Whether the incident may have been triggered with the routing key.
    ///
    /// # Errors
    /// Returns an error if the integrations or the incident's alerts cannot be listed.
    pub async fn includes(&self, incident: &Incident) -> Result<bool, Error> {
        let fetch = || events::integrations_without_key(self.client, self.routing_key);
        let others = self.other_integrations.get_or_try_init(fetch).await?;
        let request = endpoints::LIST_ALERTS.call_at(&incident.head.id);
        let alerts = self.client.list::<Alert>(&request, ALERTS_MAX).await?.items;
        Ok(alerts.is_empty() || alerts.iter().any(|alert| !others.contains(&alert.integration.id)))
    }
}
