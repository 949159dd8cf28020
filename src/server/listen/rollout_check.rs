//! `GET /health?check=rollout`, a readiness probe that distinguishes a bad deployment from a database outage.
//!
//! A server cannot tell them apart by the error, because a wrong host looks like a database that is down. Instead,
//! each revision of a deployment must start on the database once, which is recorded in the data directory.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use pd_base::disk;
use pd_wire::buffer::Mode;

use crate::startup::data_dir::DataDir;
use crate::status::StatusSources;

pub(crate) fn wrap(router: Router, sources: &Arc<StatusSources>, data_dir: &DataDir) -> Router {
    let revision = std::env::var("PD_REVISION").unwrap_or_default();
    let file = data_dir.at("verified-revision");
    let is_verified = std::fs::read_to_string(&file).is_ok_and(|verified| verified == revision);
    let check =
        RolloutCheck { sources: Arc::clone(sources), revision, file, is_verified: is_verified.into() };
    router.layer(from_fn_with_state(Arc::new(check), respond))
}

struct RolloutCheck {
    sources: Arc<StatusSources>,
    revision: String,
    file: PathBuf,
    /// Whether this revision has started on the database, in this process or an earlier one.
    is_verified: AtomicBool,
}

impl RolloutCheck {
    fn passes(&self) -> bool {
        // A start through a peer's connection does not prove that this revision can connect.
        if !self.sources.has_started() || self.sources.buffer_mode() != Mode::Normal {
            return self.is_verified.load(Ordering::Relaxed) && self.sources.can_serve_from_buffer();
        }
        if !self.is_verified.swap(true, Ordering::Relaxed)
            && let Err(error) = disk::replace(&self.file, self.revision.as_bytes())
        {
            tracing::warn!(%error, "cannot record the revision; a restart during an outage will not become ready");
        }
        // Later failures usually affect every server, and removing them all would lock responders out.
        true
    }
}

async fn respond(State(check): State<Arc<RolloutCheck>>, request: Request, next: Next) -> Response {
    let uri = request.uri();
    let is_probe = uri.path() == "/health"
        && uri.query().is_some_and(|query| query.split('&').any(|pair| pair == "check=rollout"));
    let mut response = next.run(request).await;
    if is_probe && matches!(response.status(), StatusCode::OK | StatusCode::SERVICE_UNAVAILABLE) {
        *response.status_mut() =
            if check.passes() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    }
    response
}
