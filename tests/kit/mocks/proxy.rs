//! A TCP proxy that sits in front of other mock servers at a fixed address. Tests use it to simulate a provider's
//! outage and recovery.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;

use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// A proxy that refuses connections until it is given a server to forward them to.
pub struct Front {
    address: SocketAddr,
    /// The address to forward to. Dropping this sender stops the thread.
    upstream: Option<watch::Sender<Option<SocketAddr>>>,
    thread: Option<JoinHandle<()>>,
    /// Counts the open connections. Each connection holds a clone of this `Arc`.
    open: Arc<()>,
}

impl Front {
    pub fn start() -> Self {
        // Binding reserves the port, so that other tests cannot take it even while the socket is not listening.
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let address = socket.local_addr().unwrap();
        let (upstream, changes) = watch::channel(None);
        let open = Arc::new(());
        let counter = Arc::downgrade(&open);
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(serve(socket, changes, counter));
        });
        Self { address, upstream: Some(upstream), thread: Some(thread), open }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The number of open connections.
    pub fn connections(&self) -> usize {
        Arc::strong_count(&self.open) - 1
    }

    /// Closes the open connections, and closes new ones as soon as they are accepted.
    pub fn cut(&self) {
        self.upstream.as_ref().unwrap().send_replace(None);
    }

    /// Closes the open connections, and forwards new ones to the server at this URL.
    pub fn forward_to(&self, url: &str) {
        let authority = url.split('/').nth(2).unwrap();
        self.upstream.as_ref().unwrap().send_replace(Some(authority.parse().unwrap()));
    }
}

impl Drop for Front {
    fn drop(&mut self) {
        drop(self.upstream.take());
        if let Some(thread) = self.thread.take() {
            assert!(thread.join().is_ok() || std::thread::panicking(), "a mock server panicked");
        }
    }
}

async fn serve(socket: TcpSocket, mut upstream: watch::Receiver<Option<SocketAddr>>, open: Weak<()>) {
    if upstream.changed().await.is_err() {
        return;
    }
    let listener = socket.listen(1024).unwrap();
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            changed = upstream.changed() => match changed {
                Ok(()) => connections.abort_all(),
                Err(_) => return,
            },
            accepted = listener.accept() => if let (Ok((client, _)), Some(to)) = (accepted, *upstream.borrow()) {
                connections.spawn(forward(client, to, open.upgrade()));
            },
        }
    }
}

async fn forward(mut client: TcpStream, to: SocketAddr, _counted: Option<Arc<()>>) -> std::io::Result<()> {
    let mut server = TcpStream::connect(to).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    tokio::io::copy_bidirectional(&mut client, &mut server).await.map(drop)
}
