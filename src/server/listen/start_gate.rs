//! Accepts events while the server is starting. All other requests wait until startup finishes, as they would in
//! the kernel's accept queue.

use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::Request;
use axum::response::IntoResponse;
use futures_util::FutureExt as _;
use pd_listener::FastPath;
use pd_pipeline::ingest::{self, EventIntake};
use pd_wire::endpoints::SEND_EVENT;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

#[derive(Clone, Default)]
pub(crate) struct StartGate {
    all_routes: Arc<OnceLock<Router>>,
    /// Canceled when the gate opens.
    pub(crate) started: CancellationToken,
}

impl StartGate {
    pub(crate) fn router(&self, events: EventIntake) -> Router {
        let gate = self.clone();
        ingest::events_router(events).fallback(async move |request: Request| {
            gate.started.cancelled().await;
            let routes = gate.all_routes.get().cloned().unwrap_or_default();
            ingest::with_buffered_header(routes.oneshot(request).map(IntoResponse::into_response)).await
        })
    }

    /// Serves `POST /v2/enqueue`, which never waits for startup.
    pub(crate) fn fast_path(events: EventIntake) -> FastPath {
        let events = Arc::new(events);
        let handler = move |request| ingest::enqueue(Arc::clone(&events), request);
        FastPath { path: SEND_EVENT.route.path, handler: Arc::new(handler) }
    }

    pub(crate) fn open(self, all_routes: Router) {
        self.all_routes.get_or_init(|| all_routes);
        self.started.cancel();
    }
}
