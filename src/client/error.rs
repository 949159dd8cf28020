//! Errors from requests to the server.

use std::time::Duration;

use serde_json::Value;

use super::names::shorten;

#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// No endpoint responded. The request may or may not have arrived.
    #[error("cannot reach {url}: {reason}")]
    Unreachable {
        /// The endpoint that was tried last.
        url: String,
        reason: String,
    },
    /// The server's certificate was rejected, so nothing was sent.
    #[error("cannot verify the TLS certificate of {url}: {reason}")]
    Untrusted {
        /// The endpoint that was tried last.
        url: String,
        reason: String,
        remedy: String,
    },
    /// A temporary failure: 408, 425, 429 or 5xx.
    #[error("the server at {url} returned {status}: {message}")]
    Unavailable {
        url: String,
        status: u16,
        message: String,
        /// How long the server asked the client to wait before retrying.
        retry_after: Option<Duration>,
    },
    /// A lookup by dedup key is inconclusive, because the server is behind or cannot reach its database.
    #[error("cannot look up the incident, because the server has not processed all events yet")]
    EventsPending,
    /// An authentication or authorization failure: 401, 402 or 403.
    #[error("{}{message}", if *is_denied { "" } else { "the server rejected the token: " })]
    Auth {
        message: String,
        /// Whether the token is valid but lacks the required permission.
        is_denied: bool,
    },
    /// An event needs a lookup, but the token cannot be read at the moment.
    #[error("no token is available to look up the event's service")]
    NoToken,
    /// The object or endpoint does not exist: 404.
    #[error("{message}")]
    NotFound {
        message: String,
        /// The requested path, without the query.
        path: String,
        /// Whether the endpoint itself does not exist, as opposed to the requested object.
        is_unknown_path: bool,
    },
    /// An event names a service that has no routing key.
    #[error("service `{service}` has no integration that accepts events")]
    NoIntegration { service: String },
    /// Several resources match a name.
    #[error("`{name}` is ambiguous ({} matches){}", candidates.len(), format_candidates(candidates))]
    Ambiguous {
        name: String,
        /// The ID and title of each match.
        candidates: Vec<String>,
    },
    /// Several open incidents have a dedup key.
    #[error("`{key}` is ambiguous ({} matches){}", candidates.len(), format_candidates(candidates))]
    SharedDedupKey {
        key: String,
        newest_id: String,
        /// The number, title and service of each incident, newest first.
        candidates: Vec<String>,
    },
    /// The request uses a `pd` extension, but the server is PagerDuty.
    #[error("{path} is a pd extension that this server does not support")]
    PdOnly { path: String },
    /// Any other unsuccessful status. If the response lists individual errors, only those are displayed, without
    /// the API's generic title, such as "Invalid Input Provided".
    #[error("{}", if errors.is_empty() { message.clone() } else { errors.join("; ") })]
    Rejected {
        status: u16,
        /// PagerDuty's error code.
        code: Option<u64>,
        message: String,
        /// The individual validation errors, if any.
        errors: Vec<String>,
    },
    /// The response does not conform to the API.
    #[error("unexpected response from {url}: {reason}")]
    InvalidResponse { url: String, reason: String },
    /// The HTTP client cannot be created.
    #[error("cannot create the HTTP client: {0}")]
    Setup(String),
}

impl Error {
    /// Whether the server is temporarily unavailable, so that a later retry may succeed.
    pub fn is_unavailable(&self) -> bool {
        matches!(
            self,
            Self::Unreachable { .. }
                | Self::Untrusted { .. }
                | Self::Unavailable { .. }
                | Self::EventsPending
        )
    }

    /// Whether the token is valid but lacks a permission.
    pub fn is_denied(&self) -> bool {
        matches!(self, Self::Auth { is_denied: true, .. })
    }

    /// Whether the server does not know an event's routing key.
    pub fn is_unknown_routing_key(&self) -> bool {
        let Self::Rejected { errors, .. } = self else { return false };
        errors.iter().any(|text| text.starts_with("Invalid routing key"))
    }

    /// Returns how long the server asked the client to wait before retrying, or zero if it did not ask.
    pub fn requested_pause(&self) -> Duration {
        match self {
            Self::Unavailable { retry_after, .. } => retry_after.unwrap_or_default(),
            _ => Duration::ZERO,
        }
    }

    /// Builds the error for an unsuccessful response.
    pub(crate) fn from_response(
        (url, path): (&str, &str),
        status: u16,
        retry_after: Option<Duration>,
        body: &[u8],
    ) -> Self {
        let parsed: Value = serde_json::from_slice(body).unwrap_or_default();
        let error = parsed.get("error").unwrap_or(&parsed);
        let (message, errors) = describe(error, status, body);
        match status {
            401..=403 => Self::Auth { message, is_denied: status == 403 },
            404 => Self::NotFound {
                message,
                path: path.split('?').next().unwrap_or_default().to_owned(),
                is_unknown_path: error["unknown_path"] == true,
            },
            408 | 425 | 429 | 500.. => {
                Self::Unavailable { url: url.to_owned(), status, message, retry_after }
            }
            _ => Self::Rejected { status, code: error["code"].as_u64(), message, errors },
        }
    }
}

const CANDIDATES_MAX: usize = 10;

fn format_candidates(candidates: &[String]) -> String {
    let shown = shorten(candidates.iter().cloned(), CANDIDATES_MAX, "more");
    shown.iter().map(|line| format!("\n  {line}")).collect()
}

/// Extracts the message and the individual errors from an error response. Understands the REST API and Events API
/// formats, and falls back to the first line of the body.
fn describe(error: &Value, status: u16, body: &[u8]) -> (String, Vec<String>) {
    let errors = error["errors"].as_array().into_iter().flatten();
    let errors: Vec<String> = errors.filter_map(Value::as_str).map(str::to_owned).collect();
    let message = match error.as_str().or(error["message"].as_str()) {
        Some(message) if errors.is_empty() => message.to_owned(),
        // Omit these messages, because they only repeat the HTTP status.
        Some("Not Found" | "Access Denied") => errors.join("; "),
        Some(message) => format!("{message}: {}", errors.join("; ")),
        None => first_line(status, body),
    };
    (message, errors)
}

/// Returns the first line of the body, or the status's reason phrase if the body is empty or HTML.
fn first_line(status: u16, body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let line = text.lines().next().unwrap_or_default().trim();
    if line.is_empty() || line.starts_with('<') {
        let status = http::StatusCode::from_u16(status).ok();
        status.and_then(|status| status.canonical_reason()).unwrap_or("no reason given").to_owned()
    } else {
        line.chars().take(200).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Error;

    #[test]
    fn error_displays_message_from_response_body() {
        for (status, body, expected) in [
            (
                401,
                r#"{"error":{"message":"Authentication failed","code":2006}}"#,
                "the server rejected the token: Authentication failed",
            ),
            (400, r#"{"error":{"message":"Invalid Input Provided","code":2001,"errors":["a","b"]}}"#, "a; b"),
            (
                400,
                r#"{"status":"invalid event","message":"Event object is invalid","errors":["no key"]}"#,
                "no key",
            ),
            (400, r#"{"error":"an account-level access token"}"#, "an account-level access token"),
            (404, "", "Not Found"),
            (502, "<html>", "the server at u returned 502: Bad Gateway"),
            (503, "disk full\nmore", "the server at u returned 503: disk full"),
        ] {
            assert_eq!(
                Error::from_response(("u", "/p"), status, None, body.as_bytes()).to_string(),
                expected
            );
        }
    }
}
