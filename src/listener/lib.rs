//! Accepts connections and serves HTTP on them. At the connection limit, a new connection replaces the oldest idle
//! one, or is rejected if none is idle. Clients that send nothing are disconnected after a timeout.
//!
//! This crate knows nothing about routes or configuration. It is a separate crate because every request passes
//! through it. This allows it to be optimized for speed independently of the rest of the server.

mod client_address;
mod connections;
mod http_bodies;

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::response::{IntoResponse as _, Response};
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use http::{HeaderValue, Method, StatusCode, Version, header};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use pd_base::clock::{SharedClock, within};
use pd_base::config::Cidr;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::ServiceExt as _;

use crate::connections::{AdmissionResult, CloseSignal, ConnectionTable, SharedTable};
use crate::http_bodies::{
    ConnectionHandle, MonitoredStream, RequestBody, ResponseBody, RunningRequest, UnreadBody, lock,
    may_need_draining,
};

/// Maximum size of a request's headers. It is generous because browsers also send the cookies of other sites on the
/// same domain.
const HEADER_BYTES_MAX: usize = 64 << 10;
/// Maximum number of concurrent streams per HTTP/2 connection.
const STREAMS_MAX: u32 = 256;
/// Interval between HTTP/2 keep-alive pings.
const PING_EVERY: Duration = Duration::from_secs(75);
/// How long in-flight responses have to finish after shutdown begins.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(20);
/// How long existing connections stay open after shutdown begins, if another process takes over the sockets.
/// Closing them immediately would lose requests that are already in transit.
const HANDOVER_DELAY: Duration = Duration::from_millis(500);
/// Pause after `accept` fails, for example because file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// How long to pause accepting when too many evicted connections are still closing.
const CROWDED_PAUSE: Duration = Duration::from_millis(2);
/// Interval between checks for connections that have timed out.
const SWEEP_EVERY: Duration = Duration::from_millis(500);
/// How long the server status keeps reporting a rejected connection, in seconds.
const HINT_SECONDS: u64 = 300;
/// Maximum number of concurrent 503 responses at the connection limit. Further connections are closed without a response.
const REJECTIONS_MAX: usize = 32;
/// Timeout for reading the request and sending the 503 response.
const REJECTION_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of bytes to read from a rejected request. Some clients read the response only after they have
/// sent the whole request.
const REJECTED_BYTES_MAX: usize = 1 << 20;
/// The body of the 503 response. It matches the error formats of both the Events API and the REST API.
const REJECTION_BODY: &str = r#"{"status":"retry later","message":"too many connections are busy; please retry later","errors":["the server has reached its connection limit"],"error":{"message":"Service Unavailable","code":2000,"errors":["the server has reached its connection limit; please retry later"]}}"#;

pub struct Socket {
    pub listener: TcpListener,
    /// The TLS configuration with the latest certificate, or `None` for plain HTTP.
    pub tls: Option<watch::Receiver<Arc<rustls::ServerConfig>>>,
}

/// A `POST` endpoint that is served without the router, because routing would cost about as much as the handler.
/// The router must have the same endpoint, for the other methods and for other spellings of the path.
#[derive(Clone)]
pub struct FastPath {
    pub path: &'static str,
    /// Its requests do not have the client's address.
    pub handler: Arc<dyn Fn(Request) -> BoxFuture<'static, Response> + Send + Sync>,
}

impl FastPath {
    fn matches(&self, request: &Request) -> bool {
        request.method() == Method::POST && request.uri().path() == self.path
    }
}

pub struct Listener {
    pub sockets: Vec<Socket>,
    /// Whether the sockets outlive this process. If they do, connections that arrive after shutdown begins are
    /// queued for the next process.
    pub has_successor: bool,
    /// Reverse proxies whose `X-Forwarded-For` header is trusted.
    pub trusted_proxies: Vec<Cidr>,
    pub router: Router,
    pub fast_path: Option<FastPath>,
    /// Maximum number of open connections.
    pub connections: usize,
    /// How long a client may take to send a request, and how long it may stall while sending a body.
    pub client_timeout: Duration,
    pub counts: Arc<ConnectionCounts>,
    pub clock: SharedClock,
    pub shutdown: CancellationToken,
}

/// Connection counters, for the status and metrics.
#[derive(Debug, Default)]
pub struct ConnectionCounts {
    open: AtomicU64,
    max: AtomicU64,
    rejected: AtomicU64,
    /// The time of the last rejection, in monotonic seconds.
    rejected_at: AtomicU64,
}

impl ConnectionCounts {
    /// Returns the number of open connections, the limit, and the number of rejected connections.
    pub fn counts(&self) -> [u64; 3] {
        [&self.open, &self.max, &self.rejected].map(|count| count.load(Relaxed))
    }

    /// Returns a troubleshooting hint if clients were rejected recently.
    pub fn hint(&self, now: Duration) -> Option<String> {
        let [_, max, rejected] = self.counts();
        let is_recent =
            rejected > 0 && now.as_secs().saturating_sub(self.rejected_at.load(Relaxed)) < HINT_SECONDS;
        is_recent.then(|| {
            format!(
                "all {max} connections were in use and clients were rejected ({rejected} so far): check \
                 which clients are connecting, or raise [limits] connections"
            )
        })
    }

