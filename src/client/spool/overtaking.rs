//! Handles a trigger that overtakes a resolve: the trigger must still page, and the resolve must not close its alert.

use std::sync::atomic::Ordering;

use pd_base::time::Timestamp;
use serde_json::{Value, json};

use super::{Entry, Error, PendingLookup, Spool};
use crate::Client;
use crate::events::{self, Destination};
use crate::request::EventTime;

/// The resolves that a flush did not send, with the IDs of their files.
#[derive(Debug, Default)]
pub struct SkippedResolves {
    for_this_server: Vec<(String, Entry)>,
    /// Another URL may lead to the same installation, which only an equal routing key shows.
    for_other_urls: Vec<(String, Entry)>,
}

impl SkippedResolves {
    pub(super) fn add(&mut self, id: &str, entry: &Entry) {
        if entry.event["event_action"] == "resolve" {
            self.for_this_server.push((id.to_owned(), entry.clone()));
        }
    }

    pub(super) fn add_for_other_url(&mut self, id: &str, entry: &Entry) {
        if entry.event["event_action"] == "resolve" && entry.event["routing_key"].is_string() {
            self.for_other_urls.push((id.to_owned(), entry.clone()));
        }
    }

    /// Sends an event ahead of these resolves. If one of them is for the alert of a trigger, that alert is resolved
    /// first. The trigger would otherwise join the old incident, and page nobody if that has been acknowledged.
    ///
    /// # Errors
    /// Fails in the same way as [`events::enqueue`].
    pub async fn send_ahead(
        &self,
        client: &Client,
        id: &str,
        event: &Value,
        created_at: Timestamp,
    ) -> Result<Value, crate::Error> {
        let Some(destination) = Destination::of(event).filter(|_| event["event_action"] == "trigger") else {
            let time = EventTime::at(created_at, client.clock().now());
            return events::enqueue_dated(client, id, event, time).await;
        };
        let found = self.find_resolve_for(client, &event["dedup_key"], &destination).await;
        if let Ok(Some(resolve_id)) = found {
            let mut resolve = json!({"event_action": "resolve", "dedup_key": event["dedup_key"]});
            destination.set_on(&mut resolve);
            // Concurrent triggers derive the same ID, so that one cannot resolve the alert that another has opened.
            // A resolve that may still arrive must be settled first. Any other failure must not stop the trigger.
            if let Err(error) = events::enqueue(client, &format!("{resolve_id}-0"), &resolve).await
                && error.is_unavailable()
            {
                return Err(error);
            }
        }
        let response = events::enqueue(client, id, event).await?;
        client.warnings.saw_unmatched_resolve.fetch_or(found.is_err(), Ordering::Relaxed);
        Ok(response)
    }

    /// Returns the ID of a resolve that is known to be for this alert. A guess could end another service's escalation,
    /// so this fails if the server cannot tell, as one before 0.5.0 cannot.
    async fn find_resolve_for(
        &self,
        client: &Client,
        dedup_key: &Value,
        destination: &Destination,
    ) -> Result<Option<&str>, crate::Error> {
        let has_key = |(_, resolve): &&(String, Entry)| resolve.event["dedup_key"] == *dedup_key;
        for (id, resolve) in self.for_other_urls.iter().filter(has_key) {
            if Destination::of(&resolve.event).as_ref() == Some(destination) {
                return Ok(Some(id));
            }
        }
        let mut result = Ok(None);
        for (id, resolve) in self.for_this_server.iter().filter(has_key) {
            match is_due_at(client, resolve, destination).await {
                Ok(true) => return Ok(Some(id)),
                Ok(false) => {}
                Err(error) => result = Err(error),
            }
        }
        result
    }

    /// Handles `accepted`, an event that has overtaken these resolves. Sets aside those that would close its alert,
    /// and returns their dedup keys.
    ///
    /// A resolve that is addressed differently only remembers the trigger's destination. `is_outdated` or its lookup
    /// decides when it is sent.
    ///
    /// # Errors
    /// Returns an error if the spool cannot be modified.
    pub fn set_aside_outdated(&mut self, spool: &Spool, accepted: &Value) -> Result<Vec<String>, Error> {
        let (Some(key), Some(destination)) = (accepted["dedup_key"].as_str(), Destination::of(accepted))
        else {
            return Ok(Vec::new());
        };
        if accepted["event_action"] != "trigger" {
            return Ok(Vec::new());
        }
        let mut outdated = Vec::new();
        let is_same_alert = |(_, resolve): &mut (String, Entry)| {
            resolve.event["dedup_key"] == key && resolve.event["routing_key"] == accepted["routing_key"]
        };
        for (id, resolve) in self.for_other_urls.extract_if(.., is_same_alert) {
            set_aside(spool, &id, &resolve)?;
            outdated.push(key.to_owned());
        }
        for (id, mut resolve) in std::mem::take(&mut self.for_this_server) {
            if resolve.event["dedup_key"] == key {
                if resolve.pending_lookup.is_none()
                    && Destination::of(&resolve.event).as_ref() == Some(&destination)
                {
                    set_aside(spool, &id, &resolve)?;
                    outdated.push(key.to_owned());
                    continue;
                }
                if resolve.overtaken_by.insert(destination.clone()) {
                    spool.update(&id, &resolve)?;
                }
            }
            self.for_this_server.push((id, resolve));
        }
        Ok(outdated)
    }
}

/// Whether the resolve is meant for the alert at `destination`, and has not closed it yet.
async fn is_due_at(
    client: &Client,
    resolve: &Entry,
    destination: &Destination,
) -> Result<bool, crate::Error> {
    for earlier in &resolve.overtaken_by {
        // The alert there is newer than the resolve.
        if earlier.is_same_as(destination, client).await? {
            return Ok(false);
        }
    }
    let Some(own) = Destination::of(&resolve.event) else { return Ok(false) };
    let is_addressed = own.is_same_as(destination, client).await?;
    match &resolve.pending_lookup {
        None => Ok(is_addressed),
        Some(lookup) if is_addressed => Ok(!lookup.is_event_sent),
        Some(PendingLookup { queued_trigger: Some(meant), .. }) => {
            meant.is_same_as(destination, client).await
        }
        Some(PendingLookup { queued_trigger: None, .. }) => {
            let key = resolve.event["dedup_key"].as_str().unwrap_or_default();
            let is_meant = destination.had_only_alert(key, resolve.spooled_at, client).await?;
            // Another context may be another team's, and only the resolve's token could tell.
            if is_meant && resolve.context != client.target().context {
                return Err(crate::Error::NoToken);
            }
            Ok(is_meant)
        }
    }
}

/// Whether a trigger that overtook this resolve may be for the same alert.
pub(super) async fn is_outdated(client: &Client, resolve: &Entry) -> Result<bool, crate::Error> {
    let Some(destination) = Destination::of(&resolve.event) else { return Ok(false) };
    destination.may_be_among(&resolve.overtaken_by, client).await
}

pub(super) fn set_aside(spool: &Spool, id: &str, resolve: &Entry) -> Result<(), Error> {
    let reason = "the alert was triggered again, so this resolve is not retried";
    spool.reject(id, Some(&Entry { is_retried: false, ..resolve.clone() }), reason)
}
