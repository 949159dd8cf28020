//! A request, before it is sent.

use http::Method;
use pd_wire::endpoint::Call;
use serde_json::{Map, Value};

/// An untyped request. Requests to `pd` are made from a [`Call`]; only other APIs and `pd api` build one from a path.
#[derive(Clone, Debug)]
pub struct Request {
    pub method: Method,
    /// Begins with a slash; may have a query.
    pub path: String,
    /// Further query parameters.
    pub query: Vec<(String, String)>,
    /// JSON.
    pub body: Option<Value>,
    /// Whether the request may be sent twice without a further effect.
    pub repeatable: bool,
    /// Idempotency key, which makes a command repeatable: the server executes it once.
    pub key: Option<String>,
    /// The same in all attempts to send an event: `pd` accepts it once, other servers ignore the id.
    pub event_id: Option<String>,
    /// Whether to send the token; events need none.
    pub with_token: bool,
    /// Whether only `pd` has the endpoint.
    pub is_extension: bool,
    /// Query parameters that only `pd` understands; they are not sent to PagerDuty.
    pub pd_query: Vec<(String, String)>,
}

impl Request {
    /// A GET request, which is repeatable.
    pub fn get(path: impl Into<String>) -> Self {
        Self {
            method: Method::GET,
            path: path.into(),
            query: Vec::new(),
            body: None,
            repeatable: true,
            key: None,
            event_id: None,
            with_token: true,
            is_extension: false,
            pd_query: Vec::new(),
        }
    }

    /// A command, which is sent once unless it gets a key.
    pub fn command(method: Method, path: impl Into<String>, body: Value) -> Self {
        Self { method, body: Some(body), repeatable: false, ..Self::get(path) }
    }

    /// Adds a query parameter.
    pub fn with(mut self, name: &str, value: impl Into<String>) -> Self {
        self.query.push((name.to_owned(), value.into()));
        self
    }

    /// Adds a query parameter that is not sent to PagerDuty, which does not know it.
    pub fn with_pd_only(mut self, name: &str, value: impl Into<String>) -> Self {
        self.pd_query.push((name.to_owned(), value.into()));
        self
    }

    /// Adds an idempotency key, which makes the request repeatable.
    pub fn with_key(mut self, key: String) -> Self {
        self.key = Some(key);
        self.repeatable = true;
        self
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
            with_token: !call.route.is_public,
            is_extension: call.route.is_extension,
            pd_query: query(true),
        }
    }
}
