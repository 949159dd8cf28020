//! Sends spooled events, in order.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_wire::rest::incident::Incident;

use super::lookup::{self, Outcome};
use super::overtaking::{self, SkippedResolves};
use super::{Entry, Error, Spool};
use crate::request::EventTime;
use crate::{Client, events};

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
    /// Why an event's service or incident could not be looked up. This does not hold up the other events.
    pub lookup_error: Option<crate::Error>,
    /// The dedup keys of the resolves that were set aside, because their alerts were triggered again.
    pub outdated: Vec<String>,
    /// The incidents in which a lookup has resolved an alert that was not sent with the resolve's routing key.
    pub resolved_by_lookup: Vec<Incident>,
    /// The dedup keys of the resolves whose lookup found no incident.
    pub not_found: Vec<String>,
    /// The resolves that are still unsent, and that a new event would overtake.
    pub skipped_resolves: SkippedResolves,
    /// Whether another process is sending events.
    pub busy: bool,
}

impl FlushResult {
    /// Whether a new event can be sent directly without overtaking a spooled event.
    pub fn can_send(&self) -> bool {
        self.error.is_none() && !self.busy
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
    if spool.waiting()?.is_empty() && spool.retried()?.is_empty() {
        return Ok(FlushResult::default());
    }
    let Some(_lock) = spool.lock_sending(lock_timeout, &**client.clock()).await? else {
        return Ok(FlushResult { busy: true, ..FlushResult::default() });
    };
    let mut flush = Flush {
        spool,
        client,
        include_stale,
        urls: client.target().url_strings(),
        unknown_destinations: BTreeSet::new(),
        result: FlushResult::default(),
    };
    for file in spool.unsent()? {
        match file.entry {
            Ok(entry) => flush.process(&file.id, &entry).await?,
            Err(reason) => {
                spool.reject(&file.id, None, &reason)?;
                flush.result.rejected.push((file.id, reason));
            }
        }
    }
    Ok(flush.result)
}

/// One pass over the spool.
struct Flush<'a> {
    spool: &'a Spool,
    client: &'a Client,
    include_stale: bool,
    /// The endpoints of the client's server.
    urls: Vec<String>,
    /// The destinations that the server does not know. Retrying one event per destination is enough to find out.
    unknown_destinations: BTreeSet<String>,
    result: FlushResult,
}

