//! An HTTP client for URLs from the server configuration. It does not restrict addresses, because the author of the
//! configuration is trusted with access to every host that this machine can reach.

use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::time::Timestamp;
use reqwest::{Response, Url, redirect};
use serde::Serialize;

use crate::Proxy;

#[derive(Debug)]
pub struct HttpClient {
    client: reqwest::Client,
    timeout: Duration,
    clock: SharedClock,
}

/// A failed request. The message never includes the URL, which may contain a token.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Http(String),
    #[error("no response within {} s", .0.as_secs())]
    Timeout(Duration),
    #[error("the endpoint returned {0}")]
    Status(reqwest::StatusCode),
}

impl HttpClient {
    /// Creates a client that applies `timeout` to each request. Fails if the system's certificates cannot be read.
    pub fn new(timeout: Duration, proxy: &Proxy, clock: SharedClock) -> Result<Self, reqwest::Error> {
        let client = proxy
            .client_builder()
            .redirect(redirect::Policy::limited(3))
            // Keep the connect timeout below the overall timeout, so that a failure to connect is reported as a
            // connection error. A connection error proves that nothing was delivered, but an overall timeout does
            // not.
            .connect_timeout(timeout * 2 / 3)
            .pool_max_idle_per_host(1)
            .build()?;
        Ok(Self { client, timeout, clock })
    }

    /// Sends a GET request and fails unless the status is a success. Returns the server's time, if the response
    /// includes it.
    pub async fn get(&self, url: Url) -> Result<Option<Timestamp>, Error> {
        self.send_checked(self.client.get(url)).await.map(|response| date(&response))
    }

    /// Returns the server's time, regardless of the response status.
    pub async fn date(&self, url: Url) -> Result<Option<Timestamp>, Error> {
        self.send(self.client.head(url)).await.map(|response| date(&response))
    }

    /// Posts JSON. Fails unless the response is a success.
    pub async fn post(&self, url: Url, body: &impl Serialize) -> Result<(), Error> {
        let body = serde_json::to_vec(body).map_err(|error| Error::Http(error.to_string()))?;
        let json = (reqwest::header::CONTENT_TYPE, "application/json");
        self.send_checked(self.client.post(url).header(json.0, json.1).body(body)).await.map(drop)
    }

    async fn send_checked(&self, request: reqwest::RequestBuilder) -> Result<Response, Error> {
        let response = self.send(request).await?;
        if response.status().is_success() { Ok(response) } else { Err(Error::Status(response.status())) }
    }

    async fn send(&self, request: reqwest::RequestBuilder) -> Result<Response, Error> {
        let response = within(&*self.clock, self.timeout, request.send()).await;
        response
            .ok_or(Error::Timeout(self.timeout))?
            .map_err(|error| Error::Http(causes(&error.without_url())))
    }
}

/// Returns the response's `Date` header. Returns `None` if the header is missing, or if the response came from a
/// cache and its date is therefore stale.
fn date(response: &Response) -> Option<Timestamp> {
    let headers = response.headers();
    let is_fresh = headers.get(reqwest::header::AGE).is_none_or(|age| age == "0");
    Timestamp::parse_rfc2822(headers.get(reqwest::header::DATE).filter(|_| is_fresh)?.to_str().ok()?)
}

/// Formats an error along with its chain of causes.
pub fn causes(error: &reqwest::Error) -> String {
    let causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
