//! Dry runs: a request under `/dry_run` goes through the same permission checks, handler and rules as the real
//! request, but its commands are decided on a copy of the state. `?dry_run=true` has the same effect on a write
//! endpoint that does not handle this parameter itself.
//!
//! [`RequestContext::submit`](super::context::RequestContext::submit) takes care of this. A handler that changes
//! anything in another way must check [`RequestContext::is_dry_run`](super::context::RequestContext::is_dry_run).

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use pd_wire::endpoint::Route;
use pd_wire::param::DRY_RUN;

use super::query::Query;

/// The request extension that marks a dry run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DryRun;

/// Middleware that marks a request as a dry run. An error is returned as it is. A success is returned without its
/// body, because the IDs, keys and links in it would refer to nothing.
pub(crate) async fn mark(mut request: Request, next: Next) -> Response {
    request.extensions_mut().insert(DryRun);
    let response = next.run(request).await;
    if response.status().is_success() { StatusCode::NO_CONTENT.into_response() } else { response }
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
