//! Dry runs: a request under `/dry_run` goes through the same permission checks, handler and rules as the real
//! request, but its commands are decided on a copy of the state. `?dry_run=true` has the same effect on a write
//! endpoint that does not handle this parameter itself.
//!
//! [`RequestContext::submit`](super::context::RequestContext::submit) takes care of this. A handler that changes
//! anything in another way must check [`RequestContext::is_dry_run`](super::context::RequestContext::is_dry_run).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use http::StatusCode;
use pd_wire::endpoint::Route;
use pd_wire::endpoints::{APPLY, APPLY_ON_CALL, APPLY_TEAM, APPLY_WITHOUT_USERS, SEND_SERVICE_EVENT};
use pd_wire::param::DRY_RUN;
use pd_wire::rest::dry_run::DryRunOutcome;
use pd_wire::rest::envelope::One;
use serde_json::value::RawValue;

use super::body;
use super::error::ApiResult;
use super::query::{Query, means_dry_run};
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

/// Middleware that honors `dry_run` in the query or the body of a write request, unless the endpoint does so itself.
/// Ignoring it, like other unknown input, would make the change that the caller only wanted to preview.
pub(crate) async fn mark_if_requested(request: Request, next: Next) -> ApiResult {
    let route = request.extensions().get::<Route>().copied();
    let Some(route) = route.filter(|_| !request.method().is_safe()) else {
        return Ok(next.run(request).await);
    };
    if Query::parse(request.uri().query().unwrap_or("")).flag(DRY_RUN.name)? {
        return Ok(if route.accepts(DRY_RUN.name) {
            next.run(request).await
        } else {
            mark(request, next).await
        });
    }
    // A configuration has its own `dry_run` field. The fields of an event come from monitoring, and must not stop a page.
    let exempt = [
        APPLY.route,
        APPLY_ON_CALL.route,
        APPLY_TEAM.route,
        APPLY_WITHOUT_USERS.route,
        SEND_SERVICE_EVENT.route,
    ];
    if exempt.iter().any(|exempt| exempt.path == route.path) {
        return Ok(next.run(request).await);
    }
    let (head, body) = request.into_parts();
    let bytes = body::buffered(body).await?;
    let is_requested = has_dry_run_field(&bytes);
    let request = Request::from_parts(head, bytes.into());
    Ok(if is_requested { mark(request, next).await } else { next.run(request).await })
}

type Fields<'a> = BTreeMap<String, &'a RawValue>;

/// Whether a JSON body sets `dry_run` at the top level, in its envelope's object, or in any item of a batch.
fn has_dry_run_field(body: &[u8]) -> bool {
    let top: Fields<'_> = serde_json::from_slice(body).unwrap_or_default();
    let is_set_in =
        |object: &RawValue| serde_json::from_str(object.get()).is_ok_and(|fields| sets_dry_run(&fields));
    let is_set_inside = |content: &&RawValue| match serde_json::from_str::<Vec<&RawValue>>(content.get()) {
        Ok(items) => items.into_iter().any(is_set_in),
        Err(_) => is_set_in(content),
    };
    sets_dry_run(&top) || top.values().any(is_set_inside)
}

fn sets_dry_run(fields: &Fields<'_>) -> bool {
    fields.iter().any(|(name, value)| {
        let value = value.get().trim_matches('"');
        means_dry_run(name) && !["false", "0", "null"].iter().any(|unset| value.eq_ignore_ascii_case(unset))
    })
}
