//! Follows the stream across connections: reconnects with backoff, and resumes by id.

use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::time::Timestamp;

use super::{Change, Event, Stream};
use crate::error::Error;
use crate::http::Client;

/// Maximum of the first pause before reconnecting.
const FIRST_PAUSE_MAX: Duration = Duration::from_millis(500);
/// The server may request a longer pause.
const PAUSE_MAX: Duration = Duration::from_secs(20);

#[derive(Clone, Debug)]
pub enum StreamUpdate {
    /// After [`StreamUpdate::Disconnected`], the first event is a `hello`.
    Event(Event),
    /// There is no connection; another attempt follows.
    Disconnected {
        since: Timestamp,
        /// Why the latest attempt failed.
        error: Error,
    },
}

/// The stream of one server, across connections.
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
    /// Sends nothing yet.
    pub fn new(client: Client) -> Self {
        let began = client.clock().monotonic();
        Self {
            client,
            stream: None,
            resume: None,
            started_at: began,
            received_any: false,
            disconnected_since: None,
            retry_at: None,
            backoff: Backoff::new(FIRST_PAUSE_MAX, PAUSE_MAX),
        }
    }

    /// The next update. Cancel safe.
    ///
    /// # Errors
    /// Permanent failures: a rejected token, a server without a stream, an invalid response. Also a server that cannot be
    /// reached at the beginning, once the client's total timeout is over.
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
            // The old id is no longer valid.
            Change::Hello(hello) if !hello.resumed => self.resume = None,
            // Not before: a server that accepts connections and drops them must not be retried without a pause.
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
