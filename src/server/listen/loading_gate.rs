//! REST answers 503 while the state is being loaded: an empty one would reject every token.

use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use pd_pipeline::stage::Status;
use tokio::sync::watch;

/// Paths that need no token.
const PUBLIC_PATHS: &[&str] = &["/health", "/metrics"];

/// After which a client may try again.
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// Serves `router` once the state is loaded.
pub(crate) fn once_loaded(router: Router, incidents: watch::Receiver<Status>) -> Router {
    router.layer(from_fn_with_state(incidents, respond_when_loaded))
}

async fn respond_when_loaded(
    State(incidents): State<watch::Receiver<Status>>,
    request: Request,
    next: Next,
) -> Response {
    let loading = incidents.borrow().loading;
    if !loading || PUBLIC_PATHS.contains(&request.uri().path()) {
        return next.run(request).await;
    }
    let Status { start_blocker, blocked, .. } = incidents.borrow().clone();
    let why =
        start_blocker.or(blocked).unwrap_or_else(|| "the state of the incidents is being read".to_owned());
    pd_api::Error::unavailable(why, RETRY_AFTER).into_response()
}
