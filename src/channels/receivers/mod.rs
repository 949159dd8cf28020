//! Sends HTTP requests to user-supplied URLs. This module restricts which servers may be reached, and interprets
//! their responses.

mod addresses;
mod download;
mod resolver;
mod route;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use pd_base::address::parsed_url;
use pd_base::clock::{SharedClock, within};
use pd_base::config::{Cidr, Section, timeout};
use pd_base::mutex::Mutex;
use pd_base::recent::Recent;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::Outcome;
use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::{Client, RequestBuilder, Response, StatusCode, Url, redirect};

use self::addresses::ForbiddenAddress;
use self::resolver::{Lookup, Resolver};
use self::route::{LOOKUP_TIMEOUT, NoRoute, Route, Router};
use super::http_client::causes;
use super::proxy::{Proxy, proxy_auth_failure};
use super::text;

pub(crate) use self::addresses::AddressPolicy;
pub use self::addresses::is_public;
pub use self::download::Downloads;

/// Maximum number of response bytes to drain so that the connection can be reused.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;
/// How long to wait for the response body. The wait is short because the status code has already determined the
/// outcome.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(250);
/// Maximum number of idle connections kept per receiver.
const IDLE_CONNECTIONS_MAX: usize = 96;
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum delay that a receiver may request with `Retry-After`.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3600);
const URL_CACHE_BYTES: usize = 64 << 10;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// Private networks that may be reached in addition to public addresses.
    pub allow: Vec<Cidr>,
    /// Timeout for one attempt, including connecting.
    pub timeout: Duration,
}

impl Settings {
    /// Parses the keys that are common to all channels with user-supplied URLs, then finishes the section.
    pub(super) fn read(section: &mut Section<'_, '_>) -> Self {
        let allow = section.texts("allow", str::parse).unwrap_or_default();
        let timeout = section.text("timeout", timeout).unwrap_or(Duration::from_secs(5));
        section.finish();
        Self { allow, timeout }
    }

    pub(crate) fn policy(&self, channel: Channel) -> AddressPolicy {
        AddressPolicy::new(channel, self.allow.clone())
    }
}

/// Sends one channel's requests to user-supplied URLs.
pub(super) struct Receivers {
    channel: Channel,
    direct: Client,
    /// The client that uses the proxy, or `None` if no proxy is configured.
    proxied: Option<Client>,
    router: Router,
    /// Recently parsed addresses, because a storm sends many messages to the same ones.
    urls: Mutex<Recent<String, Url>>,
    timeout: Duration,
    clock: SharedClock,
}

/// Omits the URLs, which may contain passwords or tokens.
impl fmt::Debug for Receivers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Receivers").field("channel", &self.channel).finish_non_exhaustive()
    }
}

impl Receivers {
    /// Creates the HTTP clients for `channel`. Fails if the system's certificates cannot be read.
    pub(super) fn new(
        channel: Channel,
        settings: Settings,
        proxy: &Proxy,
        clock: SharedClock,
    ) -> Result<Self, reqwest::Error> {
        Self::with_lookup(channel, settings, proxy, resolver::SYSTEM, clock)
    }

    fn with_lookup(
        channel: Channel,
        settings: Settings,
        proxy: &Proxy,
        lookup: Lookup,
        clock: SharedClock,
    ) -> Result<Self, reqwest::Error> {
        let policy = Arc::new(settings.policy(channel));
        let timeout = settings.timeout;
        let builder = |proxy: &Proxy| {
            proxy
                .http1_client_builder()
                .redirect(redirect::Policy::none())
                .pool_max_idle_per_host(IDLE_CONNECTIONS_MAX)
                .pool_idle_timeout(IDLE_TIMEOUT)
                // Make the connect timeout fire before the overall timeout. A connection error proves that nothing
                // was delivered, whereas an overall timeout does not.
                .connect_timeout(timeout * 2 / 3)
        };
        let resolver = Arc::new(Resolver::new(lookup, Arc::clone(&policy)));
        let direct = builder(&Proxy::default()).dns_resolver(resolver).build()?;
        // This client needs no address filter. The only name it resolves is the proxy's, and the proxy is allowed
        // to have a private address.
        let proxied = proxy.is_set().then(|| builder(proxy).build()).transpose()?;
        let router = Router::new(policy, proxy.clone(), lookup, Arc::clone(&clock));
        let urls = Mutex::new(Recent::new(URL_CACHE_BYTES));
        Ok(Self { channel, direct, proxied, router, urls, timeout, clock })
    }

    /// Returns the maximum duration of an attempt.
    pub(super) fn timeout(&self) -> Duration {
        let lookup = if self.proxied.is_some() { LOOKUP_TIMEOUT } else { Duration::ZERO };
        lookup + self.timeout + DRAIN_TIMEOUT
    }

    /// Posts JSON once, without retrying. `complete` can modify the request before it is sent.
    pub(super) async fn post(
        &self,
        address: &str,
        body: Vec<u8>,
        complete: impl FnOnce(RequestBuilder) -> RequestBuilder,
    ) -> Outcome {
        self.post_explained(address, body, complete, |_, _| None).await
    }

