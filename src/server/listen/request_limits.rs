//! Limits concurrent REST requests; further ones are refused at once. Events, commands and reads have separate limits,
//! so that reads cannot block an event or an acknowledgement. Under load, reads are refused first.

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

/// Reads of the process's health, which are answered from memory: they are needed most under load, which does not limit
/// them.
const HEALTH_PATHS: &[&str] = &["/health", "/metrics", "/status"];
/// Where users answer messages. To read the page behind a link is part of the acknowledgement.
const REPLY_PATHS: &[&str] = &["/a/", "/answers/"];
/// Anybody can fill the places for signing in, so these are few, and their own.
const SIGN_IN: &str = "/login";
const SIGN_INS_MAX: usize = 256;
/// Live pages that wait for their turn to be refreshed. They must not fill the places of reads.
const REFRESHES_MAX: usize = 1_000;

/// Reads with a body. They may take long, and must not fill the places of acknowledgements.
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

/// Limits `router` to so many concurrent reads, and as many commands; to fewer reads while `load` is high.
pub(crate) fn requests(router: Router, most: u64, load: Load, ids: SharedIds) -> Router {
    let most = usize::try_from(most).unwrap_or(usize::MAX);
    let bounds = Limiter {
        max: most,
        reads: AtomicUsize::new(0),
        commands: AtomicUsize::new(0),
        sign_ins: AtomicUsize::new(0),
        refreshes: AtomicUsize::new(0),
        load,
        ids,
    };
    router.layer(from_fn_with_state(Arc::new(bounds), limit))
}

/// A running request, counted until this is dropped.
struct RequestSlot<'a>(&'a AtomicUsize);

impl<'a> RequestSlot<'a> {
    fn enter(at_work: &'a AtomicUsize, most: usize) -> Option<Self> {
        let entered = Self(at_work);
        (at_work.fetch_add(1, SeqCst) < most).then_some(entered)
    }
}

impl Drop for RequestSlot<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, SeqCst);
    }
}

fn is_read(method: &Method, path: &str) -> bool {
    let only_gets = matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS);
    POSTED_READS.contains(&path) || only_gets && !REPLY_PATHS.iter().any(|start| path.starts_with(start))
}

fn is_refresh(request: &Request) -> bool {
    let path = request.uri().path();
    request.headers().contains_key(pd_app::SHOWN_HEADER)
        && (path.starts_with("/app") || path.starts_with("/board/"))
}

async fn limit(State(bounds): State<Arc<Limiter>>, request: Request, next: Next) -> Response {
    let (at_work, most) = match is_read(request.method(), request.uri().path()) {
        _ if request.uri().path().starts_with(SIGN_IN) => (&bounds.sign_ins, SIGN_INS_MAX),
        true if is_refresh(&request) => (&bounds.refreshes, REFRESHES_MAX),
        true if HEALTH_PATHS.contains(&request.uri().path()) => (&bounds.reads, bounds.max),
        true => (&bounds.reads, reads_allowed(bounds.load.pressure(), bounds.max)),
        false => (&bounds.commands, bounds.max),
    };
    match RequestSlot::enter(at_work, most) {
        Some(_at_work) => next.run(request).await,
        None => {
            let retry_after = bounds.load.admission.retry_after(bounds.ids.random());
            let error = pd_api::Error::too_many(Duration::from_secs(retry_after));
            error.with_line("too many concurrent requests".to_owned()).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_rank_above_reads() {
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
