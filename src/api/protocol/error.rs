//! Errors in PagerDuty's format: `{"error": {"message", "code", "errors"}}`.

use std::time::Duration;

use axum::response::{IntoResponse, Response};
use http::{HeaderValue, StatusCode, header};
use pd_base::error_text::excerpt;
use pd_domain::command::Rejection;
use pd_store::journal;
use pd_wire::rest::envelope::One;
use pd_wire::rest::error::ApiError;

use super::response;
use crate::deps::SubmitError;

const ERRORS_BYTES_MAX: usize = 8 << 10;

/// The PagerDuty error codes that clients check for.
mod code {
    pub(crate) const INTERNAL: u32 = 2000;
    pub(crate) const INVALID: u32 = 2001;
    pub(crate) const UNAUTHENTICATED: u32 = 2006;
    pub(crate) const DENIED: u32 = 2010;
    pub(crate) const NO_ABILITY: u32 = 2014;
    pub(crate) const TOO_MANY: u32 = 2020;
    pub(crate) const NOT_FOUND: u32 = 2100;
    pub(crate) const ALREADY_RESOLVED: u32 = 1001;
    pub(crate) const NO_REQUESTER: u32 = pd_wire::rest::error::NO_REQUESTER;
    pub(crate) const INVALID_SNOOZE: u32 = 1013;
    pub(crate) const ALREADY_MERGED: u32 = 1019;
}

#[derive(Clone, PartialEq, Debug)]
pub struct Error {
    status: StatusCode,
    error: ApiError,
    retry_after: Option<Duration>,
}

/// The return type of a handler.
pub type ApiResult<R = Response> = Result<R, Error>;

impl Error {
    fn new(status: StatusCode, code: u32, message: &str, errors: Vec<String>) -> Self {
        let errors = excerpts(&errors);
        Self {
            status,
            error: ApiError { message: message.to_owned(), code, errors, unknown_path: false },
            retry_after: None,
        }
    }

    fn with_retry_after(mut self, retry_after: Duration) -> Self {
        self.retry_after = Some(retry_after);
        self
    }

    /// 400: the request is invalid.
    pub fn invalid(error: impl Into<String>) -> Self {
        Self::invalid_all(vec![error.into()])
    }

