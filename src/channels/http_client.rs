//! HTTP requests to URLs of the configuration, whose author may reach every address that this machine can.

use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use reqwest::{Response, Url, redirect};
use serde::Serialize;

use crate::Proxy;

#[derive(Debug)]
pub struct HttpClient {
    client: reqwest::Client,
    timeout: Duration,
    clock: SharedClock,
}

/// Never shows the URL, which may contain a token.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Http(String),
    #[error("no answer within {} s", .0.as_secs())]
    Timeout(Duration),
    #[error("the receiver answered {0}")]
    Status(reqwest::StatusCode),
}

impl HttpClient {
    /// `timeout` applies to each request. Fails if the system's certificates cannot be read.
    pub fn new(timeout: Duration, proxy: &Proxy, clock: SharedClock) -> Result<Self, reqwest::Error> {
        let client = proxy
            .client_builder()
            .redirect(redirect::Policy::limited(3))
            // Shorter than the whole request: without a connection, nothing was delivered for certain.
            .connect_timeout(timeout * 2 / 3)
            .pool_max_idle_per_host(1)
            .build()?;
        Ok(Self { client, timeout, clock })
    }

    /// Fails unless the response is a success.
    pub async fn get(&self, url: Url) -> Result<(), Error> {
        self.done(self.client.get(url)).await
    }

    /// Posts JSON. Fails unless the response is a success.
    pub async fn post(&self, url: Url, body: &impl Serialize) -> Result<(), Error> {
        let body = serde_json::to_vec(body).map_err(|error| Error::Http(error.to_string()))?;
        let json = (reqwest::header::CONTENT_TYPE, "application/json");
        self.done(self.client.post(url).header(json.0, json.1).body(body)).await
    }

    async fn done(&self, request: reqwest::RequestBuilder) -> Result<(), Error> {
        let answer = within(&*self.clock, self.timeout, request.send()).await;
        let answer: Response = answer
            .ok_or(Error::Timeout(self.timeout))?
            .map_err(|error| Error::Http(causes(&error.without_url())))?;
        if answer.status().is_success() { Ok(()) } else { Err(Error::Status(answer.status())) }
    }
}

/// The error with its causes.
pub(super) fn causes(error: &reqwest::Error) -> String {
    let causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
