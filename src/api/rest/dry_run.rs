//! Dry runs: a request under `/dry_run` goes through the same permission checks, handler and rules as the real
//! request, but its commands are decided on a copy of the state. `?dry_run=true` has the same effect on a write
//! endpoint that does not handle this parameter itself.
//!
//! [`RequestContext::submit`](super::context::RequestContext::submit) takes care of this. A handler that changes
//! anything in another way must check [`RequestContext::is_dry_run`](super::context::RequestContext::is_dry_run).

use std::sync::{Arc, Mutex, PoisonError};

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use pd_wire::endpoint::Route;
use pd_wire::param::DRY_RUN;
use pd_wire::rest::dry_run::DryRunOutcome;
use pd_wire::rest::envelope::One;

use super::query::Query;
use crate::protocol::response::json;

/// The request extension that marks a dry run, and collects the outcome of each of its commands.
#[derive(Clone, Debug, Default)]
pub(crate) struct DryRun(Arc<Mutex<Vec<DryRunOutcome>>>);

impl DryRun {
    pub(super) fn record(&self, outcome: DryRunOutcome) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(outcome);
    }

    fn finish(self) -> DryRunOutcome {
        DryRunOutcome::combine(self.0.lock().unwrap_or_else(PoisonError::into_inner).drain(..))
    }
}

/// Middleware that marks a request as a dry run. An error is returned as it is. On success, the outcome replaces the
/// handler's response, because the IDs, keys and links in that response would refer to nothing.
pub(crate) async fn mark(mut request: Request, next: Next) -> Response {
    // A request can ask for a dry run twice, with both the prefix and the parameter.
    if request.extensions().get::<DryRun>().is_some() {
        return next.run(request).await;
    }
    let dry_run = DryRun::default();
    request.extensions_mut().insert(dry_run.clone());
    let response = next.run(request).await;
    if response.status().is_success() { json(StatusCode::OK, &One(dry_run.finish())) } else { response }
}

/// Middleware that honors `?dry_run=true` on write endpoints that do not declare the parameter. Ignoring it, like
/// other unknown parameters, would make the change that the caller only wanted to preview.
pub(crate) async fn mark_if_requested(request: Request, next: Next) -> Response {
    let is_declared = request.extensions().get::<Route>().is_some_and(|route| route.accepts(DRY_RUN.name));
    if is_declared || request.method().is_safe() {
        return next.run(request).await;
    }
    match Query::parse(request.uri().query().unwrap_or("")).flag(DRY_RUN.name) {
        Ok(true) => mark(request, next).await,
        Ok(false) => next.run(request).await,
        Err(error) => error.into_response(),
    }
}