    /// 400: the request is invalid for several reasons.
    pub fn invalid_all(errors: Vec<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, code::INVALID, "Invalid Input Provided", errors)
    }

    /// 400: the `From` header does not match any user.
    pub(crate) fn no_requester(email: &str) -> Self {
        let error = format!("From: no user has the email address `{email}`");
        Self::new(StatusCode::BAD_REQUEST, code::NO_REQUESTER, "Requester User Not Found", vec![error])
    }

    /// 400: `requester_id` does not match any user.
    pub(crate) fn unknown_requester(id: &str) -> Self {
        let error = format!("requester_id: user {id} not found");
        Self::new(StatusCode::BAD_REQUEST, code::NO_REQUESTER, "Requester User Not Found", vec![error])
    }

    /// 400: the incident is already resolved.
    pub(crate) fn already_resolved(error: String) -> Self {
        Self::new(StatusCode::BAD_REQUEST, code::ALREADY_RESOLVED, "Incident Already Resolved", vec![error])
    }

    /// 408: the request body did not arrive in time.
    pub(crate) fn body_timeout(error: impl Into<String>) -> Self {
        Self::new(StatusCode::REQUEST_TIMEOUT, code::INVALID, "Request Timeout", vec![error.into()])
    }

    /// 409: the request is not possible in the current state, or the state has changed since the client read it.
    pub fn conflict(error: impl Into<String>) -> Self {
        Self::new(StatusCode::CONFLICT, code::INVALID, "Conflict", vec![error.into()])
    }

    pub fn with_line(mut self, line: String) -> Self {
        self.error.errors.push(line);
        self
    }

    /// Whether the status is 400. In a bulk request, such an error affects only the item that caused it.
    pub(crate) fn is_invalid(&self) -> bool {
        self.status == StatusCode::BAD_REQUEST
    }

    pub fn status(&self) -> StatusCode {
        self.status
    }

    /// Returns a human-readable description of the error.
    pub fn text(&self) -> String {
        match self.retry_after.filter(|_| self.error.errors.is_empty()) {
            Some(pause) => format!("too many requests; try again in {} s", pause.as_secs() + 1),
            None => self.error.errors.join("; "),
        }
    }

    pub fn into_errors(self) -> Vec<String> {
        self.error.errors
    }

    /// 401: the credentials are missing or invalid.
    pub fn unauthenticated() -> Self {
        Self::new(StatusCode::UNAUTHORIZED, code::UNAUTHENTICATED, "Authentication failed", Vec::new())
    }

    /// 402: the account lacks this ability.
    pub(crate) fn no_ability(ability: &str) -> Self {
        let error = format!("this server does not have the `{ability}` ability");
        Self::new(
            StatusCode::PAYMENT_REQUIRED,
            code::NO_ABILITY,
            "Account Does Not Have Ability",
            vec![error],
        )
    }

    /// 403: the token lacks the required permission.
    pub fn denied(error: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, code::DENIED, "Access Denied", vec![error.into()])
    }

    /// 404: the resource does not exist.
    pub fn not_found(error: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, code::NOT_FOUND, "Not Found", vec![error.into()])
    }

    /// 404: there is no object of kind `what` with this ID.
    pub(crate) fn unknown_id(what: &str, id: &str) -> Self {
        Self::not_found(format!("{what} {id} not found"))
    }

    /// 404: no endpoint has this path.
    pub(crate) fn unknown_path(path: &str) -> Self {
        let mut error = Self::not_found(format!("path {path} not found"));
        error.error.unknown_path = true;
        error
    }

    /// 405: the endpoint does not support this method.
    pub(crate) fn wrong_method(error: String) -> Self {
        Self::new(StatusCode::METHOD_NOT_ALLOWED, code::INVALID, "Method Not Allowed", vec![error])
    }

    /// 413: the body, or a list in it, is too long.
    pub fn too_large(error: impl Into<String>) -> Self {
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, code::INVALID, "Request Too Large", vec![error.into()])
    }

    /// 429: too many requests.
    pub fn too_many(retry_after: Duration) -> Self {
        Self::new(StatusCode::TOO_MANY_REQUESTS, code::TOO_MANY, "Rate Limit Exceeded", Vec::new())
            .with_retry_after(retry_after)
    }

    /// 503: temporarily unavailable.
    pub fn unavailable(error: impl Into<String>, retry_after: Duration) -> Self {
        let errors = vec![error.into()];
        Self::new(StatusCode::SERVICE_UNAVAILABLE, code::INTERNAL, "Service Unavailable", errors)
            .with_retry_after(retry_after)
    }

    /// 500: an internal error, which indicates a bug.
    pub fn internal(error: impl Into<String>) -> Self {
        let error = error.into();
        tracing::error!(%error, "request failed");
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, code::INTERNAL, "Internal Server Error", vec![error])
    }

    /// Converts a command's rejection into an error response. `subject` is the ID in the path. The status is 404 if
    /// that object does not exist, but 400 if an object referenced in the body does not exist.
    pub(crate) fn rejected(rejection: Rejection, subject: Option<&str>) -> Self {
        let text = rejection.to_string();
        match rejection {
            Rejection::NotFound { id, .. } if subject.is_some_and(|subject| *id == *subject) => {
                Self::not_found(text)
            }
            Rejection::NotFound { .. } | Rejection::AlreadyFounded => Self::invalid(text),
            Rejection::Invalid { errors } | Rejection::InUse { errors } => Self::invalid_all(errors),
            Rejection::AlreadyResolved { .. } => Self::already_resolved(text),
            Rejection::AlreadyMerged { .. } => Self::new(
                StatusCode::BAD_REQUEST,
                code::ALREADY_MERGED,
                "Incident Already Merged",
                vec![text],
            ),
            Rejection::InvalidSnooze { errors } => {
                Self::new(StatusCode::BAD_REQUEST, code::INVALID_SNOOZE, "Incident Snooze Is Invalid", errors)
            }
            Rejection::NoRequester { .. } => {
                let message = "Requester User Not Found";
                Self::new(StatusCode::BAD_REQUEST, code::NO_REQUESTER, message, vec![text])
            }
            Rejection::CannotUndo { .. } => {
                Self::new(StatusCode::CONFLICT, code::INVALID, "Cannot Be Undone", vec![text])
            }
            Rejection::Denied { .. } => Self::denied(text),
            Rejection::Quarantined { .. } => Self::internal(text),
        }
    }
}

/// Truncates the error messages. Messages quote parts of the request, so without a limit a small request could
/// produce a large response.
fn excerpts(errors: &[String]) -> Vec<String> {
    let mut shown = Vec::new();
    let mut bytes = 0;
    for error in errors {
        if bytes >= ERRORS_BYTES_MAX {
            shown.push(format!("and {} more", errors.len() - shown.len()));
            break;
        }
        let error = excerpt(error);
        bytes += error.len();
        shown.push(error);
    }
    shown
}

impl From<SubmitError> for Error {
    fn from(submit_error: SubmitError) -> Self {
        let text = submit_error.to_string();
        match submit_error {
            SubmitError::Unavailable { retry_after, .. } => {
                let error = format!("{text}; no changes were made, try again later");
                Self::unavailable(error, retry_after)
            }
            SubmitError::NeedsDatabase { retry_after, .. } => Self::unavailable(text, retry_after),
            SubmitError::Overloaded { retry_after } => Self::too_many(retry_after),
            SubmitError::Pending { .. } => {
                let error = format!(
                    "{text}; check whether it took effect before retrying, or use an Idempotency-Key"
                );
                Self::new(StatusCode::GATEWAY_TIMEOUT, code::INTERNAL, "Not Processed In Time", vec![error])
            }
        }
    }
}

impl From<journal::Error> for Error {
    fn from(error: journal::Error) -> Self {
        match error {
            journal::Error::Unavailable { .. } | journal::Error::NoSpace { .. } => {
                Self::unavailable(format!("{error}; try again later"), Duration::from_secs(1))
            }
            journal::Error::Invalid(_) | journal::Error::Damaged(_) => Self::internal(error.to_string()),
        }
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let mut response = response::json(self.status, &One(self.error.clone()));
        if let Some(after) = self.retry_after {
            let seconds = after.as_millis().div_ceil(1000).max(1);
            let value = HeaderValue::from_str(&seconds.to_string()).expect("digits are a header value");
            response.headers_mut().insert(header::RETRY_AFTER, value);
        }
        // Attach the error so that the web app can render it as a page.
        response.extensions_mut().insert(self);
        response
    }
}
