//! `/answers/NAME`: callbacks from providers, which carry users' replies, chat commands and delivery reports.

use std::sync::Arc;

use axum::extract::{Path, Request, State as Extract};
use axum::response::{IntoResponse as _, Response};
use http::{StatusCode, header};
use http_body_util::{BodyExt as _, Limited};
use pd_channels::replies::{Callback, CallbackError};

use super::polling::ConfirmationWriter as _;
use crate::rest::context::Api;
use crate::rest::error::Error;
use crate::rest::links::Links;

const BODY_BYTES_MAX: usize = pd_wire::endpoint::BodyLimit::Small.bytes();

/// `GET` and `POST /answers/{provider}`
pub(crate) async fn receive(
    Extract(api): Extract<Arc<Api>>,
    Path(name): Path<String>,
    request: Request,
) -> Response {
    let deps = &api.deps;
    let Some(provider) = deps.callbacks.iter().find(|provider| provider.name() == name) else {
        return Error::not_found(format!("provider `{name}` is not configured")).into_response();
    };
    let (head, body) = request.into_parts();
    let Ok(body) =
        Limited::new(body, BODY_BYTES_MAX).collect().await.map(http_body_util::Collected::to_bytes)
    else {
        return Error::invalid("request body is unreadable or too large").into_response();
    };
    let links = Links::of(&deps.settings, &head.uri, &head.headers);
    let path = head.uri.path_and_query().map_or("", http::uri::PathAndQuery::as_str);
    let url = links.external_url(path);
    let callback = Callback { url: &url, headers: &head.headers, body: &body };
    let received = match provider.read(&callback) {
        Ok(received) => received,
        Err(CallbackError::Forged) => {
            tracing::warn!(provider = name, "rejected callback with an invalid signature");
            let hint = "invalid signature; `public_url` must match the URL that the provider calls";
            return Error::denied(hint).into_response();
        }
        Err(CallbackError::Invalid(reason)) => return Error::invalid(reason).into_response(),
    };
    let mut confirmations = Vec::with_capacity(received.len());
    for received in &received {
        match deps.answers().receive(received).await {
            Ok(handled) => confirmations.extend(deps.reply(received, &handled).await),
            // Return an error, so that the provider or the user retries.
            Err(error) => return Error::from(error).into_response(),
        }
    }
    let response = match provider.run_chat_request(&callback) {
        Some(running) => running.await,
        None => provider.respond(&callback, &confirmations),
    };
    let content_type = if response.content_type.is_empty() { "text/plain" } else { response.content_type };
    (StatusCode::OK, [(header::CONTENT_TYPE, content_type)], response.body).into_response()
}
