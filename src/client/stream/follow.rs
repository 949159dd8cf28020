//! Follows the event stream across connections. After a disconnect, it reconnects with backoff and resumes from the
//! last event ID.

use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::time::Timestamp;

use super::{Change, Event, Stream};
use crate::error::Error;
use crate::http::Client;

/// Maximum delay before the first reconnection attempt.
const FIRST_PAUSE_MAX: Duration = Duration::from_millis(500);
/// Maximum delay between attempts, unless the server requests a longer one.
const PAUSE_MAX: Duration = Duration::from_secs(20);

#[derive(Clone, Debug)]
pub enum StreamUpdate {
    /// A stream event. The first event after [`StreamUpdate::Disconnected`] is a `hello`.
    Event(Event),
    /// The stream is disconnected, and the follower will try to reconnect.
    Disconnected {
        since: Timestamp,
        /// Why the latest attempt failed.
        error: Error,
    },
}

/// Follows one server's stream, reconnecting as needed.
#[derive(Debug)]
pub struct StreamFollower {
    client: Client,
    stream: Option<Stream>,
    resume: Option<String>,
    started_at: Duration,
    /// Whether any event was ever received.
    received_any: bool,
    disconnected_since: Option<Timestamp>,
    /// When to reconnect.
    retry_at: Option<Duration>,
    backoff: Backoff,
}

impl StreamFollower {
    /// Creates a follower without connecting to the server.
    pub fn new(client: Client) -> Self {
        let started_at = client.clock().monotonic();
        Self {
            client,
            stream: None,
            resume: None,
            started_at,
            received_any: false,
            disconnected_since: None,
            retry_at: None,
            backoff: Backoff::new(FIRST_PAUSE_MAX, PAUSE_MAX),
        }
    }

    /// Returns the next update. This method is cancel safe.
    ///
    /// # Errors
    /// Returns an error on a permanent failure: a rejected token, a server that does not support streaming, or an
    /// invalid response. Also fails if the initial connection cannot be made within the client's total timeout.
    pub async fn next(&mut self) -> Result<StreamUpdate, Error> {
        loop {
            if let Some(stream) = &mut self.stream {
                match stream.next().await {
                    Ok(event) => return Ok(StreamUpdate::Event(self.record(event))),
                    Err(error) if error.is_unavailable() => {
                        self.stream = None;
                        return Ok(self.disconnected(error));
                    }
                    Err(error) => return Err(error),
                }
            }
            let clock = self.client.clock().clone();
            if let Some(at) = self.retry_at {
                clock.sleep(at.saturating_sub(clock.monotonic())).await;
                self.retry_at = None;
            }
            match Stream::open(&self.client, self.resume.as_deref()).await {
                Ok(stream) => self.stream = Some(stream),
                Err(error) if !error.is_unavailable() => return Err(error),
                Err(error) if self.received_any => return Ok(self.disconnected(error)),
                Err(error) => {
                    self.disconnected(error.clone());
                    let until = self.started_at + self.client.timeouts().total;
                    if self.retry_at.is_none_or(|at| at >= until) {
                        return Err(error);
                    }
                }
            }
        }
    }

    fn record(&mut self, event: Event) -> Event {
        self.received_any = true;
        self.disconnected_since = None;
        match &event.change {
            // The server did not resume the stream, so the old event ID is no longer valid.
            Change::Hello(hello) if !hello.resumed => self.resume = None,
            // Reset the backoff only after a full sync. Otherwise, a server that accepts connections and then drops
            // them would be retried in a tight loop.
            Change::Synced => self.backoff.reset(),
            Change::Hello(_)
            | Change::Incident(_)
            | Change::IncidentGone(_)
            | Change::LogEntry(_)
            | Change::Oncalls(_)
            | Change::Services(_)
            | Change::Status(_)
            | Change::Traffic(_)
            | Change::Other(_) => {}
        }
        if event.id.is_some() {
            self.resume.clone_from(&event.id);
        }
        event
    }

    fn disconnected(&mut self, error: Error) -> StreamUpdate {
        let pause = self.backoff.next_pause(&**self.client.ids()).max(error.requested_pause());
        let clock = self.client.clock();
        self.retry_at = Some(clock.monotonic() + pause);
        let since = *self.disconnected_since.get_or_insert(clock.now());
        StreamUpdate::Disconnected { since, error }
    }
}
