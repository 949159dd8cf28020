//! An HTTP client for the configured providers, which maps failed requests to delivery outcomes.

use std::path::Path;
use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::encoding;
use pd_pipeline::notify::transport::Outcome;
use reqwest::header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER};
use reqwest::{Client, IntoUrl, RequestBuilder, StatusCode, redirect};
use serde_json::Value;
use url::form_urlencoded::Serializer;

use super::http_client::causes;
use super::proxy::{Proxy, proxy_auth_failure};

/// The default limit on the size of a response body. Longer bodies are truncated, which is usually harmless because
/// only the status and the reason are needed.
const RESPONSE_BYTES_MAX: usize = 256 * 1024;

pub(super) struct ProviderClient {
    client: Client,
    timeout: Duration,
    response_bytes_max: usize,
    clock: SharedClock,
}

/// A provider's response, with its body already read.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct ProviderResponse {
    pub(super) status: StatusCode,
    /// The delay that the provider requested.
    pub(super) retry_after: Option<Duration>,
    pub(super) headers: HeaderMap,
    pub(super) body: Vec<u8>,
}

impl ProviderResponse {
    /// Parses the body as JSON. Returns null if it is not JSON.
    pub(super) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
}

impl ProviderClient {
    /// Creates a client. `timeout` limits the total duration of each request. Fails if the system's certificates
    /// cannot be read.
    pub(super) fn new(timeout: Duration, proxy: &Proxy, clock: SharedClock) -> Result<Self, String> {
        let client = proxy
            .client_builder()
            .redirect(redirect::Policy::none())
            .connect_timeout(timeout * 2 / 3)
            .build();
        Ok(Self {
            client: client.map_err(|error| error.to_string())?,
            timeout,
            response_bytes_max: RESPONSE_BYTES_MAX,
            clock,
        })
    }

    /// Sets the response size limit. Use this when the provider returns a list, because a truncated list is
    /// useless.
    pub(super) fn with_response_limit(self, response_bytes_max: usize) -> Self {
        Self { response_bytes_max, ..self }
    }

    /// Returns the underlying client, for building a request to pass to [`Self::send`].
    pub(super) fn http(&self) -> &Client {
        &self.client
    }

    /// Posts a form once, after letting `customize` modify the request. See [`Self::send`].
    pub(super) async fn post_form(
        &self,
        url: impl IntoUrl,
        fields: &[(&str, &str)],
        customize: impl FnOnce(RequestBuilder) -> RequestBuilder,
    ) -> Result<ProviderResponse, Outcome> {
        let body = Serializer::new(String::new()).extend_pairs(fields).finish();
        let request = self.client.post(url).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        self.send(customize(request).body(body)).await
    }

    /// Sends a request once, without retries.
    ///
    /// If there is no response, the error indicates whether the provider may have accepted the request. Acceptance
    /// can be ruled out only if no connection was made.
    pub(super) async fn send(&self, request: RequestBuilder) -> Result<ProviderResponse, Outcome> {
        let exchange = async {
            let mut response = request.send().await?;
            let seconds = |value: &reqwest::header::HeaderValue| value.to_str().ok()?.trim().parse().ok();
            let retry_after = response.headers().get(RETRY_AFTER).and_then(seconds).map(Duration::from_secs);
            let status = response.status();
            let headers = response.headers().clone();
            let mut body = Vec::new();
            while let Some(chunk) = response.chunk().await?
                && body.len() < self.response_bytes_max
            {
                body.extend_from_slice(&chunk);
            }
            Ok::<_, reqwest::Error>(ProviderResponse { status, retry_after, headers, body })
        };
        match within(&*self.clock, self.timeout, exchange).await {
            Some(Ok(provider_response)) => {
                proxy_auth_failure(provider_response.status).map_or(Ok(provider_response), Err)
            }
            Some(Err(error)) => {
                // Leave the URL out of the error, because it may contain a token.
                let error = error.without_url();
                let reason = causes(&error);
                Err(if error.is_connect() || error.is_builder() {
                    Outcome::Retry { reason, after: None, todo: None }
                } else {
                    Outcome::Unknown { reason }
                })
            }
            None => {
                Err(Outcome::Unknown { reason: format!("no response within {} s", self.timeout.as_secs()) })
            }
        }
    }
}

/// Reads a secret from a file, trimming surrounding whitespace.
///
/// # Errors
/// Returns an error if the file cannot be read or is empty.
pub fn read_secret(path: &Path) -> Result<String, String> {
    let text =
        encoding::read_file(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    match text.trim() {
        "" => Err(format!("{} is empty", path.display())),
        secret => Ok(secret.to_owned()),
    }
}
