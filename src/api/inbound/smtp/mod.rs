//! The SMTP server. It receives email addressed to integrations, as well as users' replies to pages. It never
//! relays or sends email.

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

/// See [`super::LOG_TARGET`].
const LOG_TARGET: &str = "pd_senders::inbound::smtp";

/// How long to pause after a failed `accept`, for example when file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub struct Server {
    pub inbound: Arc<Inbound>,
    pub replies: Arc<dyn Replies>,
    /// The TLS configuration with the latest certificate, or `None` if STARTTLS is not offered.
    pub tls: Option<watch::Receiver<Arc<rustls::ServerConfig>>>,
    /// The server name in the greeting.
    pub name: String,
    pub email_bytes_max: u64,
    /// Maximum number of connections. A single client address may use up to half of them.
    pub connections_max: u64,
    pub shutdown: CancellationToken,
}

type Clients = Arc<Mutex<BTreeMap<IpAddr, u64>>>;

/// A guard that counts toward the connection limits until it is dropped.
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
    /// Serves connections until shutdown. A session that is storing an email when shutdown begins still sends its
    /// SMTP reply.
    pub async fn run(self, listener: TcpListener) {
        let server = Arc::new(self);
        let clients = Clients::default();
        while let Some(accepted) = server.shutdown.run_until_cancelled(listener.accept()).await {
            let Ok((stream, peer)) = accepted.inspect_err(
                |error| tracing::warn!(target: LOG_TARGET, %error, "cannot accept an SMTP connection"),
            ) else {
                server.inbound.deps.clock.sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let Some(connection) = Connection::admit(&clients, peer.ip(), server.connections_max) else {
                let reason = RejectReason::unavailable(format!("connection limit reached for {}", peer.ip()));
                server.inbound.intake().rejected(ORIGIN, &reason);
                // A new connection's send buffer has room, so this write does not block.
                let _ = stream.into_std().map(|mut socket| {
                    std::io::Write::write(&mut socket, b"421 4.7.0 too many connections\r\n")
                });
                continue;
            };
            let _ = stream.set_nodelay(true);
            let server = Arc::clone(&server);
            tokio::spawn(async move {
                if let Err(error) = session::run(&server, stream, peer.ip()).await {
                    tracing::debug!(target: LOG_TARGET, %error, "SMTP connection closed");
                }
                drop(connection);
            });
        }
    }
}
