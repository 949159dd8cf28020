//! Holds a REST or web request until this server's state includes every write that any server has confirmed.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use pd_api::html::{self, Notice};
use pd_base::clock::SharedClock;
use pd_pipeline::buffer::Buffer;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::stage::{Handle, ReadBarrier};
use pd_wire::status::STALE_HEADER;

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
    pub(crate) clock: SharedClock,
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
        Some(blocker.unwrap_or_else(|| "the server is loading its data".to_owned()))
    }

    /// During a database outage, catches up with the other servers, and returns how long the outage has lasted.
    async fn catch_up_locally(&self) -> Option<Duration> {
        let buffer = self.buffer.as_ref()?;
        buffer.refresh().await;
        Some(self.clock.now().since(buffer.local()?.since))
    }
}

async fn respond_when_current(State(gate): State<Arc<StateGate>>, request: Request, next: Next) -> Response {
    if UNGATED_PATHS.contains(&request.uri().path()) {
        return next.run(request).await;
    }
    let accepted = request.headers().get(header::ACCEPT).and_then(|value| value.to_str().ok());
    let is_browser = accepted.is_some_and(|types| types.contains("text/html"));
    if gate.key_guard.blocks_path(request.uri().path()) {
        return unavailable(key_guard::REASON, is_browser);
    }
    let mut stale_for = gate.catch_up_locally().await;
    if stale_for.is_none() {
        if let Some(reason) = gate.loading_reason() {
            return unavailable(&reason, is_browser);
        }
        if let Some(barrier) = &gate.barrier {
            stale_for = barrier.wait().await.err().map(|stale| stale.age);
        }
        if gate.incidents.state.borrow().account.is_none() {
            return unavailable("the installation is being set up", is_browser);
        }
    }
    let mut response = next.run(request).await;
    // The token may be newer than the copy on this server's disk.
    if response.status() == StatusCode::UNAUTHORIZED && gate.loading_reason().is_some() {
        return unavailable(
            "the database is unavailable, so this server cannot verify the token",
            is_browser,
        );
    }
    if let Some(age) = stale_for {
        response.headers_mut().insert(STALE_HEADER, age.as_secs().into());
    }
    response
}

/// Responds with a 503. Serving from an empty state would instead reject every token with a 401, which clients do
/// not retry.
fn unavailable(reason: &str, is_browser: bool) -> Response {
    if is_browser {
        let text =
            "Nothing was changed. This server is starting or cannot use its database. Try again in a minute.";
        let page =
            html::notice(StatusCode::SERVICE_UNAVAILABLE, &Notice::new("Temporarily unavailable", text));
        return ([(header::RETRY_AFTER, RETRY_AFTER.as_secs())], page).into_response();
    }
    pd_api::Error::unavailable(reason.to_owned(), RETRY_AFTER).into_response()
}
