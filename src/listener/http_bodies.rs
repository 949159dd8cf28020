//! Wrappers for request and response bodies. They enforce a minimum upload speed, and keep each response tracked in
//! the connection table until the client has received it.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::response::Response;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http::header::CONTENT_LENGTH;
use hyper::body::{Body as HttpBody, Frame, Incoming, SizeHint};
use pd_base::clock::SharedClock;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::connections::{ConnectionTable, Id, SharedTable};

/// Minimum upload speed for a request body, enforced after the initial timeout. It is about the speed of a poor
/// mobile connection.
const BYTES_PER_SECOND_MIN: u64 = 8 << 10;

/// The smallest unread remainder of a request body that is drained, in bytes. A client can finish sending a smaller
/// remainder without blocking.
const DRAIN_BYTES_MIN: u64 = 64 << 10;
/// Maximum time to spend draining the body of a rejected request.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(30);

/// A connection's entry in the table.
pub(crate) struct ConnectionHandle {
    pub(crate) table: SharedTable,
    pub(crate) id: Id,
    pub(crate) clock: SharedClock,
    /// How long the client may stall while sending a body.
    pub(crate) read_timeout: Duration,
    /// Whether this is an HTTP/2 connection. Its requests are multiplexed, so incoming data does not necessarily
    /// start a new request.
    pub(crate) is_http2: AtomicBool,
}

impl ConnectionHandle {
    pub(crate) fn with(&self, change: impl FnOnce(&mut ConnectionTable, Id, Duration)) {
        let now = self.clock.monotonic();
        change(&mut lock(&self.table), self.id, now);
    }
}

/// Locks the table, ignoring poisoning. Every change is a single call, so the table is still consistent after a
/// panic.
pub(crate) fn lock(table: &SharedTable) -> MutexGuard<'_, ConnectionTable> {
    table.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A guard that counts a request as running until it is dropped.
pub(crate) struct RunningRequest(Arc<ConnectionHandle>);

impl RunningRequest {
    pub(crate) fn begin(entry: Arc<ConnectionHandle>) -> Self {
        entry.with(ConnectionTable::on_request_start);
        Self(entry)
    }
}

impl Drop for RunningRequest {
    fn drop(&mut self) {
        self.0.with(ConnectionTable::on_request_end);
    }
}

/// Tracks whether sending is blocked until the client reads more data, and reports that to the table.
struct Backpressure {
    entry: Arc<ConnectionHandle>,
    is_blocked: bool,
}

impl Backpressure {
    fn set(&mut self, is_blocked: bool) {
        if self.is_blocked != is_blocked {
            self.is_blocked = is_blocked;
            self.entry.with(|table, id, now| table.set_backpressure(id, is_blocked, now));
        }
    }
}

impl Drop for Backpressure {
    fn drop(&mut self) {
        self.set(false);
    }
}

/// A response body that does not end until the request body has been drained. Some clients do not read the response
/// until they have sent the whole request, even if the server has already rejected the request.
pub(crate) struct ResponseBody {
    body: Body,
    unread_request: Option<Box<Drain>>,
    backpressure: Backpressure,
    _request: RunningRequest,
}

/// The unread remainder of a request body, which is read and discarded until the monotonic `deadline`.
struct Drain {
    body: TimedBody,
    deadline: Duration,
}

impl ResponseBody {
    pub(crate) fn wrap(
        request: RunningRequest,
        response: Response,
        unread: Option<UnreadBody>,
    ) -> http::Response<Self> {
        let (mut head, body) = response.into_parts();
        let rest = unread.and_then(|unread| unread.lock().unwrap_or_else(PoisonError::into_inner).take());
        let unread_request =
            rest.map(|body| Box::new(Drain { body, deadline: request.0.clock.monotonic() + DRAIN_TIME_MAX }));
        if unread_request.is_some() {
            // Remove `Content-Length`. Otherwise, the client would consider the response complete before the
            // request is drained.
            head.headers.remove(CONTENT_LENGTH);
        }
        let backpressure = Backpressure { entry: Arc::clone(&request.0), is_blocked: false };
        http::Response::from_parts(head, Self { body, unread_request, backpressure, _request: request })
    }

    /// Reads and discards the rest of the request body.
    fn poll_drain(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while let Some(drain) = &mut self.unread_request {
            match ready!(drain.body.poll_frame(cx)) {
                Some(Ok(_)) if drain.body.entry.clock.monotonic() < drain.deadline => {}
                Some(_) | None => self.unread_request = None,
            }
        }
        Poll::Ready(())
    }
}

impl HttpBody for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        // Being polled again means that there is room for more data.
        self.backpressure.set(false);
        let frame =
            if self.body.is_end_stream() { None } else { ready!(Pin::new(&mut self.body).poll_frame(cx)) };
        if frame.is_none() {
            ready!(self.poll_drain(cx));
        }
        let is_last = self.is_end_stream();
        self.backpressure.set(frame.is_some() && !is_last);
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.unread_request.is_none() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        if self.unread_request.is_some() { SizeHint::default() } else { self.body.size_hint() }
    }
}

