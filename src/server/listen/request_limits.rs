//! Limits concurrent REST requests, and throttles any excess immediately. Events, commands and reads have separate
//! limits, so that reads cannot block an event or an acknowledgment. Under load, reads are shed first.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use http::Method;
use pd_base::ids::SharedIds;
use pd_pipeline::overload::reads_allowed;

use crate::status::load::Load;

/// Paths of the health endpoints, which are served from memory. Their concurrency limit is not reduced under load,
/// because health checks matter most then.
const HEALTH_PATHS: &[&str] = &["/health", "/metrics", "/status"];
/// Path prefixes of the endpoints that handle replies to notifications. Opening a notification's link is part of
/// acknowledging, so that request does not count as a read.
const REPLY_PATHS: &[&str] = &["/a/", "/answers/"];
/// The sign-in path. It has a small, separate limit, because anyone can send sign-in requests.
const SIGN_IN: &str = "/login";
const SIGN_INS_MAX: usize = 256;
/// Maximum number of live page refreshes in progress or queued. They are counted separately, so that they cannot
/// crowd out reads.
const REFRESHES_MAX: usize = 1_000;

/// Reads that use POST because they have a body. They can be slow, so they must not crowd out acknowledgments.
const POSTED_READS: &[&str] = &[
    "/analytics/metrics/incidents/all",
    "/analytics/metrics/incidents/services",
    "/analytics/metrics/incidents/teams",
    "/analytics/metrics/responders/all",
    "/analytics/metrics/responders/teams",
    "/event_rules/test",
    "/event_rules/trial",
    "/reports/people",
    "/schedules/preview",
    "/simulate",
];

struct Limiter {
    max: usize,
    reads: AtomicUsize,
    commands: AtomicUsize,
    sign_ins: AtomicUsize,
    refreshes: AtomicUsize,
    load: Load,
    ids: SharedIds,
}

/// Limits `router` to `max` concurrent reads and `max` concurrent commands. Fewer reads are allowed while `load` is
/// high.
pub(crate) fn requests(router: Router, max: u64, load: Load, ids: SharedIds) -> Router {
    let max = usize::try_from(max).unwrap_or(usize::MAX);
    let limiter = Limiter {
        max,
        reads: AtomicUsize::new(0),
        commands: AtomicUsize::new(0),
        sign_ins: AtomicUsize::new(0),
        refreshes: AtomicUsize::new(0),
        load,
        ids,
    };
    router.layer(from_fn_with_state(Arc::new(limiter), limit))
}

/// A guard that counts a request as in flight until the guard is dropped.
struct RequestSlot<'a>(&'a AtomicUsize);

impl<'a> RequestSlot<'a> {
    fn enter(in_flight: &'a AtomicUsize, max: usize) -> Option<Self> {
        let slot = Self(in_flight);
        (in_flight.fetch_add(1, SeqCst) < max).then_some(slot)
    }
}

impl Drop for RequestSlot<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, SeqCst);
    }
}

fn is_read(method: &Method, path: &str) -> bool {
    let is_safe_method = matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS);
    POSTED_READS.contains(&path)
        || is_safe_method && !REPLY_PATHS.iter().any(|prefix| path.starts_with(prefix))
}

fn is_refresh(request: &Request) -> bool {
    let path = request.uri().path();
    request.headers().contains_key(pd_app::SHOWN_HEADER)
        && (path.starts_with("/app") || path.starts_with("/board/"))
}

async fn limit(State(limiter): State<Arc<Limiter>>, request: Request, next: Next) -> Response {
    let (in_flight, max) = match is_read(request.method(), request.uri().path()) {
        _ if request.uri().path().starts_with(SIGN_IN) => (&limiter.sign_ins, SIGN_INS_MAX),
        true if is_refresh(&request) => (&limiter.refreshes, REFRESHES_MAX),
        true if HEALTH_PATHS.contains(&request.uri().path()) => (&limiter.reads, limiter.max),
        true => (&limiter.reads, reads_allowed(limiter.load.pressure(), limiter.max)),
        false => (&limiter.commands, limiter.max),
    };
    match RequestSlot::enter(in_flight, max) {
        Some(_slot) => next.run(request).await,
        None => {
            let retry_after = limiter.load.admission.retry_after(limiter.ids.random());
            let error = pd_api::Error::too_many(Duration::from_secs(retry_after));
            error.with_line("too many concurrent requests".to_owned()).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn method_and_path_determine_whether_request_is_read_only() {
        for (method, path, expected) in [
            (Method::GET, "/incidents", true),
            (Method::HEAD, "/i/4", true),
            (Method::PUT, "/incidents", false),
            (Method::GET, "/a/token", false),
            (Method::POST, "/a/token", false),
            (Method::GET, "/answers/gateway", false),
            (Method::GET, "/addons", true),
            (Method::POST, "/reports/people", true),
            (Method::POST, "/schedules", false),
        ] {
            assert_eq!(is_read(&method, path), expected, "{method} {path}");
        }
    }
}
