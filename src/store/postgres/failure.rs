//! Error types, classified by what each error implies about the transaction and the server.

use std::error::Error as _;

use tokio_postgres::error::SqlState;

use crate::journal::{Error, FailureKind};
use crate::shared::FileError;

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    File(#[from] FileError),
    /// None of the hosts is a writable primary.
    #[error("cannot reach {store}: {reason}")]
    Unreachable { store: String, reason: String },
    #[error("{0} has no pd tables that this role can access: run `pd store init`")]
    NoSchema(String),
    /// The server responds, but is unsafe to rely on or rejects a required operation.
    #[error("{store}: {reason}")]
    Unusable { store: String, reason: String },
}

#[derive(Clone, Debug)]
pub(super) struct Failure {
    pub(super) reason: String,
    pub(super) kind: FailureKind,
    pub(super) cause: Cause,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Cause {
    /// The server did not respond or commit in time. It may be frozen, demoted, or missing its standby.
    Stalled,
    /// The connection is unusable, or the server is not a replicating primary.
    Disconnected,
    NoFreeConnection,
    NoTables,
    DiskFull,
    /// The server is healthy, but this transaction failed.
    Rejected,
}

impl Failure {
    pub(super) fn new(reason: impl Into<String>, kind: FailureKind, cause: Cause) -> Self {
        Self { reason: reason.into(), kind, cause }
    }

    pub(super) fn of(error: &tokio_postgres::Error, kind: FailureKind) -> Self {
        let Some(db_error) = error.as_db_error() else {
            let mut reason =
                error.source().map_or_else(|| error.to_string(), |source| format!("{error}: {source}"));
            // rustls parses the certificate to check the handshake's signature, even if it trusts any issuer.
            if reason.contains("UnsupportedCertVersion") {
                reason += " (pd requires an X.509 v3 certificate, even without verification: reissue the \
                           database's certificate with a subjectAltName extension)";
            } else if reason.contains("invalid peer certificate") {
                reason += " (check `ca` in [store.postgres], or relax the check with `tls_verify`)";
            }
            return Self::new(reason, kind, Cause::Disconnected);
        };
        let cause = match db_error.code().clone() {
            SqlState::LOCK_NOT_AVAILABLE => return Self::stalled(kind),
            SqlState::TOO_MANY_CONNECTIONS => Cause::NoFreeConnection,
            SqlState::UNDEFINED_TABLE => Cause::NoTables,
            SqlState::DISK_FULL => Cause::DiskFull,
            // SQLSTATE classes for errors in data, constraints, concurrency and permissions.
            code if ["22", "23", "40", "42"].iter().any(|class| code.code().starts_with(class)) => {
                Cause::Rejected
            }
            _ => Cause::Disconnected,
        };
        Self::new(db_error.message(), kind, cause)
    }

    pub(super) fn stalled(kind: FailureKind) -> Self {
        Self::new(
            "commit timed out: the primary is hung, was demoted, or is waiting for a standby",
            kind,
            Cause::Stalled,
        )
    }

    pub(super) fn while_opening(self, store: String) -> OpenError {
        match self.cause {
            Cause::NoTables => OpenError::NoSchema(store),
            Cause::Rejected => OpenError::Unusable { store, reason: self.reason },
            Cause::Stalled | Cause::Disconnected | Cause::NoFreeConnection | Cause::DiskFull => {
                OpenError::Unreachable { store, reason: self.reason }
            }
        }
    }
}

impl From<Failure> for Error {
    fn from(Failure { reason, kind, cause }: Failure) -> Self {
        match (cause, kind) {
            (Cause::DiskFull, FailureKind::NotDone) => Self::NoSpace { reason },
            _ => Self::Unavailable { reason, kind },
        }
    }
}
