//! Errors, and the one place that decides what each means for its transaction and for its server.

use std::error::Error as _;

use tokio_postgres::error::SqlState;

use crate::journal::{Error, FailureKind};
use crate::shared::FileError;

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    File(#[from] FileError),
    /// No host is a primary that lets us write.
    #[error("cannot reach {store}: {reason}")]
    Unreachable { store: String, reason: String },
    #[error("{0} has no pd tables that this role can access: run `pd store init`")]
    NoSchema(String),
    /// It answers, but must not be relied on, or refuses what is needed.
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
    /// The server does not answer or commit in time: it may be frozen, deposed, or without its standby.
    Stalled,
    /// The connection cannot be used, or its server is not a primary that replicates.
    Disconnected,
    NoFreeConnection,
    NoTables,
    DiskFull,
    /// The server works, but not this transaction.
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
            if reason.contains("invalid peer certificate") {
                reason += " (check `ca` in [store.postgres], or relax the check with `tls_verify`)";
            }
            return Self::new(reason, kind, Cause::Disconnected);
        };
        let cause = match db_error.code().clone() {
            SqlState::LOCK_NOT_AVAILABLE => return Self::stalled(kind),
            SqlState::TOO_MANY_CONNECTIONS => Cause::NoFreeConnection,
            SqlState::UNDEFINED_TABLE => Cause::NoTables,
            SqlState::DISK_FULL => Cause::DiskFull,
            // Classes of errors in data, constraints, concurrency, and rights.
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
