//! Reads responses, and explains connection failures.

use std::time::Duration;

use http::StatusCode;
use http::header::RETRY_AFTER;
use url::Url;

use super::certificate;
use super::error::Error;

/// Maximum size of a response, in bytes.
const RESPONSE_MAX: usize = 64 << 20;

/// Returns how long the server asked the client to wait before retrying.
pub(super) fn retry_after(response: &reqwest::Response) -> Option<Duration> {
    let seconds = |name: &str| response.headers().get(name)?.to_str().ok()?.trim().parse().ok();
    // PagerDuty, Grafana OnCall and Opsgenie use nonstandard headers on a 429.
    let is_rate_limited = response.status() == StatusCode::TOO_MANY_REQUESTS;
    seconds(RETRY_AFTER.as_str())
        .or_else(|| {
            seconds("ratelimit-reset").or(seconds("x-ratelimit-period-in-sec")).filter(|_| is_rate_limited)
        })
        .map(Duration::from_secs)
}

#[derive(Debug)]
pub(super) enum BodyError {
    Connection(reqwest::Error),
    TooLarge,
}

pub(super) async fn read_body(mut response: reqwest::Response) -> Result<Vec<u8>, BodyError> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(BodyError::Connection)? {
        if body.len() + chunk.len() > RESPONSE_MAX {
            return Err(BodyError::TooLarge);
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

/// Builds the error for a request that got no response.
pub(super) fn connection_error(base: &Url, error: &reqwest::Error) -> Error {
    let url = base.as_str().trim_end_matches('/').to_owned();
    if error.is_timeout() {
        return Error::Unreachable { url, reason: "timed out".to_owned() };
    }
    if certificate::is_not_tls(error) {
        let remedy = format!("if the server uses plain HTTP, use {}", url.replacen("https://", "http://", 1));
        return Error::Untrusted { url, reason: "the server does not use TLS".to_owned(), remedy };
    }
    match certificate::diagnose(error, base.host_str().unwrap_or_default()) {
        Some(certificate::CertificateProblem { reason, remedy }) => Error::Untrusted { url, reason, remedy },
        None => Error::Unreachable { url, reason: root_cause(error) },
    }
}

/// Returns the message of the innermost error in the chain, without the OS error number.
pub(super) fn root_cause(error: &dyn std::error::Error) -> String {
    let mut cause = error;
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    let text = cause.to_string();
    let text = text.split(" (os error").next().unwrap_or(&text);
    let mut chars = text.chars();
    chars.next().map(|first| first.to_lowercase().chain(chars).collect()).unwrap_or_default()
}
