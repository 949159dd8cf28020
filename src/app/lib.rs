//! The server-rendered web app, wallboard and sign-in pages. [`router`] serves them together with the REST API.
//!
//! The app contains no business logic. Screens read the state. A form submission becomes a REST API request with the
//! session's permissions, or in `editor`, a plan like that of `pd apply`. Each handler receives an `AppContext`,
//! `middleware` sends the rendered page, and `outcome` reports the result of a form submission. The other modules are
//! the screens and their parts.

mod agenda;
mod assets;
mod board;
mod calendar;
mod context;
mod editor;
mod frame;
mod html_urls;
mod import;
mod incident;
mod incident_actions;
mod incident_changes;
mod incident_controls;
mod incident_details;
mod incidents;
mod invite;
mod major_incident;
mod manual_page;
mod me;
mod middleware;
mod now;
mod on_call;
mod outcome;
mod overrides;
mod picker;
mod plan_view;
mod postmortem;
mod prose;
mod reports;
mod row;
mod setup;
mod sign_in;
mod team_switcher;

use std::sync::Arc;

use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};

use pd_api::deps::Deps;
// The page frame template is shared with `pd-api` and refers to `crate::html`, so that module must be imported
// here.
use pd_api::html;
use pd_api::rest::context::Api;
use pd_api::routes::Routes;
use pd_api::stream::Subscriptions;
use pd_wire::endpoint::Route;
use pd_wire::endpoints;

pub use self::middleware::SHOWN_HEADER;
use self::sign_in::browser::{self, Browser};
pub use self::sign_in::oidc;

/// The path of the home page. The trailing slash keeps it within the scope of the app's service worker.
pub(crate) const HOME: &str = "/app/";
pub(crate) const PROFILE_PAGE: &str = "/app/me";

/// State shared by all of the app's requests.
struct App {
    api: Arc<Api>,
    /// The REST routes that require a token. The app calls them with the user's session in place of a token.
    rest: Router,
    pages: Vec<Route>,
    oidc: Option<Arc<oidc::Provider>>,
    sign_in_limits: sign_in::Limits,
    live: middleware::RefreshLimiter,
}

/// Returns the routes of the pages that require a session.
fn pages() -> Routes {
    let all = [
        now::routes(),
        incidents::routes(),
        incident::routes(),
        incident_actions::routes(),
        postmortem::routes(),
        on_call::routes(),
        overrides::routes(),
        invite::routes(),
        manual_page::routes(),
        reports::routes(),
        major_incident::routes(),
        team_switcher::routes(),
        calendar::routes(),
        editor::routes(),
        setup::routes(),
        import::routes(),
        me::routes(),
        sign_in::terminal::routes(),
    ];
    all.into_iter().fold(Routes::default(), Routes::merge)
}

/// Returns the route table for all pages that require a session.
pub fn page_table() -> Vec<Route> {
    pages().table
}

/// Returns all routes that require neither a session nor a token, except for static files and boards.
pub fn public_table() -> Vec<Route> {
    [pd_api::public_table(), sign_in::routes().table, vec![endpoints::POLL_CLI_LOGIN.route]].concat()
}

/// Builds the router that serves both the web app and the REST API.
pub fn router(deps: Deps, subscriptions: Subscriptions, oidc: Option<Arc<oidc::Provider>>) -> Router {
    let (api, rest) = pd_api::authenticated_routes(deps, subscriptions);
    let app = App {
        api: Arc::clone(&api),
        rest: rest.clone().with_state(Arc::clone(&api)),
        pages: page_table(),
        oidc,
        sign_in_limits: sign_in::Limits::default(),
        live: middleware::RefreshLimiter::default(),
    };
    let mut sign_in = sign_in::routes();
    sign_in.router = sign_in.router.route_layer(from_fn_with_state(Arc::clone(&api), browser::guard));
    // The CLI is not a browser, so the origin check for forms does not apply to it.
    let public = sign_in.add_raw(endpoints::POLL_CLI_LOGIN, sign_in::terminal::poll).into_public(&api);
    pd_api::router(&api, screens(&api).merge(rest).merge(public))
        .layer(Extension(Arc::new(app)))
        .layer(from_fn_with_state(Arc::clone(&api), html_urls::redirect))
}

fn screens(api: &Arc<Api>) -> Router<Arc<Api>> {
    let deliver_layer = from_fn_with_state(Arc::clone(api), middleware::deliver);
    pages()
        .router
        .route_layer(deliver_layer.clone())
        .route_layer(from_fn_with_state(Arc::clone(api), browser::require_session))
        .route_layer(from_fn_with_state(Arc::clone(api), browser::guard))
        .route("/", get(home))
        .route(
            board::PATH,
            get(board::show)
                .route_layer(deliver_layer)
                .route_layer(from_fn_with_state(Arc::clone(api), board::require_link)),
        )
        .merge(assets::router())
}

async fn home(browser: Browser) -> Response {
    browser.redirect(HOME)
}
