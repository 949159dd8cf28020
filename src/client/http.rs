//! Sends requests to the first endpoint that responds, and retries them when that is safe.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, FROM, USER_AGENT};
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use serde::de::DeserializeOwned;
use serde_json::Value;
use url::Url;

use super::error::Error;
use super::request::{EventTime, Request};
use super::response::{BodyError, connection_error, read_body, retry_after, root_cause};
use super::response_cache::SavedResponses;
use super::target::{ServerKind, Target};

/// Timeout for connecting to one endpoint.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum delay before the first retry.
const FIRST_PAUSE_MAX: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timeouts {
    /// Timeout for a single attempt.
    pub attempt: Duration,
    /// Time limit for all attempts combined. No new attempt starts once this limit is reached.
    pub total: Duration,
}

/// A successful response.
#[derive(Clone, Debug)]
pub struct Response {
    /// The HTTP status, from 200 to 299.
    pub status: u16,
    pub body: Vec<u8>,
    /// The endpoint that responded.
    pub url: String,
}

impl Response {
    /// Parses the body.
    ///
    /// # Errors
    /// Returns [`Error::InvalidResponse`] if the body is not valid JSON for `T`.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        serde_json::from_slice(&self.body).map_err(|error| self.invalid(error.to_string()))
    }

    /// Returns the body's top-level field `name`.
    ///
    /// # Errors
    /// Returns [`Error::InvalidResponse`] if the field is missing.
    pub fn field(&self, name: &str) -> Result<Value, Error> {
        let missing = || self.invalid(format!("missing field `{name}`"));
        self.json::<Value>()?.get_mut(name).map(Value::take).ok_or_else(missing)
    }

    pub(super) fn invalid(&self, reason: String) -> Error {
        Error::InvalidResponse { url: self.url.clone(), reason }
    }
}

/// Sends requests to one server.
#[derive(Clone, Debug)]
pub struct Client {
    http: reqwest::Client,
    target: Target,
    timeouts: Timeouts,
    chosen_retry: Option<Duration>,
    clock: SharedClock,
    ids: SharedIds,
    saved: Option<Arc<SavedResponses>>,
    grafana_url: Option<Url>,
    /// The index of the URL that responded last. Starting there saves each request from waiting for a frozen server.
    responding_url: Arc<AtomicUsize>,
    pub(super) warnings: Arc<ResponseWarnings>,
}

/// Warnings collected from the headers of all responses so far.
#[derive(Debug, Default)]
pub struct ResponseWarnings {
    /// Set if the server could not check its database for newer data.
    pub saw_stale: AtomicBool,
    /// Set if a lookup by dedup key may have missed events that the server had accepted but not processed.
    pub saw_unprocessed_events: AtomicBool,
    /// Set if a trigger overtook a queued resolve, and the server could not tell whether both are for one alert.
    pub saw_unmatched_resolve: AtomicBool,
    /// Set if an event was written to the server's outage buffer.
    pub saw_buffered: AtomicBool,
    /// Set if the server does not support dry runs.
    pub saw_unchecked_dry_run: AtomicBool,
}

impl Client {
    /// Creates a client without connecting to the server.
    ///
    /// # Errors
    /// Returns [`Error::Setup`] if the HTTP client cannot be built, for example because an endpoint needs root
    /// certificates and none are found.
    pub fn new(
        target: Target,
        timeouts: Timeouts,
        clock: SharedClock,
        ids: SharedIds,
    ) -> Result<Self, Error> {
        let mut builder = reqwest::Client::builder()
            .connect_timeout(CONNECT_TIMEOUT.min(timeouts.attempt))
            // Following a redirect could leak the token to another host.
            .redirect(reqwest::redirect::Policy::none())
            .retry(reqwest::retry::never());
        if target.urls.iter().all(|url| url.scheme() == "http") {
            // Plain HTTP must work on a machine without root certificates, so do not load them.
            let bare = rustls::ClientConfig::builder_with_provider(Arc::new(
                rustls::crypto::aws_lc_rs::default_provider(),
            ))
            .with_safe_default_protocol_versions()
            .expect("the provider supports the default TLS versions")
            .with_root_certificates(rustls::RootCertStore::empty())
            .with_no_client_auth();
            builder = builder.tls_backend_preconfigured(bare);
        }
        let http = builder.build().map_err(|error| Error::Setup(root_cause(&error)))?;
        Ok(Self {
            http,
            target,
            timeouts,
            clock,
            ids,
            chosen_retry: None,
            saved: None,
            grafana_url: None,
            responding_url: Arc::default(),
            warnings: Arc::default(),
        })
    }

