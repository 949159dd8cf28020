//! The payloads of stream events.

use pd_wire::rest::envelope::Named;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::log_entry::LogEntry;
use pd_wire::rest::oncall::Oncall;
use pd_wire::rest::service::Service;
use pd_wire::status::Status;
use pd_wire::stream::{Gone, Hello, Traffic};
use pd_wire::tolerant::read;
use serde::de::DeserializeOwned;
use serde_json::{Error, Value};

use crate::typed::Typed;

/// The payload of a stream event. Objects have the same representation as in the REST API.
#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    Hello(Hello),
    /// The current state has been sent in full.
    Synced,
    Incident(Box<Typed<Incident>>),
    IncidentGone(Gone),
    /// A new timeline entry, such as a page, a message or a delivery outcome.
    LogEntry(Box<Typed<LogEntry>>),
    /// The full list of on-call users, sent whenever it changes.
    Oncalls(Vec<Oncall>),
    /// The full list of services, sent whenever a service changes.
    Services(Vec<Service>),
    /// The server's status, sent at most every five seconds.
    Status(Box<Status>),
    /// The number of events accepted per minute. See [`Traffic`].
    Traffic(Vec<u64>),
    /// An event of an unknown type, sent by a newer release. Callers should ignore it.
    Other(String),
}

impl Change {
    /// Parses the data of an event named `name`.
    ///
    /// # Errors
    /// Returns an error if the data is not valid JSON, or if a `hello` event is incomplete.
    pub fn parse(name: &str, data: &str) -> Result<Self, Error> {
        Ok(match name {
            "hello" => Self::Hello(serde_json::from_str(data)?),
            "synced" => Self::Synced,
            "incident" => Self::Incident(one(data)?),
            "incident_gone" => Self::IncidentGone(read(&serde_json::from_str(data)?)?),
            "log_entry" => Self::LogEntry(one(data)?),
            "oncalls" => Self::Oncalls(read(&field(data, Oncall::MANY)?)?),
            "services" => Self::Services(read(&field(data, Service::MANY)?)?),
            "status" => Self::Status(read(&field(data, Status::ONE)?)?),
            "traffic" => Self::Traffic(read::<Traffic>(&serde_json::from_str(data)?)?.events),
            other => Self::Other(other.to_owned()),
        })
    }
}

fn one<T: Named + DeserializeOwned>(data: &str) -> Result<Box<Typed<T>>, Error> {
    Typed::read(field(data, T::ONE)?).map(Box::new)
}

fn field(data: &str, key: &str) -> Result<Value, Error> {
    Ok(serde_json::from_str::<Value>(data)?.get_mut(key).map(Value::take).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::*;

    #[test]
    fn every_event_kind_is_parsed() {
        let object = json!({"a": 1});
        let data = json!({
            "incident": object, "log_entry": object, "oncalls": [object], "services": [object], "status": object,
            "id": "Q1", "incident_number": 1, "events": [2, 3],
        });
        for (name, change) in [
            ("synced", Change::Synced),
            ("incident", Change::Incident(Box::new(Typed::read(object.clone()).unwrap()))),
            ("incident_gone", Change::IncidentGone(Gone { id: "Q1".to_owned(), incident_number: 1 })),
            ("log_entry", Change::LogEntry(Box::new(Typed::read(object).unwrap()))),
            ("oncalls", Change::Oncalls(vec![Oncall::default()])),
            ("services", Change::Services(vec![Service::default()])),
            ("status", Change::Status(Box::default())),
            ("traffic", Change::Traffic(vec![2, 3])),
            ("of_next_year", Change::Other("of_next_year".to_owned())),
        ] {
            assert_eq!(Change::parse(name, &data.to_string()).unwrap(), change, "{name}");
        }
        let hello = r#"{"version":"1","node":"a","at":"2026-01-01T00:00:00Z","resumed":true,"new":1}"#;
        let Change::Hello(hello) = Change::parse("hello", hello).unwrap() else { panic!("no hello") };
        assert!(hello.resumed && hello.user.is_none() && !hello.may_act);
        assert!(Change::parse("hello", "{}").unwrap_err().to_string().contains("missing field"));
        // The data of an unknown event is not parsed.
        assert!(Change::parse("of_next_year", "{").is_ok());
    }
}
