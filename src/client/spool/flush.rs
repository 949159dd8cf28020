//! Sends spooled events, in order.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use super::{Entry, Error, Spool};
use crate::{Client, events};

const OUTDATED: &str = "the alert was triggered again before this resolve could be sent";

#[derive(Debug, Default)]
pub struct FlushResult {
    /// Number of events that the server has accepted.
    pub sent: usize,
    /// The events that were set aside, each with the reason. A rejected event is identified by its dedup key, and
    /// an unreadable file by its name.
    pub rejected: Vec<(String, String)>,
    /// Number of rejected events that will be tried again, including those that were rejected earlier.
    pub retried_later: usize,
    /// Number of queued events that are too old to be sent automatically.
    pub stale: usize,
    /// Number of events for other servers.
    pub other_servers: usize,
    /// Number of events that are still queued for this server.
    pub remaining: usize,
    /// The error that prevented the remaining events from being sent.
    pub error: Option<crate::Error>,
    /// Why the events that name a service were not sent. This does not hold up events that have a routing key.
    pub token_error: Option<crate::Error>,
    /// The dedup keys of the resolves that were set aside by [`Self::record_sent`].
    pub outdated: Vec<String>,
    /// Whether another process is sending events.
    pub busy: bool,
    /// The destinations that the server does not know. Retrying one event per destination is enough to find out.
    unknown_destinations: BTreeSet<String>,
    /// The resolves that later events may overtake, with the IDs of their files.
    skipped_resolves: Vec<(String, Entry)>,
}

impl FlushResult {
    /// Whether a new event can be sent directly without overtaking a spooled event.
    pub fn can_send(&self) -> bool {
        self.error.is_none() && !self.busy
    }

    /// Records that the server has accepted `event`. If it is a trigger, the skipped resolves with its dedup key are
    /// set aside, because they would close the new incident.
    ///
    /// # Errors
    /// Returns an error if the spool cannot be modified.
    pub fn record_sent(&mut self, spool: &Spool, event: &Value) -> Result<(), Error> {
        let Some(key) = event["dedup_key"].as_str().filter(|_| event["event_action"] == "trigger") else {
            return Ok(());
        };
        let has_same_key = |(_, resolve): &mut (String, Entry)| resolve.event["dedup_key"] == key;
        for (id, resolve) in self.skipped_resolves.extract_if(.., has_same_key) {
            spool.reject(&id, Some(&Entry { is_retried: false, ..resolve }), OUTDATED)?;
            self.outdated.push(key.to_owned());
        }
        Ok(())
    }

    fn record_skipped(&mut self, id: &str, entry: &Entry) {
        if entry.event["event_action"] == "resolve" {
            self.skipped_resolves.push((id.to_owned(), entry.clone()));
        }
    }
}

/// Sends the spooled events for the client's server, oldest first, and stops if the server is unavailable. Accepted
/// events are removed from the spool.
///
/// # Errors
/// Returns an error if the spool cannot be read or modified. Events that were already sent may then be sent again,
/// which is harmless.
pub async fn flush(
    spool: &Spool,
    client: &Client,
    include_stale: bool,
    lock_timeout: Duration,
) -> Result<FlushResult, Error> {
    let mut result = FlushResult::default();
    if spool.unsent()?.is_empty() {
        return Ok(result);
    }
    let Some(_lock) = spool.lock_sending(lock_timeout, &**client.clock()).await? else {
        return Ok(FlushResult { busy: true, ..result });
    };
    let urls: Vec<_> = client.target().urls.iter().map(ToString::to_string).collect();
    for file in spool.unsent()? {
        let entry = match file.entry {
            Ok(entry) => entry,
            Err(reason) => {
                spool.reject(&file.id, None, &reason)?;
                result.rejected.push((file.id, reason));
                continue;
            }
        };
        let is_destination_unknown =
            entry.destination().is_some_and(|destination| result.unknown_destinations.contains(destination));
        if !entry.is_for(&urls) {
            result.other_servers += 1;
        } else if entry.is_stale(client.clock().now()) && !include_stale {
            result.stale += usize::from(entry.rejected.is_none());
            result.record_skipped(&file.id, &entry);
        } else if result.error.is_some() {
            result.remaining += 1;
        } else if entry.is_retried && is_destination_unknown {
            result.retried_later += 1;
            result.record_skipped(&file.id, &entry);
        } else {
            send(spool, client, &file.id, &entry, &mut result).await?;
        }
    }
    Ok(result)
}

async fn send(
    spool: &Spool,
    client: &Client,
    id: &str,
    entry: &Entry,
    result: &mut FlushResult,
) -> Result<(), Error> {
    // The second part of the file's ID is the event ID.
    let event_id = id.split_once('-').map_or(id, |(_, id)| id);
    match events::enqueue(client, event_id, &entry.event).await {
        Ok(_) => {
            result.record_sent(spool, &entry.event)?;
            spool.remove(id)?;
            result.sent += 1;
        }
        // The event did not cause these errors, so keep it queued. The failure may be temporary, or the response
        // may have come from the wrong server.
        Err(error @ (crate::Error::InvalidResponse { .. } | crate::Error::Setup(_))) => stop(result, error),
        Err(error) if error.is_unavailable() => stop(result, error),
        // Looking up the event's service requires a valid token. Leave the event queued so that a later command
        // with a valid token can send it.
        Err(error @ crate::Error::Auth { .. }) if entry.event.get(events::SERVICE_FIELD).is_some() => {
            result.remaining += 1;
            result.token_error = Some(error);
            result.record_skipped(id, entry);
        }
        Err(error) => {
            let is_retried = error.is_unknown_routing_key() || matches!(error, crate::Error::NotFound { .. });
            if is_retried {
                result.retried_later += 1;
                result.record_skipped(id, entry);
                result.unknown_destinations.extend(entry.destination().map(str::to_owned));
            }
            let reason = error.to_string();
            spool.reject(id, Some(&Entry { is_retried, ..entry.clone() }), &reason)?;
            if entry.rejected.as_ref() != Some(&reason) {
                let key = entry.event["dedup_key"].as_str().unwrap_or(id).to_owned();
                result.rejected.push((key, reason));
            }
        }
    }
    Ok(())
}

fn stop(result: &mut FlushResult, error: crate::Error) {
    result.remaining += 1;
    result.error = Some(error);
}
