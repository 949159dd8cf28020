//! Live changes of the server: the events of `GET /stream`.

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

/// The server sends something every ten seconds, so a connection that is silent for this long is broken.
pub(crate) const SILENCE_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, PartialEq, Debug)]
pub struct Event {
    /// If present, everything up to here was sent.
    pub id: Option<String>,
    pub change: Change,
}

#[derive(Debug)]
pub struct Stream {
    connection: Connection,
    decoder: Decoder,
    decoded: VecDeque<RawEvent>,
    clock: SharedClock,
    /// When the last bytes arrived; a field, so that a cancelled [`Self::next`] does not restart the timeout.
    received_at: Duration,
}

impl Stream {
    /// Connects to the first endpoint that answers, without retries; `resume` is the id of the last event seen.
    ///
    /// # Errors
    /// As [`Client::send`]; a server without a stream answers [`Error::NotFound`].
    pub async fn open(client: &Client, resume: Option<&str>) -> Result<Self, Error> {
        let connection = client.connect("/stream", resume).await?;
        let clock = client.clock().clone();
        let heard_at = clock.monotonic();
        Ok(Self {
            connection,
            decoder: Decoder::default(),
            decoded: VecDeque::new(),
            clock,
            received_at: heard_at,
        })
    }

    /// The next event. Cancel safe.
    ///
    /// # Errors
    /// The connection has ended, sent invalid data, or was silent for `SILENCE_TIMEOUT`. The stream is unusable then.
    pub async fn next(&mut self) -> Result<Event, Error> {
        loop {
            if let Some(sent) = self.decoded.pop_front() {
                return parse_event(sent).map_err(|reason| self.invalid_response(reason));
            }
            let silent_for = self.clock.monotonic().saturating_sub(self.received_at);
            let left = SILENCE_TIMEOUT.saturating_sub(silent_for);
            let Some(bytes) = within(&*self.clock, left, self.connection.chunk()).await else {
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
    fn an_event_keeps_its_id_and_an_error_names_it() {
        let id = || Some("1-2".to_owned());
        let event =
            |name: &str| parse_event(RawEvent { name: name.to_owned(), data: "{".to_owned(), id: id() });
        assert_eq!(event("synced"), Ok(Event { id: id(), change: Change::Synced }));
        assert!(event("incident").is_err_and(|reason| reason.starts_with("invalid `incident` event: ")));
    }
}
