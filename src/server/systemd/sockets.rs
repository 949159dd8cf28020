//! Listening sockets that outlive the process. During a restart, new connections wait instead of being refused.
//!
//! The sockets come from a `.socket` unit or from systemd's file descriptor store. The server puts every socket
//! that it binds into that store. A `.socket` unit is therefore optional, and addresses need to be set only in the
//! configuration file.

use std::io;
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::time::Duration;

use listenfd::ListenFd;
use pd_base::clock::Clock;
use sd_notify::NotifyState;
use tokio::net::TcpListener;

use crate::Error;

const STORED_PREFIX: &str = "stored-";
/// Number of bind retries. systemd takes a moment to close a socket after it has been released.
const BIND_ATTEMPTS: u32 = 20;
const BIND_PAUSE: Duration = Duration::from_millis(100);

/// The sockets that were passed to this process and have not been claimed yet.
pub(crate) struct Sockets {
    passed: Vec<PassedSocket>,
    has_released: bool,
    outlive_process: bool,
}

struct PassedSocket {
    name: String,
    address: SocketAddr,
    listener: std::net::TcpListener,
}

impl PassedSocket {
    /// Whether this socket serves the `configured` address. A socket from a unit only has to match the port, and
    /// may be bound to any of the machine's addresses.
    fn serves(&self, configured: SocketAddr) -> bool {
        if self.name.starts_with(STORED_PREFIX) {
            self.name == stored_name(configured)
        } else {
            self.address.port() == configured.port()
        }
    }
}

impl Sockets {
    /// Takes the sockets that systemd passed, and releases any stored sockets whose addresses are no longer
    /// configured. This modifies the environment, so call it before starting any threads.
    pub(crate) fn receive(configured: &[SocketAddr]) -> Result<Self, Error> {
        let names = std::env::var("LISTEN_FDNAMES").unwrap_or_default();
        let mut names = names.split(':');
        let mut descriptors = ListenFd::from_env();
        let outlive_process = descriptors.len() > 0 || std::env::var_os("NOTIFY_SOCKET").is_some();
        let mut sockets = Self { passed: Vec::new(), has_released: false, outlive_process };
        for index in 0..descriptors.len() {
            let name = names.next().unwrap_or_default().to_owned();
            let Some(listener) = descriptors.take_tcp_listener(index).map_err(Error::Runtime)? else {
                continue;
            };
            let passed =
                PassedSocket { name, address: listener.local_addr().map_err(Error::Runtime)?, listener };
            if configured.iter().any(|address| passed.serves(*address)) {
                sockets.passed.push(passed);
            } else if passed.name.starts_with(STORED_PREFIX) {
                let _ = sd_notify::notify(&[NotifyState::FdStoreRemove, NotifyState::FdName(&passed.name)]);
                sockets.has_released = true;
            } else {
                return Err(Error::UnexpectedSocket(passed.address));
            }
        }
        Ok(sockets)
    }

    /// Whether the sockets outlive this process. If they do, connections wait for the next process to start.
    pub(crate) fn outlive_process(&self) -> bool {
        self.outlive_process
    }

    /// Returns the passed sockets for `address`, or binds a new one if there are none.
    pub(crate) async fn listen(
        &mut self,
        address: SocketAddr,
        clock: &dyn Clock,
    ) -> io::Result<Vec<TcpListener>> {
        let take = |passed: PassedSocket| {
            passed.listener.set_nonblocking(true).and_then(|()| TcpListener::from_std(passed.listener))
        };
        let passed = self
            .passed
            .extract_if(.., |passed| passed.serves(address))
            .map(take)
            .collect::<io::Result<Vec<_>>>()?;
        if !passed.is_empty() {
            return Ok(passed);
        }
        let mut bound = pd_listener::bind(address).await;
        for _ in 0..if self.has_released { BIND_ATTEMPTS } else { 0 } {
            if !bound.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse) {
                break;
            }
            clock.sleep(BIND_PAUSE).await;
            bound = pd_listener::bind(address).await;
        }
        let listener = bound?;
        let name = stored_name(address);
        let store = [NotifyState::FdStore, NotifyState::FdName(&name)];
        if let Err(error) = sd_notify::notify_with_fds(&store, &[listener.as_fd()]) {
            tracing::warn!(%error, "cannot store the socket with systemd; connections will be refused briefly \
                during a restart");
        }
        Ok(vec![listener])
    }
}

/// Returns the name under which a socket is stored. systemd does not allow colons in names.
fn stored_name(address: SocketAddr) -> String {
    format!("{STORED_PREFIX}{address}").replace(':', "_")
}
