//! Adds a header to the response if a request's events went to the outage buffer.
//!
//! Every alert source has its own handler and response format, so the intake reports buffering through a task-local
//! flag.

use std::cell::Cell;

use axum::http::HeaderValue;
use axum::response::Response;
use pd_wire::status::BUFFERED_HEADER;

tokio::task_local! {
    static WAS_BUFFERED: Cell<bool>;
}

/// Runs a handler's future, and adds the header to its response if any events were buffered. This is not
/// implemented as middleware, because the extra allocations would cost about 5% of the throughput.
pub async fn with_buffered_header(respond: impl Future<Output = Response>) -> Response {
    let observed = async { (respond.await, WAS_BUFFERED.with(Cell::get)) };
    let (mut response, was_buffered) = WAS_BUFFERED.scope(Cell::new(false), observed).await;
    if was_buffered {
        response.headers_mut().insert(BUFFERED_HEADER, HeaderValue::from_static("true"));
        // Set the flag in the enclosing scope too, because an outer handler may replace this response with its own.
        note_buffered();
    }
    response
}

/// Records that the current request's events were buffered. Does nothing outside of an HTTP request.
pub(super) fn note_buffered() {
    let _ = WAS_BUFFERED.try_with(|flag| flag.set(true));
}
