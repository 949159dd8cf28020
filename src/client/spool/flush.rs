//! Sends spooled events, in order.

use std::time::Duration;

use super::{Entry, Error, Spool};
use crate::{Client, events};

#[derive(Debug, Default)]
pub struct FlushResult {
    /// Number of events that the server has accepted.
    pub sent: usize,
    /// Rejected events and unreadable files: the dedup key or file name, and the reason.
    pub rejected: Vec<(String, String)>,
    /// Number of events that are too old to be sent automatically.
    pub stale: usize,
    /// Number of events for other servers.
    pub other_servers: usize,
    /// Number of events that still wait for this server.
    pub remaining: usize,
    /// Why the rest was not sent.
    pub error: Option<crate::Error>,
    /// Whether another process is sending events.
    pub busy: bool,
}

impl FlushResult {
    /// Whether a new event can be sent without overtaking another one.
    pub fn can_send(&self) -> bool {
        self.error.is_none() && !self.busy
    }
}

/// Sends the events for the client's server, oldest first, until it is unavailable. Accepted events are removed.
///
/// # Errors
/// The spool cannot be read or changed. Events that were sent before may be sent again, which has no effect.
pub async fn flush(
    spool: &Spool,
    client: &Client,
    stale_too: bool,
    patience: Duration,
) -> Result<FlushResult, Error> {
    let mut done = FlushResult::default();
    if spool.waiting()?.is_empty() {
        return Ok(done);
    }
    let Some(_lock) = spool.lock_sending(patience, &**client.clock()).await? else {
        return Ok(FlushResult { busy: true, ..done });
    };
    let urls: Vec<_> = client.target().urls.iter().map(ToString::to_string).collect();
    for file in spool.list()? {
        let entry = match file.entry {
            Ok(entry) => entry,
            Err(reason) => {
                spool.reject(&file.id, None, &reason)?;
                done.rejected.push((file.id, reason));
                continue;
            }
        };
        if !entry.is_for(&urls) {
            done.other_servers += 1;
        } else if entry.is_stale(client.clock().now()) && !stale_too {
            done.stale += 1;
        } else if done.error.is_some() {
            done.remaining += 1;
        } else {
            send(spool, client, &file.id, &entry, &mut done).await?;
        }
    }
    Ok(done)
}

async fn send(
    spool: &Spool,
    client: &Client,
    id: &str,
    entry: &Entry,
    done: &mut FlushResult,
) -> Result<(), Error> {
    // The second part of the name is the event's own id.
    let event_id = id.split_once('-').map_or(id, |(_, id)| id);
    match events::enqueue(client, event_id, &entry.event).await {
        Ok(_) => {
            spool.remove(id)?;
            done.sent += 1;
        }
        // Neither is about the event: a retry may help, or another server answered.
        Err(error @ (crate::Error::InvalidResponse { .. } | crate::Error::Setup(_))) => stop(done, error),
        Err(error) if error.is_unavailable() => stop(done, error),
        // Looking up its service needs a token; a command that has one sends it.
        Err(crate::Error::Auth { .. }) if entry.event.get(events::SERVICE_FIELD).is_some() => {
            done.remaining += 1
        }
        Err(error) => {
            let reason = error.to_string();
            spool.reject(id, Some(entry), &reason)?;
            let key = entry.event["dedup_key"].as_str().unwrap_or(id).to_owned();
            done.rejected.push((key, reason));
        }
    }
    Ok(())
}

fn stop(done: &mut FlushResult, error: crate::Error) {
    done.remaining += 1;
    done.error = Some(error);
}