    fn count_rejected(&self, now: Duration) {
        self.rejected_at.store(now.as_secs(), Relaxed);
        self.rejected.fetch_add(1, Relaxed);
    }
}

/// State shared by all connections.
struct Shared {
    trusted_proxies: Vec<Cidr>,
    router: Router,
    fast_path: Option<FastPath>,
    shutdown: CancellationToken,
}

impl Shared {
    fn respond(&self, mut request: Request, peer: Option<SocketAddr>) -> BoxFuture<'static, Response> {
        if let Some(fast_path) = self.fast_path.as_ref().filter(|fast_path| fast_path.matches(&request)) {
            return (fast_path.handler)(request);
        }
        if let Some(peer) = peer {
            let client = client_address::client_address(peer, request.headers(), &self.trusted_proxies);
            request.extensions_mut().insert(ConnectInfo(client));
        }
        Box::pin(self.router.clone().oneshot(request).map(|Ok(response)| response))
    }
}

type BoxError = Box<dyn std::error::Error + Send + Sync>;
type Http = auto::Builder<TokioExecutor>;

impl Listener {
    /// Serves until shutdown, then gives in-flight requests some time to finish.
    ///
    /// The future is boxed so that it is compiled in this crate. An `async fn` would be compiled in the caller's
    /// crate.
    #[inline(never)]
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(self.run_until_shutdown())
    }

    async fn run_until_shutdown(self) {
        let table: SharedTable =
            Arc::new(Mutex::new(ConnectionTable::new(self.connections, self.client_timeout)));
        let http = Arc::new(http());
        let tasks = TaskTracker::new();
        self.counts.max.store(self.connections as u64, Relaxed);
        let rejections = Arc::new(Semaphore::new(REJECTIONS_MAX));
        let sweep = async {
            loop {
                self.clock.sleep(SWEEP_EVERY).await;
                let open = {
                    let mut table = lock(&table);
                    table.close_expired(self.clock.monotonic());
                    table.len()
                };
                self.counts.open.store(open as u64, Relaxed);
            }
        };
        let shared_state = Arc::new(Shared {
            trusted_proxies: self.trusted_proxies.clone(),
            router: self.router.clone(),
            fast_path: self.fast_path.clone(),
            shutdown: self.shutdown.clone(),
        });
        let accepting = async |socket: &Socket| {
            loop {
                let Some((stream, local)) = self.accept(&socket.listener, &table).await else { continue };
                let tls = socket.tls.as_ref().map(|config| TlsAcceptor::from(Arc::clone(&config.borrow())));
                let admission = loop {
                    let admission = lock(&table).admit(local, self.clock.monotonic());
                    let AdmissionResult::RetryAfter(delay) = admission else { break admission };
                    self.clock.sleep(delay).await;
                };
                if let AdmissionResult::Admitted(id, close) = admission {
                    let entry = Arc::new(ConnectionHandle {
                        table: Arc::clone(&table),
                        id,
                        clock: Arc::clone(&self.clock),
                        read_timeout: self.client_timeout,
                        is_http2: AtomicBool::new(false),
                    });
                    let serving =
                        serve(Arc::clone(&http), stream, tls, Arc::clone(&shared_state), entry, close);
                    tasks.spawn(serving);
                    continue;
                }
                self.counts.count_rejected(self.clock.monotonic());
                if let Ok(permit) = Arc::clone(&rejections).try_acquire_owned() {
                    let http = Arc::clone(&http);
                    let clock = Arc::clone(&self.clock);
                    tasks.spawn(async move {
                        within(&*clock, REJECTION_TIMEOUT, reject(&http, stream, tls)).await;
                        drop(permit);
                    });
                }
            }
        };
        tokio::select! {
            biased;
            () = self.shutdown.cancelled() => {}
            () = sweep => {}
            _ = join_all(self.sockets.iter().map(accepting)) => {}
        }
        drop(self.sockets);
        if self.has_successor {
            self.clock.sleep(HANDOVER_DELAY).await;
        }
        lock(&table).close_all(self.clock.monotonic());
        tasks.close();
        if within(&*self.clock, DRAIN_TIMEOUT, tasks.wait()).await.is_none() {
            tracing::warn!("closing connections that did not drain in time");
            lock(&table).abort_all();
        }
    }

    /// Accepts the next connection, and returns it along with whether it is from localhost.
    async fn accept(&self, listener: &TcpListener, table: &SharedTable) -> Option<(TcpStream, bool)> {
        while lock(table).is_crowded() {
            self.clock.sleep(CROWDED_PAUSE).await;
        }
        match listener.accept().await {
            Ok((stream, peer)) => {
                // Responses are small and written in one piece, so Nagle's algorithm would only delay them.
                let _ = stream.set_nodelay(true);
                Some((stream, peer.ip().to_canonical().is_loopback()))
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                lock(table).evict_idle(self.clock.monotonic());
                self.clock.sleep(ACCEPT_PAUSE).await;
                None
            }
        }
    }
}

