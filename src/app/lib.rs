//! The web app, the wallboard and the sign-in pages, rendered on the server. [`router`] serves them with the REST API.
//!
//! It has no rules of its own. Screens read the state, and every form becomes a request to the REST API with the session's
//! permissions. `context` is what each handler gets, `middleware` sends a page, `outcome` reports what a form did, and
//! the other files are the screens.

mod agenda;
mod assets;
mod board;
mod context;
mod frame;
mod html_urls;
mod incident;
mod incident_actions;
mod incident_changes;
mod incident_controls;
mod incident_details;
mod incidents;
mod invite;
mod manual_page;
mod me;
mod middleware;
mod now;
mod objects;
mod on_call;
mod outcome;
mod overrides;
mod postmortem;
mod reports;
mod row;
mod services;
mod shift_chart;
mod sign_in;

use std::sync::Arc;

use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};

use pd_api::deps::Deps;
// The page frame, which this crate shares with `pd-api`, refers to `crate::html`.
use pd_api::html;
use pd_api::rest::context::Api;
use pd_api::routes::Routes;
use pd_api::stream::Subscriptions;
use pd_wire::endpoint::Route;
use pd_wire::endpoints;

pub use self::middleware::SHOWN_HEADER;
use self::sign_in::browser::{self, Browser};
pub use self::sign_in::oidc;

/// With the slash, so that it is in the scope of the app's worker.
pub(crate) const HOME: &str = "/app/";
pub(crate) const PROFILE_PAGE: &str = "/app/me";

/// What the app's requests share.
struct App {
    api: Arc<Api>,
    /// The routes that need a token, which the app calls with the session instead.
    rest: Router,
    pages: Vec<Route>,
    oidc: Option<Arc<oidc::Provider>>,
    sign_in_limits: sign_in::Limits,
    live: middleware::RefreshLimiter,
}

/// The pages that need a session.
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
        services::routes(),
        objects::routes(),
        reports::routes(),
        me::routes(),
        sign_in::terminal::routes(),
    ];
    all.into_iter().fold(Routes::default(), Routes::merge)
}

/// All pages that need a session.
pub fn page_table() -> Vec<Route> {
    pages().table
}

/// All routes that need neither a session nor a token, except static files and boards.
pub fn public_table() -> Vec<Route> {
    [pd_api::public_table(), sign_in::routes().table, vec![endpoints::POLL_CLI_LOGIN.route]].concat()
}

/// The web app and the REST API.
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
    // The CLI is not a browser, so the check of a form's origin does not apply to it.
    let public = sign_in.add_raw(endpoints::POLL_CLI_LOGIN, sign_in::terminal::poll).into_public(&api);
    pd_api::router(&api, screens(&api).merge(rest).merge(public))
        .layer(Extension(Arc::new(app)))
        .layer(from_fn_with_state(Arc::clone(&api), html_urls::redirect))
}

fn screens(api: &Arc<Api>) -> Router<Arc<Api>> {
    let delivered = from_fn_with_state(Arc::clone(api), middleware::deliver);
    pages()
        .router
        .route_layer(delivered.clone())
        .route_layer(from_fn_with_state(Arc::clone(api), browser::require_session))
        .route_layer(from_fn_with_state(Arc::clone(api), browser::guard))
        .route("/", get(home))
        .route(
            board::PATH,
            get(board::show)
                .route_layer(delivered)
                .route_layer(from_fn_with_state(Arc::clone(api), board::require_link)),
        )
        .merge(assets::router())
}

async fn home(browser: Browser) -> Response {
    browser.redirect(HOME)
}