    pub fn target(&self) -> &Target {
        &self.target
    }

    /// Fails unless there is a token, so that a queued event can wait for one without a request.
    pub(crate) fn require_token(&self) -> Result<(), Error> {
        if self.target.token.is_some() { Ok(()) } else { Err(Error::NoToken) }
    }

    pub fn reporting_to(self, warnings: Arc<ResponseWarnings>) -> Self {
        Self { warnings, ..self }
    }

    pub fn with_timeouts(&self, timeouts: Timeouts) -> Self {
        Self { timeouts, ..self.clone() }
    }

    /// Records the time limit for retries that the user has chosen, if any.
    pub fn with_chosen_retry(self, chosen_retry: Option<Duration>) -> Self {
        Self { chosen_retry, ..self }
    }

    /// Returns a client for a request that can take as long as `timeout`. It is retried for as long, unless the user
    /// has chosen a limit.
    pub fn for_slow_request(&self, timeout: Duration) -> Self {
        self.with_timeouts(Timeouts { attempt: timeout, total: self.chosen_retry.unwrap_or(timeout) })
    }

    /// Makes the client serve requests from `saved` when possible. Every new response is added to `saved`. Use this
    /// only for a read-only client.
    pub fn with_saved(self, saved: Arc<SavedResponses>) -> Self {
        Self { saved: Some(saved), ..self }
    }

    /// Sets the URL of the Grafana instance that Grafana OnCall uses to validate a service account token.
    pub fn with_grafana_url(self, url: Option<&Url>) -> Self {
        Self { grafana_url: url.cloned(), ..self }
    }

    /// Generates a key of 32 hexadecimal digits for a command or an event.
    pub fn fresh_key(&self) -> String {
        self.ids.uuid(self.clock.now()).simple().to_string()
    }

    pub fn timeouts(&self) -> Timeouts {
        self.timeouts
    }

    pub(super) fn ids(&self) -> &SharedIds {
        &self.ids
    }

    pub fn clock(&self) -> &SharedClock {
        &self.clock
    }

    /// Sends the request, retrying as long as that is safe and the timeouts allow.
    ///
    /// # Errors
    /// Returns the error from the last attempt.
    pub async fn send(&self, request: &Request) -> Result<Response, Error> {
        if self.target.is_pagerduty() && request.is_extension {
            let path = request.path.split('?').next().unwrap_or_default().to_owned();
            return Err(Error::PdOnly { path });
        }
        if let Some(body) = self.saved.as_ref().and_then(|saved| saved.take(request)) {
            return Ok(Response { status: 200, body, url: self.target.display_urls() });
        }
        let started = self.clock.monotonic();
        let mut request = Cow::Borrowed(request);
        let mut backoff = Backoff::new(FIRST_PAUSE_MAX, PAUSE_MAX);
        loop {
            let remaining = self.timeouts.total.saturating_sub(self.clock.monotonic() - started);
            // With a total timeout of zero, there is only one attempt, and it gets the full attempt timeout.
            let limit = if self.timeouts.total.is_zero() {
                self.timeouts.attempt
            } else {
                self.timeouts.attempt.min(remaining.max(FIRST_PAUSE_MAX) + request.requested_wait())
            };
            let error = match self.send_to_any(&mut request, limit).await {
                Ok(response) => {
                    if let Some(saved) = &self.saved {
                        saved.add(&request, &response.body);
                    }
                    return Ok(response);
                }
                Err(failure) if !failure.retry => return Err(failure.error),
                Err(failure) => failure.error,
            };
            let pause = backoff.next_pause(&*self.ids).max(error.requested_pause());
            if self.clock.monotonic() - started + pause >= self.timeouts.total {
                return Err(error);
            }
            self.clock.sleep(pause).await;
        }
    }

