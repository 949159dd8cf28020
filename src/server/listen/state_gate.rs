//! Holds a REST or web request until this server's state includes every write that any server has confirmed.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::Method;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use pd_pipeline::buffer::Buffer;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::stage::{Handle, ReadBarrier};
use pd_wire::status::STALE_HEADER;
use tower::ServiceExt as _;

use crate::startup::key_guard::{self, KeyGuard};

/// Paths that bypass the gate. They report on the server itself, so they must respond regardless of the store's
/// condition.
const UNGATED_PATHS: &[&str] = &["/health", "/metrics"];

const RETRY_AFTER: Duration = Duration::from_secs(2);

pub(crate) struct StateGate {
    pub(crate) incidents: Handle<Incidents>,
    /// The read barrier, or `None` on SQLite.
    pub(crate) barrier: Option<ReadBarrier>,
    pub(crate) key_guard: KeyGuard,
    pub(crate) buffer: Option<Buffer>,
    /// Serves the routes that [`works_without_database`] accepts, using the saved configuration. This is needed
    /// after a restart during an outage.
    pub(crate) saved_routes: Option<Router>,
}

impl StateGate {
    pub(crate) fn wrap(self, router: Router) -> Router {
        router.layer(from_fn_with_state(Arc::new(self), respond_when_current))
    }

    fn loading_reason(&self) -> Option<String> {
        let status = self.incidents.status.borrow();
        if !status.loading {
            return None;
        }
        let blocker = status.start_blocker.clone().or_else(|| status.blocked.clone());
        let reason = blocker.unwrap_or_else(|| "the server is loading its data".to_owned());
        if self.buffer.as_ref().is_some_and(|buffer| buffer.status().events > 0) {
            return Some(format!(
                "the server cannot reach its database; run `pd status` to see the buffered alerts ({reason})"
            ));
        }
        Some(reason)
    }
}

async fn respond_when_current(State(gate): State<Arc<StateGate>>, request: Request, next: Next) -> Response {
    if UNGATED_PATHS.contains(&request.uri().path()) {
        return next.run(request).await;
    }
    if let Some(reason) = gate.loading_reason() {
        if let Some(saved) = gate.saved_routes.clone().filter(|_| works_without_database(&request)) {
            let Ok(mut response) = saved.oneshot(request).await;
            // Return only successful responses. A failure may just mean that the token is newer than the saved
            // configuration.
            if response.status().is_success() {
                let age = gate.buffer.as_ref().and_then(Buffer::saved_state_age).unwrap_or_default();
                response.headers_mut().insert(STALE_HEADER, age.as_secs().into());
                return response;
            }
        }
        return unavailable(reason);
    }
    if gate.key_guard.blocks_path(request.uri().path()) {
        return unavailable(key_guard::REASON.to_owned());
    }
    let stale = match &gate.barrier {
        Some(barrier) => barrier.wait().await.err(),
        None => None,
    };
    if gate.incidents.state.borrow().account.is_none() {
        return unavailable("the installation is being set up".to_owned());
    }
    let mut response = next.run(request).await;
    if let Some(stale) = stale {
        response.headers_mut().insert(STALE_HEADER, stale.age.as_secs().into());
    }
    response
}

/// Whether the request can be served while the database is down. This is true of the requests that
/// `pd trigger --service` makes, and of the status endpoint, which lists the buffered alerts.
fn works_without_database(request: &Request) -> bool {
    let segments: Vec<_> = request.uri().path().split('/').skip(1).collect();
    matches!(
        (request.method(), &segments[..]),
        (&Method::GET, ["status" | "services"]) | (&Method::POST, ["services", _, "events"])
    )
}

/// Responds with a 503. Serving from an empty state would instead reject every token with a 401, which clients do
/// not retry.
fn unavailable(reason: String) -> Response {
    pd_api::Error::unavailable(reason, RETRY_AFTER).into_response()
}
