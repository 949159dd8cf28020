//! Successful responses.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderValue, StatusCode, header};
use serde::Serialize;

use super::error::Error;

const JSON: HeaderValue = HeaderValue::from_static("application/json; charset=utf-8");

/// Builds a JSON response. If `body` is `()` or `None`, the response has no body, and a 200 status becomes 204.
pub fn json(status: StatusCode, body: &impl Serialize) -> Response {
    from_json(status, serde_json::to_vec(body))
}

fn from_json(status: StatusCode, json: serde_json::Result<Vec<u8>>) -> Response {
    match json {
        Ok(json) if json != b"null" => (status, [(header::CONTENT_TYPE, JSON)], json).into_response(),
        Ok(_) if status == StatusCode::OK => StatusCode::NO_CONTENT.into_response(),
        Ok(_) => status.into_response(),
        // Serialization can only fail because of a bug. Rendering the error cannot fail in turn, because it
        // consists only of strings.
        Err(error) => Error::internal(format!("failed to serialize the response: {error}")).into_response(),
    }
}
