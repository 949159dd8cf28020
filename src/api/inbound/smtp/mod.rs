//! The SMTP server. It takes mail for integrations and replies to pages, relays nothing, and sends nothing.

mod data;
mod progress;
mod session;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutex::Mutex;
use pd_pipeline::ingest::RejectReason;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::Inbound;
use super::email::{ORIGIN, Replies};

/// After the system has refused a connection, such as for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub struct Server {
    pub inbound: Arc<Inbound>,
    pub replies: Arc<dyn Replies>,
    /// The newest certificate; `None`: STARTTLS is not offered.
    pub tls: Option<watch::Receiver<Arc<rustls::ServerConfig>>>,
    /// In the greeting.
    pub name: String,
    pub email_bytes_max: u64,
    /// One client address may have half of them.
    pub connections_max: u64,
    pub shutdown: CancellationToken,
}

type Clients = Arc<Mutex<BTreeMap<IpAddr, u64>>>;

/// Counts a connection until it is dropped.
struct Connection(Clients, IpAddr);

impl Connection {
    fn admit(clients: &Clients, client: IpAddr, max: u64) -> Option<Self> {
        let mut counts = clients.lock();
        if counts.values().sum::<u64>() >= max || counts.get(&client).is_some_and(|own| 2 * own >= max) {
            return None;
        }
        *counts.entry(client).or_default() += 1;
        Some(Self(Arc::clone(clients), client))
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let mut counts = self.0.lock();
        if let Some(count) = counts.remove(&self.1).filter(|count| *count > 1) {
            counts.insert(self.1, count - 1);
        }
    }
}

impl Server {
    /// Serves until the shutdown. A session that is storing a mail then still answers it.
    pub async fn run(self, listener: TcpListener) {
        let (server, clients) = (Arc::new(self), Clients::default());
        while let Some(accepted) = server.shutdown.run_until_cancelled(listener.accept()).await {
            let Ok((stream, peer)) =
                accepted.inspect_err(|error| tracing::warn!(%error, "cannot accept an SMTP connection"))
            else {
                server.inbound.deps.clock.sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let Some(connection) = Connection::admit(&clients, peer.ip(), server.connections_max) else {
                let reason = RejectReason::unavailable(format!("connection limit reached for {}", peer.ip()));
                server.inbound.intake().rejected(ORIGIN, &reason);
                // The buffer of a new connection has room, so nothing waits.
                let _ = stream
                    .into_std()
                    .map(|mut it| std::io::Write::write(&mut it, b"421 4.7.0 too many connections\r\n"));
                continue;
            };
            let _ = stream.set_nodelay(true);
            let server = Arc::clone(&server);
            tokio::spawn(async move {
                if let Err(error) = session::run(&server, stream, peer.ip()).await {
                    tracing::debug!(%error, "SMTP connection closed");
                }
                drop(connection);
            });
        }
    }
}
