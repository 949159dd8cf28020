//! Describes a request to be sent.

use std::time::Duration;

use http::Method;
use pd_base::time::Timestamp;
use pd_wire::endpoint::Call;
use pd_wire::event::{CREATED_AT_HEADER, EXPIRES_AT_HEADER};
use pd_wire::param;
use serde_json::{Map, Value};

/// An untyped request. Requests to `pd` are normally built from a [`Call`]. A request is built directly from a path
/// only for `pd api` and for other products' APIs.
#[derive(Clone, Debug)]
pub struct Request {
    pub method: Method,
    /// The path, which starts with a slash and may include a query string.
    pub path: String,
    /// Additional query parameters.
    pub query: Vec<(String, String)>,
    /// The JSON body, if any.
    pub body: Option<Value>,
    /// Whether the request is idempotent, and can therefore be retried.
    pub repeatable: bool,
    /// The idempotency key. It makes a command safe to retry, because the server executes it only once.
    pub key: Option<String>,
    /// An ID that stays the same across all attempts to send an event, so that `pd` accepts the event only once.
    /// Other servers ignore it.
    pub event_id: Option<String>,
    /// When the event was created. Without it, the server takes the event to be new.
    pub event_time: Option<EventTime>,
    /// Whether to send the API token. Events do not need one.
    pub with_token: bool,
    /// Whether the endpoint is a `pd` extension to PagerDuty's API.
    pub is_extension: bool,
    /// Query parameters that only `pd` understands. They are not sent to PagerDuty.
    pub pd_query: Vec<(String, String)>,
}

/// When an event was created, by this machine's clock.
#[derive(Clone, Copy, Debug)]
pub enum EventTime {
    /// The server applies the event in order of arrival, but only if it arrives promptly. No clocks are compared, so a
    /// wrong one cannot make a resolve look outdated.
    New(Timestamp),
    /// The server compares the time with those of the alert's other events.
    Dated(Timestamp),
}

impl EventTime {
    /// How long an event counts as new. A healthy server responds well within this time.
    pub const NEW_FOR: Duration = Duration::from_secs(2);

    pub(crate) fn at(created_at: Timestamp, now: Timestamp) -> Self {
        if now.since(created_at) <= Self::NEW_FOR { Self::New(created_at) } else { Self::Dated(created_at) }
    }

    fn created_at(self) -> Timestamp {
        let (Self::New(created_at) | Self::Dated(created_at)) = self;
        created_at
    }

    pub(crate) fn header(self) -> (&'static str, String) {
        match self {
            Self::New(created_at) => (EXPIRES_AT_HEADER, created_at.plus(Self::NEW_FOR).to_iso_millis()),
            Self::Dated(created_at) => (CREATED_AT_HEADER, created_at.to_iso_millis()),
        }
    }

    /// Returns the time to send once an attempt has failed, because another machine's trigger may now get ahead.
    pub(crate) fn after_failure(self) -> Self {
        Self::Dated(self.created_at())
    }

    /// Returns the time to send once the server has reported that the event expired. If it has not expired by this
    /// machine's clock, the two clocks disagree, and no time is better than a wrong one.
    pub(crate) fn after_expiry(self, now: Timestamp) -> Option<Self> {
        match Self::at(self.created_at(), now) {
            Self::New(_) => None,
            dated @ Self::Dated(_) => Some(dated),
        }
    }
}

impl Request {
    /// Creates a GET request, which is safe to retry.
    pub fn get(path: impl Into<String>) -> Self {
        Self {
            method: Method::GET,
            path: path.into(),
            query: Vec::new(),
            body: None,
            repeatable: true,
            key: None,
            event_id: None,
            event_time: None,
            with_token: true,
            is_extension: false,
            pd_query: Vec::new(),
        }
    }

    /// Creates a command, which is not retried unless it is given an idempotency key.
    pub fn command(method: Method, path: impl Into<String>, body: Value) -> Self {
        Self { method, body: Some(body), repeatable: false, ..Self::get(path) }
    }

    /// Adds a query parameter.
    pub fn with(mut self, name: &str, value: impl Into<String>) -> Self {
        self.query.push((name.to_owned(), value.into()));
        self
    }

    /// Adds a query parameter that only `pd` supports. It is not sent to PagerDuty.
    pub fn with_pd_only(mut self, name: &str, value: impl Into<String>) -> Self {
        self.pd_query.push((name.to_owned(), value.into()));
        self
    }

    /// Adds an idempotency key, which makes the request safe to retry.
    pub fn with_key(mut self, key: String) -> Self {
        self.key = Some(key);
        self.repeatable = true;
        self
    }

    /// Returns how long the request asks the server to wait, during which its silence is not a failure.
    pub(super) fn requested_wait(&self) -> Duration {
        let waits = self.pd_query.iter().any(|(name, _)| name == param::WAIT_FOR_EVENTS.name);
        if waits { param::WAIT_FOR_EVENTS_MAX } else { Duration::ZERO }
    }
}

impl<R> From<&Call<R>> for Request {
    fn from(call: &Call<R>) -> Self {
        let method: Method = call.route.method.parse().expect("endpoints declare standard methods");
        let query = |is_extension: bool| {
            let params = call.query.iter().filter(|(param, _)| param.is_extension == is_extension);
            params.map(|(param, value)| (param.name.to_owned(), value.clone())).collect()
        };
        let is_read = method == Method::GET;
        Self {
            method,
            path: call.path.clone(),
            query: query(false),
            // Some proxies reject a POST without a body.
            body: call.body.clone().or_else(|| (!is_read).then(|| Value::Object(Map::new()))),
            repeatable: call.route.is_repeatable || call.key.is_some(),
            key: call.key.clone(),
            event_id: None,
            event_time: None,
            with_token: !call.route.is_public,
            is_extension: call.route.is_extension,
            pd_query: query(true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expired_event_is_dated_unless_only_the_clocks_disagree() {
        let created_at = Timestamp::parse("2027-01-05T07:00:00.250Z").expect("a valid time");
        let header_after = |waited| {
            let now = created_at.plus(Duration::from_millis(waited));
            EventTime::New(created_at).after_expiry(now).map(EventTime::header)
        };
        assert_eq!(header_after(30), None);
        assert_eq!(header_after(2001), Some((CREATED_AT_HEADER, "2027-01-05T07:00:00.250Z".to_owned())));
    }
}
