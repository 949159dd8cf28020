//! Building blocks for the mock servers: a listener that runs on its own thread, and shared state that tests can
//! wait on.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr};
use std::os::fd::OwnedFd;
use std::sync::{Arc, Condvar, Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::oneshot;

const RECEIVE_BUFFER_BYTES: u32 = 32 * 1024;

/// A mock provider: a server, and a record of type `R` that the server shares with the test. Each provider's module
/// adds the methods that read its record.
pub struct MockProvider<R> {
    thread: ServerThread,
    pub(super) record: Shared<R>,
}

impl<R: Default + Send + 'static> MockProvider<R> {
    /// Serves each connection with `serve`.
    pub(super) fn serve<F>(serve: impl Fn(TcpStream, Shared<R>) -> F + Send + 'static) -> Self
    where
        F: Future<Output = std::io::Result<()>> + Send + 'static,
    {
        Self::serve_at(IpAddr::V4(Ipv4Addr::LOCALHOST), serve)
    }

    /// Like [`serve`](Self::serve), but listens on the given local address.
    pub(super) fn serve_at<F>(ip: IpAddr, serve: impl Fn(TcpStream, Shared<R>) -> F + Send + 'static) -> Self
    where
        F: Future<Output = std::io::Result<()>> + Send + 'static,
    {
        let record = Shared::new(R::default());
        let shared = record.clone();
        let thread = ServerThread::start_at(ip, move |stream| {
            let serving = serve(stream, shared.clone());
            async move {
                // An I/O error means that the client disconnected, which affects only this connection.
                let _disconnected = serving.await;
            }
        });
        Self { thread, record }
    }

    /// Returns the server's URL, without a path.
    pub(super) fn origin(&self) -> String {
        format!("http://{}", self.thread.address)
    }
}

/// A server that stops when it is dropped.
pub(super) struct ServerThread {
    pub(super) address: SocketAddr,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl ServerThread {
    /// Serves each connection with `serve`.
    pub(super) fn start<F>(serve: impl Fn(TcpStream) -> F + Send + 'static) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        Self::start_at(IpAddr::V4(Ipv4Addr::LOCALHOST), serve)
    }

    /// Like [`start`](Self::start), but listens on the given local address.
    pub(super) fn start_at<F>(ip: IpAddr, serve: impl Fn(TcpStream) -> F + Send + 'static) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (stop, mut stopped) = oneshot::channel();
        let (bound, address) = mpsc::channel();
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(async {
                let listener = listen(ip);
                bound.send(listener.local_addr().unwrap()).unwrap();
                loop {
                    tokio::select! {
                        biased;
                        _ = &mut stopped => return stop_listening(listener),
                        accepted = listener.accept() => if let Ok((stream, _)) = accepted {
                            stream.set_nodelay(true).unwrap();
                            tokio::spawn(serve(stream));
                        },
                    }
                }
            });
        });
        let address = address.recv().unwrap();
        Self { address, stop: Some(stop), thread: Some(thread) }
    }
}

/// Returns a listener with small receive buffers, so that clients notice when the server stops reading.
fn listen(ip: IpAddr) -> TcpListener {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(RECEIVE_BUFFER_BYTES).unwrap();
    socket.bind(SocketAddr::new(ip, 0)).unwrap();
    socket.listen(1024).unwrap()
}

/// Shuts down the listener. Closing it is not enough: if another test is spawning a child process, the child shares
/// the socket until it calls `exec`.
fn stop_listening(listener: TcpListener) {
    let socket = std::net::TcpStream::from(OwnedFd::from(listener.into_std().unwrap()));
    // Ignore errors, because some operating systems cannot shut down a listening socket.
    let _ = socket.shutdown(Shutdown::Both);
}

impl Drop for ServerThread {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            let result = thread.join();
            assert!(result.is_ok() || std::thread::panicking(), "a mock server panicked");
        }
    }
}

/// A value that threads share and can wait on.
pub(super) struct Shared<T>(Arc<(Mutex<T>, Condvar)>);

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> Shared<T> {
    pub(super) fn new(value: T) -> Self {
        Self(Arc::new((Mutex::new(value), Condvar::new())))
    }

    pub(super) fn with<R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        let mut value = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        let result = work(&mut value);
        self.0.1.notify_all();
        result
    }

    /// Blocks until `done` returns a value. Returns `None` if that does not happen within `limit`.
    pub(super) fn wait<R>(&self, limit: Duration, mut done: impl FnMut(&mut T) -> Option<R>) -> Option<R> {
        let value = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut result = None;
        let waited = self.0.1.wait_timeout_while(value, limit, |value| {
            result = done(value);
            result.is_none()
        });
        drop(waited);
        result
    }
}
