//! Calls the REST API from within the server, so that the web app and chat commands get the same checks as any client.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use http::{Request, header};
use http_body_util::BodyExt as _;
use pd_domain::access::token::Token;
use pd_wire::endpoint::Call;
use serde::de::{DeserializeOwned, IgnoredAny};
use tower::ServiceExt as _;
use url::form_urlencoded::Serializer;

use super::error::Error;

/// Makes a request with this token's permissions. `rest` is from [`authenticated_routes`](crate::authenticated_routes).
/// `host` is the start of the links in the response.
///
/// # Errors
/// Returns the error that a client would receive.
pub async fn call<R: DeserializeOwned>(
    rest: &Router,
    token: Arc<Token>,
    host: Option<&str>,
    call: Call<R>,
) -> Result<R, Error> {
    let body = response_body(rest, token, host, call.ignore_response()).await?;
    serde_json::from_slice(if body.is_empty() { b"null" } else { &body })
        .map_err(|error| Error::internal(error.to_string()))
}

/// This part is not generic, so that it is compiled only once.
async fn response_body(
    rest: &Router,
    token: Arc<Token>,
    host: Option<&str>,
    call: Call<IgnoredAny>,
) -> Result<bytes::Bytes, Error> {
    let internal = |error: &dyn ToString| Error::internal(error.to_string());
    let mut uri = call.path;
    if !call.query.is_empty() {
        let pairs = call.query.iter().map(|(param, value)| (param.name, value));
        uri = format!("{uri}?{}", Serializer::new(String::new()).extend_pairs(pairs).finish());
    }
    let mut request = Request::builder().method(call.route.method).uri(uri).extension(token);
    request = request.header(header::CONTENT_TYPE, "application/json");
    if let Some(host) = host {
        request = request.header(header::HOST, host);
    }
    if let Some(key) = call.key {
        request = request.header("idempotency-key", key.as_bytes());
    }
    let body = call.body.map(|body| body.to_string()).unwrap_or_default();
    let request = request.body(Body::from(body)).map_err(|error| internal(&error))?;
    let Ok(mut response) = rest.clone().oneshot(request).await;
    if let Some(error) = response.extensions_mut().remove::<Error>() {
        return Err(error);
    }
    Ok(response.into_body().collect().await.map_err(|error| internal(&error))?.to_bytes())
}
