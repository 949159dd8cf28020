//! The REST API: PagerDuty's API v2 with additions, served from the replica of the incidents stage and the archive.
//!
//! [`authenticated_routes`] and [`router`] build the API from [`deps::Deps`]. Each request is served from one
//! consistent state. A command is submitted through [`deps::Commands`], and its response is built from a state that
//! includes its result. [`normalize_paths`] wraps the process's top-level router.
//!
//! This crate does not deal with sockets or databases, and it leaves all business rules to `domain`.
//!
//! The layers are listed below, lowest first. A module may import only modules listed before it, which
//! `tests/source/architecture.rs` enforces.
//!
//! 1. Foundations: `token_uses`, [`inbound`] (alert sources), [`deps`] (what the process provides), `protocol` (errors, queries, links) and [`html`].
//! 2. [`view`] converts the state into API objects and sentences.
//! 3. [`rest`] has the request context and the middleware, and [`routes`] binds endpoints to handlers.
//! 4. Handlers, grouped as `pd --help` groups commands: `compat`, `incidents`, `services`, `catalog`,
//!    `configuration`, `calendars`, `sign_in`, `on_call`, `replies`, `server` and `stream`.
//! 5. This file assembles the router. The web app, `pd-app`, adds its pages to it.

mod calendars;
mod catalog;
mod compat;
pub mod configuration;
pub mod deps;
#[cfg(test)]
mod fuzz_tests;
pub mod html;
pub mod inbound;
pub mod incidents;
pub mod on_call;
mod protocol;
pub mod replies;
pub mod rest;
pub mod routes;
mod server;
mod services;
pub mod sign_in;
pub mod stream;
mod token_uses;
pub mod view;

use std::sync::{Arc, LazyLock};

use axum::extract::{MatchedPath, Request, State as Extract};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::{Extension, Router};
use http::HeaderValue;
use pd_domain::access::Access::Observe;
use pd_wire::endpoint::{DRY_RUN_PREFIX, Route};
use pd_wire::endpoints;

use self::deps::Deps;
use self::routes::Routes;
pub use crate::calendars::by_url::read_calendars;
use crate::calendars::feeds;
use crate::configuration::{audit, tokens};
use crate::incidents::{explanation, incident_page, message_preview, undo};
pub use crate::on_call::weekly_report::send_weekly_reports;
use crate::on_call::{
    check, contact_card, contact_checks, contact_methods, last_resort, notification_rules, oncalls,
    overrides, policies, reports, schedules, team_channels, teams, users,
};
pub use crate::rest::auth::sha256_hex;
use crate::rest::auth::{self, RateLimit};
use crate::rest::body_limit;
use crate::rest::compute_pool::ComputePool;
use crate::rest::context::Api;
use crate::rest::dry_run;
pub use crate::rest::error::Error;
pub use crate::rest::paths::normalize_paths;
use crate::server::{chat, drills, email_relays, format, slo, status};
use crate::services::{
    change_events, enqueue, event_rules, forwards, grouping_settings, heartbeats, ingest, integrations,
    maintenance_windows, pagerduty_rules, route_dry_run, rule_backtest, simulate, webhooks,
};
pub use crate::token_uses::TokenUses;

/// The route from which calendar apps fetch a feed. The file name is the secret.
const FEED: &str = "/ical/{file}";

/// The route of the page that a notification links to. The token in the path authorizes the request.
const REPLY_PAGE: &str = "/a/{token}";
const COVER: &str = "/cover/{token}";

/// The names of path parameters that hold secrets, both in the API and in the web app.
const SECRET_PARAMETERS: [&str; 3] = ["{token}", "{secret}", "{file}"];

/// Returns the state shared by all requests, and the routes that require a token.
pub fn authenticated_routes(
    deps: Deps,
    subscriptions: stream::Subscriptions,
) -> (Arc<Api>, Router<Arc<Api>>) {
    let routes = routes_with_token();
    let api = Arc::new(Api {
        computing: ComputePool::new(Arc::clone(&deps.clock)),
        rate_limit: RateLimit::new(deps.settings.requests_per_minute),
        deps,
        routes: routes.table,
        large_bodies: body_limit::LargeBodies::default(),
        invalid_links: RateLimit::new(Some(replies::page::INVALID_PER_MINUTE)),
        handler_state: Default::default(),
    });
    let authorize = from_fn_with_state(Arc::clone(&api), auth::authorize);
    let router = routes
        .router
        .route_layer(Extension(subscriptions))
        .route_layer(from_fn(dry_run::mark_if_requested))
        .route_layer(authorize);
    let dry_runs = router
        .clone()
        .fallback(unknown_path)
        .method_not_allowed_fallback(wrong_method)
        .layer(from_fn(dry_run::mark))
        .with_state::<()>(Arc::clone(&api));
    (api, router.nest_service(DRY_RUN_PREFIX, dry_runs))
}

/// Completes `routes` with the public routes, request IDs, and a 404 in PagerDuty's format for unknown paths.
pub fn router(api: &Arc<Api>, routes: Router<Arc<Api>>) -> Router {
    routes
        .merge(public_routes().into_public(api))
        .fallback(unknown_path)
        .method_not_allowed_fallback(wrong_method)
        .layer(from_fn_with_state(Arc::clone(api), assign_request_id))
        .with_state(Arc::clone(api))
}

