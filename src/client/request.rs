//! Describes a request to be sent.

use std::time::Duration;

use http::Method;
use pd_base::time::Timestamp;
use pd_wire::endpoint::Call;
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
    pub created_at: Option<Timestamp>,
    /// Whether to send the API token. Events do not need one.
    pub with_token: bool,
    /// Whether the endpoint is a `pd` extension to PagerDuty's API.
    pub is_extension: bool,
    /// Query parameters that only `pd` understands. They are not sent to PagerDuty.
    pub pd_query: Vec<(String, String)>,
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
            created_at: None,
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
            created_at: None,
            with_token: !call.route.is_public,
            is_extension: call.route.is_extension,
            pd_query: query(true),
        }
    }
}
