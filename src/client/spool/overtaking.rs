//! Handles a trigger that overtakes a resolve: the trigger must still page, and the resolve must not close its alert.

use serde_json::{Value, json};

use super::{Entry, Error, Spool};
use crate::Client;
use crate::events::{self, Destination};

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
    pub async fn send_ahead(&self, client: &Client, id: &str, event: &Value) -> Result<Value, crate::Error> {
        if let Some(destination) = Destination::of(event).filter(|_| event["event_action"] == "trigger")
            && self.has_resolve_for(&event["dedup_key"], &destination)
        {
            let mut resolve = json!({"event_action": "resolve", "dedup_key": event["dedup_key"]});
            destination.set_on(&mut resolve);
            // A resolve that may still arrive must be settled first. Any other failure must not stop the trigger.
            if let Err(error) = events::enqueue(client, &format!("{id}-0"), &resolve).await
                && error.is_unavailable()
            {
                return Err(error);
            }
        }
        events::enqueue(client, id, event).await
    }

    /// Whether one of these resolves is certainly for this alert. A guess could end another service's escalation.
    fn has_resolve_for(&self, dedup_key: &Value, destination: &Destination) -> bool {
        // One that awaits only its lookup has already been sent to its destination.
        let unsent = self.for_this_server.iter().filter(|(_, resolve)| resolve.pending_lookup.is_none());
        unsent.chain(&self.for_other_urls).any(|(_, resolve)| {
            resolve.event["dedup_key"] == *dedup_key
                && Destination::of(&resolve.event).as_ref() == Some(destination)
        })
    }

    /// Whether a resolve that names a service is waiting, and only a token could tell if it is for this trigger's alert.
    pub fn may_precede(&self, trigger: &Value) -> bool {
        let is_uncertain = |resolve: &Entry| {
            resolve.event.get(events::SERVICE_FIELD).is_some()
                && Destination::of(&resolve.event) != Destination::of(trigger)
        };
        trigger["event_action"] == "trigger"
            && self.for_this_server.iter().any(|(_, resolve)| {
                resolve.event["dedup_key"] == trigger["dedup_key"] && is_uncertain(resolve)
            })
    }

    /// Handles `accepted`, an event that has overtaken these resolves. Sets aside those that would close its alert,
    /// and returns their dedup keys.
    ///
    /// Whether two different destinations lead to the same alert cannot be known without a token. Such a resolve
    /// only remembers the trigger's destination, and `is_outdated` or its lookup decides when it is sent.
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

/// Whether a trigger that overtook this resolve may be for the same alert.
pub(super) async fn is_outdated(client: &Client, resolve: &Entry) -> Result<bool, crate::Error> {
    let Some(destination) = Destination::of(&resolve.event) else { return Ok(false) };
    if matches!(destination, Destination::Service(_)) {
        client.target().token.as_ref().ok_or(crate::Error::NoToken)?;
    }
    destination.may_be_among(&resolve.overtaken_by, client).await
}

pub(super) fn set_aside(spool: &Spool, id: &str, resolve: &Entry) -> Result<(), Error> {
    let reason = "the alert was triggered again before this resolve could be sent";
    spool.reject(id, Some(&Entry { is_retried: false, ..resolve.clone() }), reason)
}