impl Flush<'_> {
    async fn process(&mut self, id: &str, entry: &Entry) -> Result<(), Error> {
        let is_destination_unknown =
            entry.destination().is_some_and(|destination| self.unknown_destinations.contains(destination));
        if !entry.is_for(&self.urls) {
            self.result.other_servers += 1;
            self.result.skipped_resolves.add_for_other_url(id, entry);
        } else if entry.is_stale(self.client.clock().now()) && !self.include_stale {
            self.result.stale += usize::from(entry.rejected.is_none());
            self.result.skipped_resolves.add(id, entry);
        } else if self.result.error.is_some() {
            self.result.remaining += 1;
        } else if entry.is_retried && is_destination_unknown {
            self.result.retried_later += 1;
            self.result.skipped_resolves.add(id, entry);
        } else {
            self.send(id, entry).await?;
        }
        Ok(())
    }

    async fn send(&mut self, id: &str, entry: &Entry) -> Result<(), Error> {
        let delivery = deliver(self.client, id, entry, &self.result.skipped_resolves).await;
        let mut entry = entry.clone();
        if let (Ok(Delivery::LookupFailed(_)), Some(lookup)) = (&delivery, &mut entry.pending_lookup)
            && !lookup.is_event_sent
        {
            lookup.is_event_sent = true;
            self.spool.update(id, &entry)?;
        }
        self.record(id, &entry, delivery)
    }

    /// Removes the event, sets it aside or leaves it queued, depending on how its delivery went.
    fn record(
        &mut self,
        id: &str,
        entry: &Entry,
        delivery: Result<Delivery, crate::Error>,
    ) -> Result<(), Error> {
        match delivery {
            Ok(Delivery::Accepted(Outcome::LeftOpen { reason })) => self.reject(id, entry, reason, false)?,
            Ok(Delivery::Accepted(outcome)) => {
                match outcome {
                    Outcome::Resolved(incident) => self.result.resolved_by_lookup.push(*incident),
                    Outcome::NotFound => {
                        self.result.not_found.extend(entry.event["dedup_key"].as_str().map(str::to_owned))
                    }
                    Outcome::Done | Outcome::LeftOpen { .. } => {}
                }
                let outdated = self.result.skipped_resolves.set_aside_outdated(self.spool, &entry.event)?;
                self.result.outdated.extend(outdated);
                self.spool.remove(id)?;
                self.result.sent += 1;
            }
            Ok(Delivery::Outdated) => {
                overtaking::set_aside(self.spool, id, entry)?;
                self.result.outdated.extend(entry.event["dedup_key"].as_str().map(str::to_owned));
            }
            // Otherwise, a later command would resolve the alert with another user's token.
            Ok(Delivery::LookupFailed(error)) | Err(error)
                if error.is_denied() && entry.event["event_action"] == "resolve" =>
            {
                self.reject(id, entry, error.to_string(), false)?;
            }
            Ok(Delivery::LookupFailed(error @ crate::Error::NotFound { .. })) => {
                self.reject(id, entry, error.to_string(), true)?;
            }
            Ok(Delivery::LookupFailed(error)) => self.skip(id, entry, error),
            // The event did not cause these errors, so keep it queued. The failure may be temporary, or the response
            // may have come from the wrong server.
            Err(error @ (crate::Error::InvalidResponse { .. } | crate::Error::Setup(_))) => self.stop(error),
            Err(error) if error.is_unavailable() => self.stop(error),
            // Leave the event queued, so that a later command with a valid token can send it.
            Err(error @ (crate::Error::Auth { .. } | crate::Error::NoToken)) if entry.needs_token() => {
                self.skip(id, entry, error);
            }
            Err(error) => {
                let is_retried =
                    error.is_unknown_routing_key() || matches!(error, crate::Error::NotFound { .. });
                self.reject(id, entry, error.to_string(), is_retried)?;
            }
        }
        Ok(())
    }

    fn reject(&mut self, id: &str, entry: &Entry, reason: String, is_retried: bool) -> Result<(), Error> {
        let rejected = Entry { is_retried, rejected: Some(reason.clone()), ..entry.clone() };
        if is_retried {
            self.result.retried_later += 1;
            self.result.skipped_resolves.add(id, &rejected);
            self.unknown_destinations.extend(entry.destination().map(str::to_owned));
        }
        self.spool.reject(id, Some(&rejected), &reason)?;
        if entry.rejected.as_ref() != Some(&reason) {
            let key = entry.event["dedup_key"].as_str().unwrap_or(id).to_owned();
            self.result.rejected.push((key, reason));
        }
        Ok(())
    }

    /// Leaves an event queued, but goes on with the others.
    fn skip(&mut self, id: &str, entry: &Entry, error: crate::Error) {
        self.result.remaining += 1;
        self.result.lookup_error = Some(error);
        self.result.skipped_resolves.add(id, entry);
    }

    fn stop(&mut self, error: crate::Error) {
        self.result.remaining += 1;
        self.result.error = Some(error);
    }
}

enum Delivery {
    Accepted(Outcome),
    /// The event is a resolve, and was not sent because its alert was triggered again.
    Outdated,
    /// The server accepted a resolve for any service, but it has only reached one routing key so far.
    LookupFailed(crate::Error),
}

async fn deliver(
    client: &Client,
    id: &str,
    entry: &Entry,
    skipped: &SkippedResolves,
) -> Result<Delivery, crate::Error> {
    let is_outdated = overtaking::is_outdated(client, entry).await?;
    // A lookup may still find the alert on a service that has had no new trigger.
    if is_outdated && entry.pending_lookup.is_none() {
        return Ok(Delivery::Outdated);
    }
    // The second part of the file's ID is the event ID.
    let event_id = id.split_once('-').map_or(id, |(_, id)| id);
    let is_sent = entry.pending_lookup.as_ref().is_some_and(|lookup| lookup.is_event_sent);
    if !is_outdated && !is_sent {
        if entry.event["event_action"] == "resolve" {
            events::enqueue_dated(client, event_id, &entry.event, EventTime::Dated(entry.spooled_at)).await?;
        } else {
            skipped.send_ahead(client, event_id, &entry.event, entry.spooled_at).await?;
        }
    }
    let Some(pending) = &entry.pending_lookup else {
        return Ok(Delivery::Accepted(Outcome::Done));
    };
    Ok(match lookup::resolve_on_any_service(client, event_id, entry, pending).await {
        Ok(outcome) => Delivery::Accepted(outcome),
        Err(error) => Delivery::LookupFailed(error),
    })
}
