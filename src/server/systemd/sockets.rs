//! Listening sockets that outlive the process, so that senders wait during a restart instead of being refused.
//!
//! They come from a `.socket` unit, or from systemd's store, into which the server puts each that it binds. With the store,
//! the configuration stays the only place that names addresses.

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
/// systemd closes a socket that is no longer wanted a moment after it was told to.
const BIND_ATTEMPTS: u32 = 20;
const BIND_PAUSE: Duration = Duration::from_millis(100);

/// Those that were passed to this process, and are not taken yet.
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
    /// A unit's socket has the port of a configured address, and may be on any address of the machine.
    fn serves(&self, configured: SocketAddr) -> bool {
        if self.name.starts_with(STORED_PREFIX) {
            self.name == stored_name(configured)
        } else {
            self.address.port() == configured.port()
        }
    }
}

impl Sockets {
    /// Releases stored sockets that are not wanted any more. It changes the environment: call it before threads start.
    pub(crate) fn receive(configured: &[SocketAddr]) -> Result<Self, Error> {
        let names = std::env::var("LISTEN_FDNAMES").unwrap_or_default();
        let (mut names, mut descriptors) = (names.split(':'), ListenFd::from_env());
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

    /// Whether connections wait for the next process.
    pub(crate) fn outlive_process(&self) -> bool {
        self.outlive_process
    }

    /// The passed sockets for this address, or else a new one.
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
        let (listener, name) = (bound?, stored_name(address));
        let store = [NotifyState::FdStore, NotifyState::FdName(&name)];
        if let Err(error) = sd_notify::notify_with_fds(&store, &[listener.as_fd()]) {
            tracing::warn!(%error, "cannot store the socket with systemd; connections will be refused briefly \
                during a restart");
        }
        Ok(vec![listener])
    }
}

/// Names have no colons.
fn stored_name(address: SocketAddr) -> String {
    format!("{STORED_PREFIX}{address}").replace(':', "_")
}
