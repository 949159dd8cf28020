//! `/board/SECRET`: a wallboard that shows a team's open incidents and who is on call. It shows no incident details
//! or contact information.

use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::{Path, Request, State as Extract};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse as _, Response};
use http::StatusCode;
use pd_api::html::{self, Notice, notice};
use pd_api::replies::page::exceeds_invalid_link_limit;
use pd_api::rest::auth::find_by_secret;
use pd_api::rest::context::Api;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::rest::query::Query;
use pd_api::rest::redaction;
use pd_api::view::View;
use pd_base::triage::Phase;
use pd_base::zone::Zone;
use pd_domain::on_call::schedule::FeedScope;
use pd_domain::query::privacy::Viewer;
use pd_domain::user::team::Team;

use super::manual_page::on_call_now;
use super::row::Row;
use crate::sign_in::browser::Browser;

/// The wallboard's route. The parameter must be named `secret`, so that the request log redacts it.
pub(crate) const PATH: &str = "/board/{secret}";

/// Maximum number of incidents to show. This limit and the two below keep the board on one screen.
const ROWS_MAX: usize = 6;
const POLICIES_MAX: usize = 6;
const LEVELS_MAX: usize = 2;

#[derive(Template)]
#[template(path = "board.html")]
struct Board {
    root: String,
    team: String,
    /// The time of rendering. The script replaces it with the display's local time.
    as_of: String,
    triggered: usize,
    acknowledged: usize,
    rows: Vec<Row>,
    more: usize,
    /// Each policy's name, with the names of the users on its first levels.
    on_call: Vec<(String, Vec<String>)>,
}

/// Middleware that checks the secret in the URL and passes the board's team to the handler.
pub(crate) async fn require_link(
    Extract(api): Extract<Arc<Api>>,
    Path(secret): Path<String>,
    mut request: Request,
    next: Next,
) -> Response {
    let state = api.deps.incidents.borrow().clone();
    let feed = find_by_secret(state.feeds.values(), &secret, |feed| &feed.sha256);
    let team = match feed.filter(|feed| feed.is_valid(api.deps.clock.now())).map(|feed| feed.of) {
        Some(FeedScope::Board(id)) => state.teams.get(&id),
        Some(FeedScope::User(_) | FeedScope::Schedule(_)) | None => None,
    };
    let Some(team) = team else {
        let status = if exceeds_invalid_link_limit(&api, &request) {
            StatusCode::TOO_MANY_REQUESTS
        } else {
            StatusCode::NOT_FOUND
        };
        return notice(
            status,
            &Notice::new(
                "This board link is no longer valid",
                "Run `pd feed create --board TEAM` to get a new link.",
            ),
        );
    };
    request.extensions_mut().insert(Arc::clone(team));
    // Send no referrer, because the URL is a secret.
    (crate::assets::page_headers("no-referrer"), next.run(request).await).into_response()
}

pub(crate) async fn show(browser: Browser, Extension(team): Extension<Arc<Team>>) -> ApiResult {
    let state = browser.api.deps.incidents.borrow().clone();
    let query = Query::default();
    let view = View::new(&browser.api.deps, &state, &browser.links, &query, Viewer::anonymous())
        .ok_or_else(Error::unauthenticated)?;
    let all = state.incidents.values().map(Arc::as_ref);
    let open = state.by_importance(
        all.filter(|incident| incident.phase() < Phase::Held && team.policies.contains(&incident.policy)),
    );
    let triggered = open.iter().filter(|incident| incident.phase() == Phase::Triggered).count();
    let policies = Vec::from_iter(team.policies.iter().copied().take(POLICIES_MAX));
    let on_call = if policies.is_empty() { Default::default() } else { on_call_now(&view, policies.clone()) };
    let names = |policy| {
        let levels = on_call.get(policy).into_iter().flat_map(|levels| levels.values());
        levels.take(LEVELS_MAX).map(|users| view.user_names(users)).collect()
    };
    let member = team.members.first().and_then(|member| state.users.get(&member.user));
    let zone = member.map_or_else(Zone::utc, |user| Zone::named_or_utc(&user.time_zone));
    let board = Board {
        root: browser.root(),
        team: team.name.to_string(),
        as_of: format!("{} in {}", zone.format_time_exact(view.now), zone.name()),
        triggered,
        acknowledged: open.len() - triggered,
        rows: open.iter().take(ROWS_MAX).map(|incident| Row::new(&view, incident)).collect(),
        more: open.len().saturating_sub(ROWS_MAX),
        on_call: policies.iter().map(|policy| (view.name(*policy).into_owned(), names(policy))).collect(),
    };
    let html = html::render(&board).map_err(Error::internal)?;
    Ok(Html(redaction::redact(&browser.api, html.into())).into_response())
}
