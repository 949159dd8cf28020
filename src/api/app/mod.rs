//! The app in the browser, rendered here, and the board.
//!
//! It has no rules of its own. Screens read the state, and every form becomes a request to the REST API with the session's
//! rights. `visit` is what each handler gets; `delivery` is how a page leaves; the other files are the screens.

mod assets;
pub(crate) mod board;
mod delivery;
mod frame;
mod incident;
mod incident_actions;
mod incidents;
mod me;
mod now;
mod on_call;
mod page_somebody;
mod reports;
mod row;
mod services;
mod shift_chart;
mod visit;

use std::sync::Arc;

use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};

pub(crate) use self::assets::script_path;
pub use self::delivery::SHOWN_HEADER;
pub(crate) use self::delivery::{Live, error_page};
use crate::rest::context::Api;
use crate::routes::Routes;
use crate::sign_in::browser::{self, Browser};

/// With the slash, so that it is in the scope of the app's worker.
pub(crate) const HOME: &str = "/app/";
pub(crate) const OWN_PAGE: &str = "/app/me";

/// The pages that need a session.
pub(crate) fn pages() -> Routes {
    let all = [
        now::routes(),
        incidents::routes(),
        incident::routes(),
        incident_actions::routes(),
        on_call::routes(),
        page_somebody::routes(),
        services::routes(),
        reports::routes(),
        me::routes(),
        crate::sign_in::terminal::routes(),
    ];
    all.into_iter().fold(Routes::default(), Routes::merge)
}

/// `rest` has the routes that need a token.
pub(crate) fn router(api: &Arc<Api>, rest: Router) -> Router<Arc<Api>> {
    let delivered = from_fn_with_state(Arc::clone(api), delivery::deliver);
    pages()
        .router
        .route_layer(Extension(visit::Rest(rest)))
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
