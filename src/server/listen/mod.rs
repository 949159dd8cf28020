//! The ports that the server listens on, their TLS certificates, and the middleware in front of its routes.

pub(crate) mod acme;
pub(crate) mod email_listener;
pub(crate) mod ports;
pub(crate) mod request_limits;
pub(crate) mod rollout_check;
pub(crate) mod start_gate;
pub(crate) mod state_gate;
pub(crate) mod tls;

use std::net::SocketAddr;

use url::Url;

use crate::config::Config;

/// The server's URL for clients on this machine.
pub fn base_url(config: &Config, address: SocketAddr) -> Url {
    let scheme = if config.is_https() { "https" } else { "http" };
    let host = match address {
        SocketAddr::V4(v4) if v4.ip().is_unspecified() => format!("127.0.0.1:{}", v4.port()),
        SocketAddr::V6(v6) if v6.ip().is_unspecified() => format!("[::1]:{}", v6.port()),
        other => other.to_string(),
    };
    Url::parse(&format!("{scheme}://{host}")).expect("an address makes a URL")
}