    /// Like [`post`](Self::post), but calls `explain` with the status and the start of the response body. If
    /// `explain` returns a receiver-specific explanation, it is appended to the rejection reason.
    pub(super) async fn post_explained(
        &self,
        address: &str,
        body: Vec<u8>,
        complete: impl FnOnce(RequestBuilder) -> RequestBuilder,
        explain: impl FnOnce(StatusCode, &[u8]) -> Option<&'static str>,
    ) -> Outcome {
        let (url, client) = match self.target(address).await {
            Ok(target) => target,
            Err(outcome) => return outcome,
        };
        let request = complete(client.post(url.clone()).header(CONTENT_TYPE, "application/json")).body(body);
        let clock = self.clock.as_ref();
        match within(clock, self.timeout, request.send()).await {
            Some(Ok(response)) => {
                let status = response.status();
                let outcome = self.response_outcome(&response);
                let body = within(clock, DRAIN_TIMEOUT, drain(response)).await.unwrap_or_default();
                match (outcome, explain(status, &body)) {
                    (Outcome::Permanent { reason }, Some(explanation)) => {
                        permanent(&format!("{reason}: {explanation}"))
                    }
                    (outcome, _) => outcome,
                }
            }
            Some(Err(error)) => {
                self.router.forget(&url);
                self.error_outcome(error, address)
            }
            None => self.unconfirmed(None, &format!("no response within {} ms", self.timeout.as_millis())),
        }
    }

    /// Returns the parsed URL and the client to use for it, or the outcome to report if the URL cannot be reached.
    async fn target(&self, address: &str) -> Result<(Url, &Client), Outcome> {
        let url = self.url(address)?;
        let route = self.router.route(&url).await.inspect_err(|_| self.router.forget(&url));
        match (route, &self.proxied) {
            (Ok(Route::Proxy), Some(proxied)) => Ok((url, proxied)),
            (Ok(Route::Direct | Route::Proxy), _) => Ok((url, &self.direct)),
            (Err(NoRoute::Forbidden(forbidden)), _) => Err(permanent(&blocked_reason(forbidden))),
            (Err(unresolved @ NoRoute::Unresolved), _) => {
                Err(retry(None, &format!("not sent: {unresolved}")))
            }
        }
    }

    fn url(&self, address: &str) -> Result<Url, Outcome> {
        let address = address.to_owned();
        if let Some(url) = self.urls.lock().get(&address) {
            return Ok(url.clone());
        }
        // Normalize the URL, because older releases stored addresses without normalizing them.
        let url = parsed_url(&address).map_err(|error| permanent(&format!("invalid URL: {}", error.why)))?;
        let bytes = address.len() + url.as_str().len();
        self.urls.lock().insert(address, url.clone(), bytes);
        Ok(url)
    }

    fn response_outcome(&self, response: &Response) -> Outcome {
        let status = response.status();
        if let Some(outcome) = proxy_auth_failure(status) {
            return outcome;
        }
        let reason = format!("the endpoint returned {status}");
        match status {
            status if status.is_success() => Outcome::sent(status.to_string()),
            status if status.is_redirection() => permanent(&format!("{reason}: redirects are not followed")),
            StatusCode::REQUEST_TIMEOUT
            | StatusCode::TOO_EARLY
            | StatusCode::TOO_MANY_REQUESTS
            | StatusCode::SERVICE_UNAVAILABLE => retry(retry_after(response), &reason),
            status if status.is_client_error() => permanent(&reason),
            // The receiver may have failed after accepting the message, or a proxy may have timed out.
            _ => self.unconfirmed(retry_after(response), &reason),
        }
    }

    fn error_outcome(&self, error: reqwest::Error, address: &str) -> Outcome {
        if let Some(forbidden) = resolver::forbidden_cause(&error) {
            return permanent(&blocked_reason(forbidden));
        }
        // Omit the URL, which is contact data and may contain a password or a token.
        let error = error.without_url();
        let reason = text::reason(&causes(&error), address);
        if error.is_builder() {
            permanent(&reason)
        } else if error.is_connect() {
            retry(None, &reason)
        } else {
            self.unconfirmed(None, &reason)
        }
    }

    /// Returns the outcome for a message that the receiver may have accepted. The message is retried only if the
    /// receiver deduplicates.
    fn unconfirmed(&self, after: Option<Duration>, reason: &str) -> Outcome {
        if self.channel.spec().deduplicates {
            retry(after, reason)
        } else {
            Outcome::Unknown { reason: reason.into() }
        }
    }
}

/// Parses the `Retry-After` header. Only a number of seconds is supported.
fn retry_after(response: &Response) -> Option<Duration> {
    let seconds = response.headers().get(RETRY_AFTER)?.to_str().ok()?.trim().parse().ok()?;
    Some(Duration::from_secs(seconds).min(RETRY_AFTER_MAX))
}

/// Drains a short response so that its connection can be reused, and returns the first chunk.
async fn drain(mut response: Response) -> Vec<u8> {
    let first = response.chunk().await.ok().flatten().unwrap_or_default();
    let mut read = first.len();
    while read <= RESPONSE_BYTES_MAX
        && let Ok(Some(chunk)) = response.chunk().await
    {
        read += chunk.len();
    }
    first.into()
}

fn blocked_reason(forbidden: ForbiddenAddress) -> String {
    format!("not sent: {forbidden}")
}

pub(super) fn permanent(reason: &str) -> Outcome {
    Outcome::Permanent { reason: reason.into() }
}

fn retry(after: Option<Duration>, reason: &str) -> Outcome {
    Outcome::Retry { after, reason: reason.into(), todo: None }
}
