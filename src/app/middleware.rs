//! Middleware that renders a page off the intake threads, redacts keys that the user may not see, and compresses
//! the result.
//!
//! A live page refreshes itself every two seconds by sending the version that it currently shows. Refreshes run one
//! at a time, with a pause after each. This leaves enough CPU for paging and acknowledgments, however many tabs are
//! open.

use std::io::Write as _;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use flate2::Compression;
use flate2::write::GzEncoder;
use http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use http_body_util::BodyExt as _;
use pd_api::html::Notice;
use pd_api::rest::error::Error;
use pd_api::rest::redaction;
use pd_base::clock::within;
use pd_domain::access::token::Token;
use pd_wire::endpoint::{COMPUTE_BUDGET, Route};
use tokio::sync::Semaphore;

use crate::outcome;
use crate::prose::Prose;
use crate::sign_in::browser::{Browser, render};

/// The request and response header that says which version of the state a page shows. A request with this header is
/// a refresh.
pub const SHOWN_HEADER: &str = "pd-shown";

/// The pause after a refresh, as a multiple of the time that the refresh took.
const PAUSE_FACTOR: u32 = 19;
/// Maximum pause after a refresh. The pause is capped because a slow refresh may have spent most of its time
/// waiting for the store.
const PAUSE_MAX: Duration = Duration::from_millis(500);
const PERMIT_TIMEOUT: Duration = Duration::from_secs(12);

/// A semaphore that allows one refresh at a time.
#[derive(Debug)]
pub(crate) struct RefreshLimiter(Arc<Semaphore>);

impl Default for RefreshLimiter {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(1)))
    }
}

/// Middleware that throttles refreshes, and renders and compresses pages.
pub(crate) async fn deliver(browser: Browser, request: Request, next: Next) -> Response {
    let api = Arc::clone(&browser.api);
    if request.method() == Method::POST {
        // Form posts run inline unless they are slow, so that an acknowledgment never queues behind a report. Their
        // responses are not compressed, because the compressed size could leak a newly created token.
        let budget = request.extensions().get::<Route>().and_then(|route| route.budget);
        let work = async move { finish(&browser, request, next).await };
        return match budget {
            Some(budget) => api.computing.run(budget, Box::pin(work)).await,
            None => work.await,
        };
    }
    let version = || HeaderValue::from(api.deps.state_reader.current().next_slot);
    let permit = match request.headers().get(SHOWN_HEADER) {
        None => None,
        Some(shown) if *shown == version() => return StatusCode::NO_CONTENT.into_response(),
        Some(_) => {
            match within(&*api.deps.clock, PERMIT_TIMEOUT, Arc::clone(&browser.app.live.0).acquire_owned())
                .await
            {
                Some(permit) => permit.ok(),
                None => return Error::too_many(PERMIT_TIMEOUT).into_response(),
            }
        }
    };
    let shown = version();
    let clock = Arc::clone(&api.deps.clock);
    let started_at = clock.monotonic();
    let request_headers = request.headers().clone();
    let work = async move { compress(&request_headers, finish(&browser, request, next).await).await };
    let mut page = api.computing.run(COMPUTE_BUDGET, Box::pin(work)).await;
    if let Some(permit) = permit {
        let pause = PAUSE_MAX.min(PAUSE_FACTOR * clock.monotonic().saturating_sub(started_at));
        tokio::spawn(async move {
            clock.sleep(pause).await;
            drop(permit);
        });
    }
    page.headers_mut().insert(SHOWN_HEADER, shown);
    page
}

async fn finish(browser: &Browser, request: Request, next: Next) -> Response {
    let token = request.extensions().get::<Arc<Token>>().cloned();
    let shows_outcome = outcome::is_requested(request.uri());
    let mut response = next.run(request).await;
    if shows_outcome && response.status() == StatusCode::OK {
        response = outcome::forget(browser, response);
    }
    let page =
        response.extensions().get::<Error>().map(|error| error_page(browser, error)).unwrap_or(response);
    match token {
        Some(token) => redaction::redact_response(&browser.api, &token, page).await,
        None => page,
    }
}

pub(crate) fn error_page(browser: &Browser, error: &Error) -> Response {
    let notice = Notice::new("Something went wrong", Prose::of_error(&error.text()).0);
    render(error.status(), &notice.with_link("Back to the app", browser.root() + super::HOME))
}

pub(crate) async fn compress(request_headers: &HeaderMap, response: Response) -> Response {
    let codings = request_headers
        .get(header::ACCEPT_ENCODING)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    if response.status() != StatusCode::OK || !codings.split(',').any(|coding| coding.trim() == "gzip") {
        return response;
    }
    let (mut head, body) = response.into_parts();
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    let plain = body.collect().await.map_err(std::io::Error::other);
    match plain.and_then(|plain| encoder.write_all(&plain.to_bytes())).and_then(|()| encoder.finish()) {
        Ok(compressed) => {
            head.headers.remove(header::CONTENT_LENGTH);
            head.headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
            head.headers.insert(header::VARY, HeaderValue::from_static("accept-encoding"));
            Response::from_parts(head, compressed.into())
        }
        Err(error) => Error::internal(error.to_string()).into_response(),
    }
}
