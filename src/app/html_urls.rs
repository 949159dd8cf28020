//! Redirects a browser from an object's `html_url` to its page.
//!
//! As in PagerDuty, `html_url` uses the same path as the object's API URL, and other tools have stored these URLs.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Redirect, Response};
use http::{Method, header};
use pd_api::rest::context::Api;
use pd_api::rest::links::Links;
use pd_base::kind::Kind;
use pd_domain::id::ObjectId;

use crate::{HOME, PROFILE_PAGE};

/// Middleware that redirects browsers to the app. API clients either send a token or do not accept HTML, so they
/// are not redirected and can still get a 401.
pub(crate) async fn redirect(State(api): State<Arc<Api>>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    let accepted = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let is_browser = matches!(*request.method(), Method::GET | Method::HEAD)
        && accepted.contains("text/html")
        && !headers.contains_key(header::AUTHORIZATION);
    match is_browser.then(|| app_page_for(request.uri().path())).flatten() {
        Some(page) => {
            let root = Links::of(&api.deps.settings, request.uri(), headers).root();
            Redirect::to(&format!("{root}{page}")).into_response()
        }
        None => next.run(request).await,
    }
}

/// Maps an API path to its page in the app. The result depends only on the path, so that a visitor who has not
/// signed in cannot learn which objects exist. A nested object, such as an integration, maps to its parent's page.
fn app_page_for(path: &str) -> Option<String> {
    let mut segments = path.split('/').skip(1);
    let collection = segments.next()?;
    let id = segments.next()?;
    if collection == "incidents" {
        return id.bytes().all(|byte| byte.is_ascii_alphanumeric()).then(|| format!("/app/incidents/{id}"));
    }
    let id = id.parse::<ObjectId>().ok()?;
    Some(match Kind::from_plural(collection)? {
        Kind::Service
        | Kind::Policy
        | Kind::Schedule
        | Kind::Team
        | Kind::TeamChannel
        | Kind::User
        | Kind::Window
        | Kind::Heartbeat => {
            format!("/app/{collection}/{id}")
        }
        Kind::Calendar => "/app/on_call".to_owned(),
        Kind::Feed | Kind::Token => PROFILE_PAGE.to_owned(),
        // Only audit records link to the other kinds.
        _ => HOME.to_owned(),
    })
}
