//! Live changes of the server: the events of `GET /stream`.

pub mod decode;
mod follow;

use std::collections::VecDeque;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde_json::Value;

use self::decode::{Decoder, RawEvent};
pub use self::follow::{StreamFollower, StreamUpdate};
use pd_base::clock::{SharedClock, within};
use pd_wire::stream::{Change, Event};

use super::error::Error;
use super::http::{Client, Connection};

/// The server sends something every ten seconds, so a connection that is silent for this long is broken.
pub const SILENCE_TIMEOUT: Duration = Duration::from_secs(30);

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
    /// The connection has ended, sent invalid data, or was silent for [`SILENCE_TIMEOUT`]. The stream is unusable then.
    pub async fn next(&mut self) -> Result<Event, Error> {
        loop {
            if let Some(sent) = self.decoded.pop_front() {
                return parse_event(sent).map_err(|reason| self.garbled(reason));
            }
            let silent_for = self.clock.monotonic().saturating_sub(self.received_at);
            let left = SILENCE_TIMEOUT.saturating_sub(silent_for);
            let Some(bytes) = within(&*self.clock, left, self.connection.chunk()).await else {
                let reason = format!("nothing came for {} seconds", SILENCE_TIMEOUT.as_secs());
                return Err(Error::Unreachable { url: self.url(), reason });
            };
            let bytes = bytes?;
            self.received_at = self.clock.monotonic();
            self.decoder.push(&bytes, &mut self.decoded).map_err(|error| self.garbled(error.to_string()))?;
        }
    }

    pub fn url(&self) -> String {
        self.connection.url().to_owned()
    }

    fn garbled(&self, reason: String) -> Error {
        Error::InvalidResponse { url: self.url(), reason }
    }
}

fn parse_event(sent: RawEvent) -> Result<Event, String> {
    fn json<T: DeserializeOwned>(sent: &RawEvent) -> Result<T, String> {
        serde_json::from_str(&sent.data).map_err(|error| format!("in an event `{}`: {error}", sent.name))
    }
    let value = || json::<Value>(&sent);
    let change = match sent.name.as_str() {
        "hello" => Change::Hello(json(&sent)?),
        "synced" => Change::Synced,
        "incident" => Change::Incident(value()?),
        "incident_gone" => Change::IncidentGone(value()?),
        "log_entry" => Change::LogEntry(value()?),
        "oncalls" => Change::Oncalls(value()?),
        "services" => Change::Services(value()?),
        "status" => Change::Status(value()?),
        "traffic" => Change::Traffic(value()?),
        other => Change::Other(other.to_owned()),
    };
    Ok(Event { id: sent.id, change })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn event(name: &str, data: &str) -> Result<Event, String> {
        parse_event(RawEvent { name: name.to_owned(), data: data.to_owned(), id: Some("1-2".to_owned()) })
    }

    #[test]
    fn understands_each_kind_or_says_what_is_wrong() {
        let whole = |change| Event { id: Some("1-2".to_owned()), change };
        let object = serde_json::json!({"a": 1});
        for (name, change) in [
            ("synced", Change::Synced),
            ("incident", Change::Incident(object.clone())),
            ("incident_gone", Change::IncidentGone(object.clone())),
            ("log_entry", Change::LogEntry(object.clone())),
            ("oncalls", Change::Oncalls(object.clone())),
            ("services", Change::Services(object.clone())),
            ("status", Change::Status(object.clone())),
            ("traffic", Change::Traffic(object)),
            ("of_next_year", Change::Other("of_next_year".to_owned())),
        ] {
            assert_eq!(event(name, r#"{"a":1}"#).unwrap(), whole(change), "{name}");
        }
        let hello = r#"{"version":"1","node":"a","at":"2026-01-01T00:00:00Z","resumed":true,"new":1}"#;
        let Change::Hello(hello) = event("hello", hello).unwrap().change else { panic!("no hello") };
        assert!(hello.resumed && hello.user.is_none() && !hello.may_act);
        assert!(event("hello", "{}").unwrap_err().contains("missing field"));
        assert!(event("incident", "{").unwrap_err().starts_with("in an event `incident`: "));
        // The data of an unknown event is not parsed.
        assert!(event("of_next_year", "{").is_ok());
    }
}