    async fn send_to_any(
        &self,
        request: &mut Cow<'_, Request>,
        limit: Duration,
    ) -> Result<Response, Failure> {
        let mut last = None;
        let urls = &self.target.urls;
        let first = self.responding_url.load(Ordering::Relaxed);
        for (tried, index) in (first..urls.len()).chain(0..first).enumerate() {
            let base = &urls[index];
            // A command may have to wait for a failover, so the last server gets the full attempt timeout. Events
            // do not get the extra time, because they can be spooled instead. A request without a token is an
            // event.
            let is_last = tried + 1 == urls.len();
            let limit = if is_last && request.with_token { self.timeouts.attempt } else { limit };
            let mut result = self.send_to(base, request, limit).await;
            if let Some(time @ EventTime::New(_)) = request.event_time
                && matches!(&result, Err(Failure { error: Error::Unavailable { status: 408, .. }, .. }))
            {
                request.to_mut().event_time = time.after_expiry(self.clock.now());
                result = self.send_to(base, request, limit).await;
            }
            match result {
                Err(failure) if failure.retry => last = Some(failure),
                Err(failure) => return Err(failure),
                Ok(response) => {
                    self.responding_url.store(index, Ordering::Relaxed);
                    return Ok(response);
                }
            }
            if let Some(time) = request.event_time {
                request.to_mut().event_time = Some(time.after_failure());
            }
        }
        Err(last.expect("a target has at least one URL"))
    }

    /// Opens a server-sent event stream at the first endpoint that responds, trying each endpoint once.
    ///
    /// # Errors
    /// Returns the error from the last endpoint that was tried.
    pub(super) async fn connect(&self, path: &str, last_event_id: Option<&str>) -> Result<Connection, Error> {
        let mut last = None;
        for base in &self.target.urls {
            match self.connect_to(base, path, last_event_id).await {
                Err(error) if error.is_unavailable() => last = Some(error),
                result => return result,
            }
        }
        Err(last.expect("a target has at least one URL"))
    }

    async fn connect_to(
        &self,
        base: &Url,
        path: &str,
        last_event_id: Option<&str>,
    ) -> Result<Connection, Error> {
        let mut call = self.build_request(base, Method::GET, path, true).header(ACCEPT, "text/event-stream");
        if let Some(id) = last_event_id {
            call = call.header("Last-Event-ID", id);
        }
        let url = base.as_str().trim_end_matches('/').to_owned();
        let timed_out = || Error::Unreachable { url: url.clone(), reason: "timed out".to_owned() };
        // The response never ends, so the timeout applies only to its headers.
        let sent = within(&*self.clock, self.timeouts.attempt, call.send()).await.ok_or_else(timed_out)?;
        let response = sent.map_err(|error| connection_error(base, &error))?;
        if response.status().is_success() {
            let kind = response.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
            if kind.is_some_and(|kind| kind.starts_with("text/event-stream")) {
                return Ok(Connection { response, url });
            }
            let reason = "expected an event stream".to_owned();
            return Err(Error::InvalidResponse { url, reason });
        }
        let status = response.status().as_u16();
        let retry_after = retry_after(&response);
        let body =
            within(&*self.clock, self.timeouts.attempt, read_body(response)).await.ok_or_else(timed_out)?;
        Err(Error::from_response((&url, path), status, retry_after, &body.unwrap_or_default()))
    }

    fn build_request(
        &self,
        base: &Url,
        method: Method,
        path: &str,
        with_token: bool,
    ) -> reqwest::RequestBuilder {
        let url = format!("{}{path}", base.as_str().trim_end_matches('/'));
        let call =
            self.http.request(method, &url).header(USER_AGENT, concat!("pd/", env!("CARGO_PKG_VERSION")));
        match self.target.token.as_ref().filter(|_| with_token) {
            Some(token) => {
                let value = match self.target.server {
                    Some(ServerKind::Opsgenie) => format!("GenieKey {}", token.reveal()),
                    Some(ServerKind::GrafanaOncall) => token.reveal().to_owned(),
                    Some(ServerKind::Pd | ServerKind::PagerDuty) | None => {
                        authorization(token.reveal(), self.target.is_pagerduty())
                    }
                };
                call.header(AUTHORIZATION, value.as_bytes())
            }
            None => call,
        }
    }