fn http() -> Http {
    let mut http = auto::Builder::new(TokioExecutor::new());
    http.http1()
        // A client may shut down its write side after a request and still expect the response.
        .half_close(true)
        .max_buf_size(HEADER_BYTES_MAX)
        .header_read_timeout(None)
        .keep_alive(true);
    http.http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_EVERY)
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(HEADER_BYTES_MAX as u32);
    http
}

/// Serves a connection until it ends or is closed.
async fn serve(
    http: Arc<Http>,
    stream: TcpStream,
    tls: Option<TlsAcceptor>,
    shared_state: Arc<Shared>,
    entry: Arc<ConnectionHandle>,
    close: CloseSignal,
) {
    let _guard = TableEntry(Arc::clone(&entry));
    let peer = stream.peer_addr().ok();
    let serving = async {
        let Some(tls) = tls else {
            return serve_http(&http, stream, peer, &shared_state, &entry, &close).await;
        };
        let stream = tokio::select! {
            biased;
            stream = tls.accept(stream) => stream?,
            () = close.graceful.cancelled() => return Err("the TLS handshake timed out".into()),
        };
        serve_http(&http, stream, peer, &shared_state, &entry, &close).await
    };
    let served = tokio::select! {
        biased;
        served = serving => served,
        () = close.immediate.cancelled() => Err("the connection did not drain in time".into()),
    };
    if let Err(error) = served {
        tracing::debug!(%error, "connection closed");
    }
}

/// A guard that removes a connection from the table when dropped.
struct TableEntry(Arc<ConnectionHandle>);

impl Drop for TableEntry {
    fn drop(&mut self) {
        self.0.with(|table, id, _| table.remove(id));
    }
}

async fn serve_http<I>(
    http: &Http,
    stream: I,
    peer: Option<SocketAddr>,
    shared_state: &Arc<Shared>,
    entry: &Arc<ConnectionHandle>,
    close: &CloseSignal,
) -> Result<(), BoxError>
where
    I: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let service = service_fn(|request: Request<Incoming>| {
        entry.is_http2.store(request.version() == Version::HTTP_2, Relaxed);
        let running = RunningRequest::begin(Arc::clone(entry));
        // Only plain HTTP/1.1 requests need to have their unread body drained. A client that is waiting for
        // `100 Continue` does not send the body after a rejection, and HTTP/2 can reset the stream without closing
        // the connection.
        let sends_full_body =
            request.version() == Version::HTTP_11 && !request.headers().contains_key(header::EXPECT);
        let unread = (sends_full_body && may_need_draining(request.body())).then(UnreadBody::default);
        let is_http1 = request.version() != Version::HTTP_2;
        let request = request.map(|body| Body::new(RequestBody::new(body, entry, unread.clone())));
        let handler = shared_state.respond(request, peer);
        let shared_state = Arc::clone(shared_state);
        async move {
            let mut response = handler.await;
            if is_http1 && shared_state.shutdown.is_cancelled() {
                response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
            }
            Ok::<_, Infallible>(ResponseBody::wrap(running, response, unread))
        }
    });
    let stream = TokioIo::new(MonitoredStream::new(stream, Arc::clone(entry)));
    let mut connection = pin!(http.serve_connection(stream, service));
    tokio::select! {
        biased;
        () = close.graceful.cancelled() => connection.as_mut().graceful_shutdown(),
        served = connection.as_mut() => return served,
    }
    connection.await
}

/// Responds with a 503 because all connections are busy.
async fn reject(http: &Http, stream: TcpStream, tls: Option<TlsAcceptor>) -> Result<(), BoxError> {
    match tls {
        Some(tls) => reject_on(http, tls.accept(stream).await?).await,
        None => reject_on(http, stream).await,
    }
}

async fn reject_on<I: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
    http: &Http,
    stream: I,
) -> Result<(), BoxError> {
    let service = service_fn(|request: Request<Incoming>| async move {
        let _ = Limited::new(request.into_body(), REJECTED_BYTES_MAX).collect().await;
        Ok::<_, Infallible>(rejection())
    });
    http.serve_connection(TokioIo::new(stream), service).await
}

fn rejection() -> Response {
    let headers = [
        (header::CONTENT_TYPE, "application/json; charset=utf-8"),
        (header::RETRY_AFTER, "1"),
        (header::CONNECTION, "close"),
    ];
    (StatusCode::SERVICE_UNAVAILABLE, headers, REJECTION_BODY).into_response()
}

/// Binds a listener to the address. `[::]` means all interfaces, even on a machine without IPv6.
///
/// # Errors
/// Returns an error if the address is in use or does not belong to this machine.
pub async fn bind(mut address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => tokio::net::TcpSocket::new_v4()?,
        SocketAddr::V6(v6) => match tokio::net::TcpSocket::new_v6() {
            Err(_) if v6.ip().is_unspecified() => {
                address.set_ip(std::net::Ipv4Addr::UNSPECIFIED.into());
                tokio::net::TcpSocket::new_v4()?
            }
            socket => socket?,
        },
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(4096)
}
