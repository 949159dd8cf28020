//! Errors that prevent the server from running, with hints for fixing them.

use std::io;
use std::net::SocketAddr;

use pd_pipeline::stage;
use pd_store::journal;

use super::stores;
use crate::listen::tls;
use crate::startup::{bootstrap, data_dir};

/// Why the server could not start, or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot write backups to {}: {reason}", path.display())]
    BackupDir { path: std::path::PathBuf, reason: crate::startup::data_dir::Error },
    #[error(
        "the data is in storage format {0}, which requires a newer release of pd: upgrade this server, or restore a backup \
         from before the format upgrade"
    )]
    NewerFormat(u16),
    #[error("cannot start: {0}")]
    Runtime(io::Error),
    #[error(transparent)]
    DataDir(#[from] data_dir::Error),
    #[error(transparent)]
    Stores(#[from] stores::Error),
    #[error(transparent)]
    Stage(#[from] stage::Error),
    #[error(transparent)]
    Store(#[from] journal::Error),
    #[error("cannot listen on {address}: {reason}")]
    Listen { address: SocketAddr, reason: io::Error },
    #[error(transparent)]
    Tls(#[from] tls::Error),
    #[error(transparent)]
    Channel(#[from] pd_channels::Error),
    #[error("cannot create the HTTP client for self-monitoring: {0}")]
    SelfMonitor(String),
    #[error("cannot record that a backup was restored")]
    Restored,
    #[error(transparent)]
    Halted(pd_store::postgres::Halt),
    #[error(transparent)]
    Bootstrap(#[from] bootstrap::Error),
    #[error("cannot listen for email on {address}: {reason}")]
    ListenForEmail { address: SocketAddr, reason: io::Error },
    #[error("cannot accept incoming calls: {0}")]
    Calls(String),
    #[error("cannot use [oidc]: {0}")]
    Oidc(String),
    #[error("cannot make HTTPS requests: this machine has no root certificates")]
    NoRootCertificates,
    #[error("systemd passed a socket for {0}, but no configured address uses that port")]
    UnexpectedSocket(SocketAddr),
}

impl Error {
    /// Whether the problem is in the configuration or in a file that it references. Restarting does not fix such a
    /// problem.
    pub fn is_config_error(&self) -> bool {
        matches!(
            self,
            Self::Tls(_)
                | Self::Channel(_)
                | Self::Calls(_)
                | Self::Oidc(_)
                | Self::NoRootCertificates
                | Self::UnexpectedSocket(_)
                | Self::Stores(stores::Error::Mixed { .. } | stores::Error::ClusterFile(_))
        )
    }

    /// Suggests how to fix the error.
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::ListenForEmail { .. } => Some("choose another address with `[smtp] listen`".to_owned()),
            Self::NewerFormat(_) | Self::Oidc(_) | Self::Calls(_) => None,
            Self::BackupDir { .. } => {
                Some("create it and make it writable by the server's user, or change `dir` in [backup]".to_owned())
            }
            Self::Halted(_) => Some("restart the server, unless a supervisor does so automatically".to_owned()),
            Self::UnexpectedSocket(_) => {
                Some("set `ListenStream` in the socket unit to the same port as `listen`".to_owned())
            }
            Self::NoRootCertificates => Some(
                "install the `ca-certificates` package, or set SSL_CERT_FILE to a CA bundle".to_owned(),
            ),
            Self::Listen { reason, .. } if reason.kind() == io::ErrorKind::AddrInUse => Some(
                "another process is using that address; choose a different one with --listen, such as 127.0.0.1:0"
                    .into(),
            ),
            Self::Listen { reason, .. } if reason.kind() == io::ErrorKind::PermissionDenied => Some(
                "ports below 1024 require CAP_NET_BIND_SERVICE; grant it, or choose a higher port".into(),
            ),
            Self::DataDir(data_dir::Error::InUse { .. }) => {
                Some("only one process can use a data directory; choose another with --data".into())
            }
            Self::Stage(stage::Error::CursorMismatch { .. } | stage::Error::NoSnapshot { .. }) => Some(
                "run `pd recover` to see the mismatch and resume from the remaining data".into(),
            ),
            Self::Runtime(_)
            | Self::DataDir(_)
            | Self::Stores(_)
            | Self::Stage(_)
            | Self::Store(_)
            | Self::Listen { .. }
            | Self::Tls(_)
            | Self::Channel(_)
            | Self::SelfMonitor(_)
            | Self::Restored
            | Self::Bootstrap(_) => None,
        }
    }
}
