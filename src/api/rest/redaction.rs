//! Redacts keys from responses if the caller is not allowed to see them. This covers keys in fields, in events and
//! in free text.

use std::sync::Arc;

use axum::body::{Body, HttpBody as _};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http::header;
use http_body_util::BodyExt as _;
use pd_domain::access::token::Token;
use pd_domain::query::access::authorization::Principal;
use pd_domain::query::privacy::{Relation, hide_keys, hide_keys_from, is_visible};
use pd_domain::user::channel::PrivateData;

use super::context::Api;
use super::error::Error;

/// Redacts any keys in the response that this token is not allowed to see.
pub async fn redact_response(api: &Arc<Api>, token: &Arc<Token>, response: Response) -> Response {
    if may_see_all_keys(api, token) {
        return response;
    }
    let (mut head, body) = response.into_parts();
    if body.size_hint().exact().is_none() {
        // Each frame of a stream contains only complete events, so frames can be redacted independently. Access is
        // checked again for every frame, because the user's role may change.
        let api = Arc::clone(api);
        let token = Arc::clone(token);
        let body = body.map_frame(move |part| {
            part.map_data(
                |text| if may_see_all_keys(&api, &token) { text } else { redact_for(&api, &token, text) },
            )
        });
        return Response::from_parts(head, Body::new(body));
    }
    let Ok(text) = body.collect().await else {
        return Error::internal("failed to read the response body").into_response();
    };
    let text = text.to_bytes();
    let redacted = redact_for(api, token, text.clone());
    if redacted != text {
        head.headers.remove(header::CONTENT_LENGTH);
    }
    Response::from_parts(head, redacted.into())
}

fn may_see_all_keys(api: &Api, token: &Token) -> bool {
    let state = Arc::clone(&api.deps.incidents.borrow());
    let principal = Principal::of_token(&state, token);
    is_visible(PrivateData::Key, principal.account, Relation::Other)
        && (principal.is_admin() || !state.has_protected_teams())
}

fn redact_for(api: &Api, token: &Token, text: Bytes) -> Bytes {
    let state = Arc::clone(&api.deps.incidents.borrow());
    hide_keys_from(&state, Principal::of_token(&state, token), &text).map_or(text, Bytes::from)
}

pub fn redact(api: &Api, text: Bytes) -> Bytes {
    let state = Arc::clone(&api.deps.incidents.borrow());
    hide_keys(&state, &text).map_or(text, Bytes::from)
}
