//! `/board/SECRET`: a team's open incidents and who is on call, for a screen. It has no details and no contact data.

use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::{Path, Request, State as Extract};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse as _, Response};
use http::StatusCode;
use pd_base::zone::Zone;
use pd_domain::privacy::Viewer;
use pd_domain::schedule::FeedScope;
use pd_domain::team::Team;

use super::page_somebody::on_call_now;
use super::row::{Row, Standing, by_need};
use crate::answers::page::{are_too_many, notice};
use crate::answers::page_content::Notice;
use crate::html::{self, Reached};
use crate::rest::auth::find_by_secret;
use crate::rest::context::Api;
use crate::rest::error::{Error, Reply};
use crate::rest::query::Query;
use crate::rest::redaction;
use crate::sign_in::browser::Browser;
use crate::view::View;

pub(crate) const PATH: &str = "/board/{secret}";

/// What fits on a screen.
const ROWS_MAX: usize = 6;
const POLICIES_MAX: usize = 6;
const LEVELS_MAX: usize = 2;

#[derive(Template)]
#[template(path = "app/board.html")]
struct Board {
    root: String,
    team: String,
    /// The script writes the screen's own time instead.
    as_of: String,
    triggered: usize,
    acknowledged: usize,
    rows: Vec<Row>,
    more: usize,
    /// Each policy, with the names on its first levels.
    on_call: Vec<(String, Vec<String>)>,
}

/// Middleware.
pub(super) async fn require_link(
    Extract(api): Extract<Arc<Api>>,
    Path(secret): Path<String>,
    mut request: Request,
    next: Next,
) -> Response {
    let state = api.deps.incidents.borrow().clone();
    let team = match find_by_secret(state.feeds.values(), &secret, |feed| &feed.sha256).map(|feed| feed.of) {
        Some(FeedScope::Board(id)) => state.teams.get(&id),
        Some(FeedScope::User(_) | FeedScope::Schedule(_)) | None => None,
    };
    let Some(team) = team else {
        let status =
            if are_too_many(&api, &request) { StatusCode::TOO_MANY_REQUESTS } else { StatusCode::NOT_FOUND };
        return notice(
            status,
            &Notice::new("This board has ended", "`pd feed create --board TEAM` gives a new link."),
        );
    };
    request.extensions_mut().insert(Arc::clone(team));
    (Reached::AsBoard.headers(), next.run(request).await).into_response()
}

pub(super) async fn show(browser: Browser, Extension(team): Extension<Arc<Team>>) -> Reply {
    let (state, query) = (browser.api.deps.incidents.borrow().clone(), Query::default());
    let view = View::new(&browser.api.deps, &state, &browser.links, &query, Viewer::anonymous())
        .ok_or_else(Error::unauthenticated)?;
    let theirs = state.incidents.values().map(|it| &**it).filter(|it| team.policies.contains(&it.policy));
    let open = by_need(theirs.filter(|it| Standing::of(it) < Standing::Held));
    let triggered = open.iter().take_while(|it| Standing::of(it) == Standing::Triggered).count();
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
        as_of: format!("{} in {}", zone.civil(view.now).strftime("%H:%M:%S"), zone.name()),
        triggered,
        acknowledged: open.len() - triggered,
        rows: open.iter().take(ROWS_MAX).map(|it| Row::new(&view, it)).collect(),
        more: open.len().saturating_sub(ROWS_MAX),
        on_call: policies.iter().map(|policy| (view.name(*policy).into_owned(), names(policy))).collect(),
    };
    let html = html::render(&board).map_err(Error::internal)?;
    Ok(Html(redaction::redact(&browser.api, html.into())).into_response())
}