    async fn send_to(&self, base: &Url, request: &Request, limit: Duration) -> Result<Response, Failure> {
        let mut call = self
            .build_request(base, request.method.clone(), &request.path, request.with_token)
            .timeout(limit);
        // PagerDuty's shift-based schedules belong to version 3 of the API, which is in early access.
        call = if request.path.starts_with("/v3/") {
            call.header(ACCEPT, "application/json")
                .header("X-Early-Access", "flexible-schedules-early-access")
        } else if matches!(self.target.server, Some(ServerKind::Opsgenie | ServerKind::GrafanaOncall)) {
            call.header(ACCEPT, "application/json")
        } else {
            call.header(ACCEPT, "application/vnd.pagerduty+json;version=2")
        };
        if let Some(url) = &self.grafana_url {
            call = call.header("X-Grafana-URL", url.as_str());
        }
        if !request.query.is_empty() {
            call = call.query(&request.query);
        }
        if self.target.is_pagerduty() {
            // PagerDuty requires the user's email address when an account-level token is used.
            let from = self.target.from.as_ref().filter(|_| request.with_token);
            if let Some(from) = from.filter(|_| request.method != Method::GET) {
                call = call.header(FROM, from.as_bytes());
            }
        } else {
            if !request.pd_query.is_empty() {
                call = call.query(&request.pd_query);
            }
            if let Some(key) = &request.key {
                call = call.header("Idempotency-Key", key.as_bytes());
            }
            if let Some((name, time)) = request.event_time.map(EventTime::header) {
                call = call.header(name, time);
            }
        }
        if let Some(id) = &request.event_id {
            call = call.header("Idempotency-Key", id.as_bytes());
        }
        if let Some(body) = &request.body {
            call = call.json(body);
        }
        let base_url = base.as_str().trim_end_matches('/').to_owned();
        let unreachable = |error: &reqwest::Error| Failure {
            // If the connection failed, nothing was sent, so a retry is always safe.
            retry: self.is_safe_to_retry(request) || error.is_connect(),
            error: connection_error(base, error),
        };
        let response = call.send().await.map_err(|error| unreachable(&error))?;
        if response.headers().contains_key(pd_wire::status::STALE_HEADER) {
            self.warnings.saw_stale.store(true, Ordering::Relaxed);
        }
        if response.headers().contains_key(pd_wire::status::BUFFERED_HEADER) {
            self.warnings.saw_buffered.store(true, Ordering::Relaxed);
        }
        let status = response.status();
        let retry_after = retry_after(&response);
        let body = read_body(response).await.map_err(|error| match error {
            BodyError::Connection(error) => unreachable(&error),
            BodyError::TooLarge => Failure {
                retry: false,
                error: Error::InvalidResponse {
                    url: base_url.clone(),
                    reason: "the body exceeds 64 MiB".to_owned(),
                },
            },
        })?;
        if status.is_success() {
            return Ok(Response { status: status.as_u16(), body, url: base_url });
        }
        let error = Error::from_response((&base_url, &request.path), status.as_u16(), retry_after, &body);
        Err(Failure { retry: self.is_safe_to_retry(request) && error.is_unavailable(), error })
    }

    /// Whether the request is safe to retry. An idempotency key does not make a request to PagerDuty safe, because
    /// PagerDuty ignores the key.
    fn is_safe_to_retry(&self, request: &Request) -> bool {
        let relies_on_key = request.key.is_some() && !matches!(request.method, Method::PUT | Method::DELETE);
        request.repeatable && !(relies_on_key && self.target.is_pagerduty())
    }
}

/// Builds the `Authorization` header value. PagerDuty's API keys and OAuth tokens use different schemes. A token of
/// 20 characters is assumed to be an API key.
fn authorization(token: &str, pagerduty: bool) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "_-+/=".contains(c);
    let is_key = token.len() == 20 && token.chars().all(plain);
    if pagerduty && !is_key { format!("Bearer {token}") } else { format!("Token token={token}") }
}

/// A failed attempt. `retry` says whether the request should be tried again.
struct Failure {
    retry: bool,
    error: Error,
}

/// An open streaming response.
#[derive(Debug)]
pub(super) struct Connection {
    response: reqwest::Response,
    url: String,
}

impl Connection {
    /// Returns the next chunk, which is never empty.
    ///
    /// # Errors
    /// Returns an error if the connection was closed or lost.
    pub(super) async fn chunk(&mut self) -> Result<Bytes, Error> {
        let ended = |reason| Error::Unreachable { url: self.url.clone(), reason };
        match self.response.chunk().await {
            Ok(Some(bytes)) => Ok(bytes),
            Ok(None) => Err(ended("the server closed the connection".to_owned())),
            // The underlying error is about HTTP framing and would not help the user.
            Err(_) => Err(ended("the connection was lost".to_owned())),
        }
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }
}

#[cfg(test)]
mod tests {
    use super::authorization;

    #[test]
    fn bearer_scheme_is_used_only_for_pagerduty_oauth_tokens() {
        let key = "y_NbAkKc66ryYTWUXYEu";
        let other = "pdus+_0XBPWQQ_abcdef-0123456789";
        assert_eq!(authorization(key, true), format!("Token token={key}"));
        assert_eq!(authorization(other, true), format!("Bearer {other}"));
        assert_eq!(authorization(other, false), format!("Token token={other}"));
    }
}
