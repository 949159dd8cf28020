//! The REST API: PagerDuty's API v2 with additions, served from the replica of the incidents stage and the archive.
//!
//! [`router`] builds it from [`deps::Deps`]. A request is answered from one consistent state; a command goes through
//! [`deps::Commands`] and is answered from the state that includes its result. [`normalize_paths`] wraps the router of
//! the whole process.
//!
//! It knows no sockets and no database, and has no rules of its own: it asks `domain`.
//!
//! Reading order: [`deps`], [`routes`], `rest`, then the resources, grouped as `pd --help` groups commands; `view`
//! converts objects, `stream` sends changes.

pub mod answers;
mod app;
mod as_code;
mod calendars;
mod compat;
pub mod configuration;
pub mod deps;
mod html;
mod incidents;
mod on_call;
mod rest;
pub mod routes;
mod server;
mod services;
pub mod sign_in;
pub mod stream;
mod view;

use std::sync::Arc;

use axum::Router;
use axum::extract::{MatchedPath, Request, State as Extract};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use http::HeaderValue;

use self::deps::Deps;
use self::routes::Routes;
pub use crate::app::SHOWN_HEADER;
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
use crate::rest::computing::Computing;
use crate::rest::context::Api;
pub use crate::rest::error::Error;
pub use crate::rest::paths::normalize_paths;
pub use crate::rest::token_uses::TokenUses;
use crate::server::{drills, format, mail_relays, promise, status};
use crate::services::{
    change_events, enqueue, event_rules, forwards, grouping_settings, heartbeats, integrations,
    maintenance_windows, pagerduty_rules, route_trial, rule_trial, senders, simulate, webhooks,
};

/// Where calendar programs read a feed; the name of the file is the secret.
const FEED: &str = "/ical/{file}";

/// The page behind the link in a message; the token is the permission.
const ANSWER: &str = "/a/{token}";
const COVER: &str = "/cover/{token}";

/// Unknown paths are answered with 404 in PagerDuty's form.
pub fn router(deps: Deps) -> Router {
    let limit = RateLimit::new(deps.settings.requests_per_minute);
    let routes = routes_with_token();
    let oncall_cache = oncalls::OnCallCache::default();
    let api = Api {
        computing: Computing::new(Arc::clone(&deps.clock)),
        deps,
        routes: routes.table,
        pages: app::pages().table,
        live: app::Live::default(),
        sign_in_limits: sign_in::Limits::default(),
        rate_limit: limit,
        invalid_links: RateLimit::new(Some(answers::page::INVALID_PER_MINUTE)),
        oncall_cache,
        contact_limits: contact_checks::Limits::default(),
    };
    let api = Arc::new(api);
    let authenticated = routes.router.route_layer(from_fn_with_state(api.clone(), auth::authorize));
    Router::new()
        .merge(app::router(&api, authenticated.clone().with_state(api.clone())))
        .merge(authenticated)
        .merge(sign_in::router(&api))
        .route("/health", get(status::health))
        .route("/metrics", get(status::metrics))
        .route("/i/{number}", get(incident_page::page))
        .route(ANSWER, get(answers::page::show).post(answers::page::act))
        .route(COVER, get(answers::cover_page::show).post(answers::cover_page::accept))
        .route("/answers/{provider}", get(answers::callbacks::receive).post(answers::callbacks::receive))
        .route(FEED, get(feeds::ical))
        .route("/contact_card.vcf", get(contact_card::file))
        .fallback(unknown_path)
        .method_not_allowed_fallback(wrong_method)
        .layer(from_fn_with_state(api.clone(), name_request))
        .with_state(api)
}

fn routes_with_token() -> Routes {
    let all = [
        audit::routes(),
        calendars::routes(),
        change_events::routes(),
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
        mail_relays::routes(),
        maintenance_windows::routes(),
        message_preview::routes(),
        notification_rules::routes(),
        oncalls::routes(),
        overrides::routes(),
        pagerduty_rules::routes(),
        policies::routes(),
        promise::routes(),
        reports::routes(),
        route_trial::routes(),
        rule_trial::routes(),
        schedules::routes(),
        senders::routes(),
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
        sign_in::sessions::routes(),
        on_call::handoff::routes(),
        on_call::cover::routes(),
        on_call::absences::routes(),
        on_call::preferences::routes(),
        webhooks::routes(),
    ];
    all.into_iter().fold(Routes::default(), Routes::merge)
}

/// Gives every answer the id by which it is found in the logs.
async fn name_request(Extract(api): Extract<Arc<Api>>, request: Request, next: Next) -> Response {
    let id = api.deps.ids.uuid(api.deps.clock.now()).to_string();
    tracing::debug!(request = %id, method = %request.method(), path = redacted_path(&request), "asked");
    let mut response = next.run(request).await;
    tracing::debug!(request = %id, status = response.status().as_u16(), "answered");
    let id = HeaderValue::from_str(&id).expect("a UUID is a header value");
    response.headers_mut().insert("x-request-id", id);
    response
}

/// The path without secrets: the address of a feed and a token for answers are some, and an unknown path may contain a key in the wrong place.
fn redacted_path(request: &Request) -> &str {
    let path = request.uri().path();
    match request.extensions().get::<MatchedPath>().map(MatchedPath::as_str) {
        Some(route @ (FEED | ANSWER | COVER | sign_in::LINK | app::board::PATH)) => route,
        Some(_) => path,
        None => "(unknown)",
    }
}

async fn unknown_path(request: Request) -> Response {
    Error::not_found(format!("there is nothing at {}", request.uri().path())).into_response()
}

async fn wrong_method(request: Request) -> Response {
    let error = format!("{} does not take {}", request.uri().path(), request.method());
    Error::wrong_method(error).into_response()
}
