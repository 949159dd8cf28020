//! Keeps a resolve that could not be sent from closing an alert that has been triggered again.

use serde_json::Value;

use super::{Entry, Error, Spool};
use crate::Client;
use crate::events::Destination;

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

    /// Handles `accepted`, an event that has overtaken these resolves. Sets aside those that would close its alert,
    /// and returns their dedup keys.
    ///
    /// Whether two different destinations lead to the same alert cannot be known without a token. Such a resolve
    /// only remembers the trigger's destination, and `is_outdated` decides when it is sent.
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
                if resolve.pending_lookup.is_some()
                    || Destination::of(&resolve.event).as_ref() == Some(&destination)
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
    destination.may_be_among(&resolve.overtaken_by, client).await
}

pub(super) fn set_aside(spool: &Spool, id: &str, resolve: &Entry) -> Result<(), Error> {
    let reason = "the alert was triggered again before this resolve could be sent";
    spool.reject(id, Some(&Entry { is_retried: false, ..resolve.clone() }), reason)
}
