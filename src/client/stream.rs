//! Live updates from the server, read from the `GET /stream` event stream.

mod change;
pub mod decode;
mod follow;

use std::collections::VecDeque;
use std::time::Duration;

use pd_base::clock::{SharedClock, within};

pub use self::change::Change;
use self::decode::{Decoder, RawEvent};
pub use self::follow::{StreamFollower, StreamUpdate};
use super::error::Error;
use super::http::{Client, Connection};

/// Idle timeout for the stream. The server sends data every ten seconds, so a connection that is silent for this
/// long is broken.
pub(crate) const SILENCE_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, PartialEq, Debug)]
pub struct Event {
    /// The ID to resume from. If it is present, the server has sent all changes up to and including this event.
    pub id: Option<String>,
    pub change: Change,
}

#[derive(Debug)]
pub struct Stream {
    connection: Connection,
    decoder: Decoder,
    decoded: VecDeque<RawEvent>,
    clock: SharedClock,
    /// The monotonic time at which data last arrived. It is kept in the struct so that canceling [`Self::next`]
    /// does not reset the idle timeout.
    received_at: Duration,
}

impl Stream {
    /// Connects to the first endpoint that responds, without retries. `resume` is the ID of the last event seen.
    ///
    /// # Errors
    /// Fails in the same way as [`Client::send`]. Returns [`Error::NotFound`] if the server does not support
    /// streaming.
    pub async fn open(client: &Client, resume: Option<&str>) -> Result<Self, Error> {
        let connection = client.connect("/stream", resume).await?;
        let clock = client.clock().clone();
        let received_at = clock.monotonic();
        Ok(Self { connection, decoder: Decoder::default(), decoded: VecDeque::new(), clock, received_at })
    }

    /// Returns the next event. This method is cancel safe.
    ///
    /// # Errors
    /// Returns an error if the connection closes, delivers invalid data, or is silent for `SILENCE_TIMEOUT`. The
    /// stream is unusable afterward.
    pub async fn next(&mut self) -> Result<Event, Error> {
        loop {
            if let Some(raw) = self.decoded.pop_front() {
                return parse_event(raw).map_err(|reason| self.invalid_response(reason));
            }
            let silent_for = self.clock.monotonic().saturating_sub(self.received_at);
            let remaining = SILENCE_TIMEOUT.saturating_sub(silent_for);
            let Some(bytes) = within(&*self.clock, remaining, self.connection.chunk()).await else {
                let reason = format!("no data received for {} seconds", SILENCE_TIMEOUT.as_secs());
                return Err(Error::Unreachable { url: self.url(), reason });
            };
            let bytes = bytes?;
            self.received_at = self.clock.monotonic();
            self.decoder
                .push(&bytes, &mut self.decoded)
                .map_err(|error| self.invalid_response(error.to_string()))?;
        }
    }

    pub fn url(&self) -> String {
        self.connection.url().to_owned()
    }

    fn invalid_response(&self, reason: String) -> Error {
        Error::InvalidResponse { url: self.url(), reason }
    }
}

fn parse_event(RawEvent { name, data, id }: RawEvent) -> Result<Event, String> {
    let change = Change::parse(&name, &data).map_err(|error| format!("invalid `{name}` event: {error}"))?;
    Ok(Event { id, change })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stream_event_is_parsed_or_rejected_with_descriptive_error() {
        let id = || Some("1-2".to_owned());
        let event =
            |name: &str| parse_event(RawEvent { name: name.to_owned(), data: "{".to_owned(), id: id() });
        assert_eq!(event("synced"), Ok(Event { id: id(), change: Change::Synced }));
        assert!(event("incident").is_err_and(|reason| reason.starts_with("invalid `incident` event: ")));
    }
}