/// Returns all routes that require a token.
pub fn table() -> Vec<Route> {
    routes_with_token().table
}

/// Returns all routes that require no token. Their `access` field is unused.
pub fn public_table() -> Vec<Route> {
    public_routes().table
}

/// Returns the OpenAPI document, which includes the endpoints that the event intake and the web app serve.
pub fn openapi() -> serde_json::Value {
    let others = [
        endpoints::SEND_EVENT.route,
        endpoints::SEND_CHANGE_EVENT.route,
        endpoints::MATCH_SERVICE.route,
        endpoints::PING_HEARTBEAT.route,
        endpoints::POLL_CLI_LOGIN.route,
    ];
    pd_wire::openapi::document(&[table(), public_table(), others.to_vec()].concat())
}

async fn serve_openapi() -> Response {
    static DOCUMENT: LazyLock<String> = LazyLock::new(|| openapi().to_string());
    ([(http::header::CONTENT_TYPE, "application/json")], DOCUMENT.as_str()).into_response()
}

fn public_routes() -> Routes {
    Routes::default()
        .add_raw(endpoints::GET_HEALTH, status::health)
        .add_raw(endpoints::GET_OPENAPI, serve_openapi)
        .get("/metrics", Observe, status::metrics)
        .get("/i/{number}", Observe, incident_page::page)
        .get(REPLY_PAGE, Observe, replies::page::show)
        .post(REPLY_PAGE, Observe, replies::page::act)
        .get(COVER, Observe, replies::cover_page::show)
        .post(COVER, Observe, replies::cover_page::accept)
        .get("/answers/{provider}", Observe, replies::callbacks::receive)
        .post("/answers/{provider}", Observe, replies::callbacks::receive)
        .get(FEED, Observe, feeds::ical)
        .get("/contact_card.vcf", Observe, contact_card::file)
}

fn routes_with_token() -> Routes {
    let all = [
        audit::routes(),
        calendars::routes(),
        catalog::routes(),
        change_events::routes(),
        chat::routes(),
        check::routes(),
        compat::routes(),
        configuration::routes(),
        contact_card::routes(),
        contact_methods::routes(),
        contact_checks::routes(),
        drills::routes(),
        enqueue::routes(),
        event_rules::routes(),
        explanation::routes(),
        feeds::routes(),
        format::routes(),
        forwards::routes(),
        grouping_settings::routes(),
        heartbeats::routes(),
        incident_page::routes(),
        incidents::routes(),
        integrations::routes(),
        last_resort::routes(),
        email_relays::routes(),
        maintenance_windows::routes(),
        message_preview::routes(),
        notification_rules::routes(),
        oncalls::routes(),
        overrides::routes(),
        pagerduty_rules::routes(),
        policies::routes(),
        slo::routes(),
        reports::routes(),
        route_dry_run::routes(),
        rule_backtest::routes(),
        schedules::routes(),
        ingest::routes(),
        services::routes(),
        simulate::routes(),
        status::routes(),
        stream::routes(),
        team_channels::routes(),
        teams::routes(),
        tokens::routes(),
        undo::routes(),
        users::routes(),
        on_call::offboarding::routes(),
        on_call::rotation::routes(),
        on_call::shift_imports::routes(),
        sign_in::sessions::routes(),
        sign_in::revocation::routes(),
        on_call::handoff::routes(),
        on_call::overview::routes(),
        on_call::agenda::routes(),
        on_call::cover::routes(),
        on_call::absences::routes(),
        on_call::preferences::routes(),
        webhooks::routes(),
    ];
    all.into_iter().fold(Routes::default(), Routes::merge)
}

/// Assigns each request an ID, which is logged and returned in the `x-request-id` response header.
async fn assign_request_id(Extract(api): Extract<Arc<Api>>, request: Request, next: Next) -> Response {
    let id = api.deps.ids.uuid(api.deps.clock.now()).to_string();
    tracing::debug!(request = %id, method = %request.method(), path = redacted_path(&request), "asked");
    let mut response = next.run(request).await;
    tracing::debug!(request = %id, status = response.status().as_u16(), "request completed");
    let id = HeaderValue::from_str(&id).expect("a UUID is a header value");
    response.headers_mut().insert("x-request-id", id);
    response
}

/// Returns the request's path with secrets removed, for logging. Feed URLs and reply tokens are secrets. Unknown
/// paths are hidden as well, because they may contain a misplaced key.
fn redacted_path(request: &Request) -> &str {
    let path = request.uri().path();
    match request.extensions().get::<MatchedPath>().map(MatchedPath::as_str) {
        Some(route) if SECRET_PARAMETERS.iter().any(|name| route.contains(name)) => route,
        Some(_) => path,
        None => "(unknown)",
    }
}

async fn unknown_path(request: Request) -> Response {
    Error::unknown_path(request.uri().path()).into_response()
}

async fn wrong_method(request: Request) -> Response {
    let error = format!("{} does not support {}", request.uri().path(), request.method());
    Error::wrong_method(error).into_response()
}