/// Receives the unread remainder of a request body when the handler drops it.
pub(crate) type UnreadBody = Arc<Mutex<Option<TimedBody>>>;

/// Whether a request body may be so long that the client blocks if the handler does not read it.
pub(crate) fn may_need_draining(body: &Incoming) -> bool {
    body.size_hint().upper().is_none_or(|bytes| bytes > DRAIN_BYTES_MIN)
}

/// The request body that a handler reads.
pub(crate) struct RequestBody {
    /// `None` only while this value is being dropped.
    body: Option<TimedBody>,
    /// `None` if the body is never drained.
    unread: Option<UnreadBody>,
}

impl RequestBody {
    pub(crate) fn new(body: Incoming, entry: &Arc<ConnectionHandle>, unread: Option<UnreadBody>) -> Self {
        Self { body: Some(TimedBody::new(body, entry)), unread }
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        let Some(unread) = &self.unread else { return };
        let rest = self.body.take().filter(|body| {
            let more = body.body.size_hint().lower().max(body.received);
            !body.is_done && !body.body.is_end_stream() && more > DRAIN_BYTES_MIN
        });
        *unread.lock().unwrap_or_else(PoisonError::into_inner) = rest;
    }
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = axum::BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::BoxError>>> {
        self.body.as_mut().map_or(Poll::Ready(None), |body| body.poll_frame(cx))
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(|body| body.body.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map(|body| body.body.size_hint()).unwrap_or_default()
    }
}

/// A body that fails with [`io::ErrorKind::TimedOut`] if it arrives too slowly. Only time spent waiting for the
/// client counts.
pub(crate) struct TimedBody {
    body: Incoming,
    entry: Arc<ConnectionHandle>,
    received: u64,
    /// Whether the body has ended or failed.
    is_done: bool,
    waited: Duration,
    /// When the current wait began, and its timeout.
    waiting: Option<(Duration, BoxFuture<'static, ()>)>,
}

impl TimedBody {
    fn new(body: Incoming, entry: &Arc<ConnectionHandle>) -> Self {
        let entry = Arc::clone(entry);
        Self { body, entry, received: 0, is_done: false, waited: Duration::ZERO, waiting: None }
    }

    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::BoxError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) {
            if let Some((since, _)) = self.waiting.take() {
                self.waited += self.entry.clock.monotonic().saturating_sub(since);
            }
            if let Some(data) = frame.as_ref().and_then(|frame| frame.as_ref().ok()?.data_ref()) {
                self.received += data.len() as u64;
            }
            self.is_done |= !matches!(frame, Some(Ok(_)));
            return Poll::Ready(frame.map(|frame| frame.map_err(Into::into)));
        }
        let (_, timeout) = self.waiting.get_or_insert_with(|| {
            let allowed =
                self.entry.read_timeout + Duration::from_millis(self.received * 1000 / BYTES_PER_SECOND_MIN);
            let clock = Arc::clone(&self.entry.clock);
            let left = allowed.saturating_sub(self.waited);
            (clock.monotonic(), async move { clock.sleep(left).await }.boxed())
        });
        if !self.is_done {
            ready!(timeout.as_mut().poll(cx));
            self.is_done = true;
        }
        let error =
            format!("the body arrived too slowly: {} bytes in {:?}", self.received, self.entry.read_timeout);
        Poll::Ready(Some(Err(io::Error::new(io::ErrorKind::TimedOut, error).into())))
    }
}

/// A stream that notifies the connection table when data arrives, and when writes block because the client is not
/// reading.
pub(crate) struct MonitoredStream<I> {
    stream: I,
    entry: Arc<ConnectionHandle>,
    backpressure: Backpressure,
}

impl<I> MonitoredStream<I> {
    pub(crate) fn new(stream: I, entry: Arc<ConnectionHandle>) -> Self {
        Self { stream, backpressure: Backpressure { entry: Arc::clone(&entry), is_blocked: false }, entry }
    }

    fn report_backpressure<T>(&mut self, sent: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        self.backpressure.set(sent.is_pending());
        sent
    }
}

impl<I: AsyncRead + Unpin> AsyncRead for MonitoredStream<I> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(cx, buffer))?;
        if buffer.filled().len() > before && !self.entry.is_http2.load(Relaxed) {
            self.entry.with(ConnectionTable::on_request_data);
        }
        Poll::Ready(Ok(()))
    }
}

impl<I: AsyncWrite + Unpin> AsyncWrite for MonitoredStream<I> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let sent = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.report_backpressure(sent)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let sent = Pin::new(&mut self.stream).poll_write_vectored(cx, pieces);
        self.report_backpressure(sent)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let sent = Pin::new(&mut self.stream).poll_flush(cx);
        self.report_backpressure(sent)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
