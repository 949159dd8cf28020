//! Error types, and the classification of each driver error by whether the statement may have been applied.

use scylla::errors::{DbError, ExecutionError, RequestAttemptError};

/// Whether a failed statement may have been applied.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FailureKind {
    /// The statement was not applied and never will be.
    NotDone,
    /// The statement may have been applied, or may still be.
    Unknown,
}

/// Why a statement failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{reason}")]
pub struct Failure {
    pub reason: String,
    pub kind: FailureKind,
    /// Whether a retry may help. If not, something is wrong with the statement or with our permissions.
    pub retryable: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    File(#[from] crate::shared::FileError),
    /// No contact point responds, or the connection was rejected.
    #[error("cannot reach {store}: {reason}")]
    Unreachable { store: String, reason: String },
    /// The preferred datacenter has no nodes.
    #[error("{store}: datacenter not found; available datacenters: {}", known.join(", "))]
    NoDatacenter {
        store: String,
        /// The datacenters that exist.
        known: Vec<String>,
    },
    /// The keyspace or one of its tables is missing.
    #[error("{store} has no {missing}: run `pd store init`")]
    NoSchema { store: String, missing: String },
    /// The tables were created by a different release.
    #[error("{store}: {difference}")]
    OtherSchema { store: String, difference: String },
    /// The keyspace bypasses the commit log, so writes are acknowledged before they reach the disk, whatever the
    /// nodes' sync setting.
    #[error(
        "{store}: keyspace `{keyspace}` has durable_writes = false, so writes skip the commit log and can be \
         lost in a power failure; run `ALTER KEYSPACE {keyspace} WITH durable_writes = true` in cqlsh, or accept \
         the risk with commitlog_sync = \"any\" in [store.cassandra]"
    )]
    Volatile { store: String, keyspace: String },
    /// A node's version or configuration makes it unsafe to use.
    #[error("{store}: node {node}: {risk}")]
    Node { store: String, node: String, risk: super::Risk },
    #[error("{store}: {failure}")]
    Failed { store: String, failure: Failure },
}

/// Each classification is a pair: whether the statement may have been applied, and whether a retry may help.
const REJECTED: (FailureKind, bool) = (FailureKind::NotDone, false);
const NOT_SENT: (FailureKind, bool) = (FailureKind::NotDone, true);
const UNKNOWN: (FailureKind, bool) = (FailureKind::Unknown, true);

/// Classifies `error`. Only errors that occur before anything is sent to a replica are definite failures. For all
/// others, including any that a future driver version adds, the outcome is unknown. `v2` is whether every node uses
/// Paxos v2.
pub(super) fn classify(error: &ExecutionError, v2: bool) -> Failure {
    let (outcome, retryable) = match error {
        ExecutionError::BadQuery(_) | ExecutionError::UseKeyspaceError(_) => REJECTED,
        ExecutionError::EmptyPlan
        | ExecutionError::PrepareError(_)
        | ExecutionError::ConnectionPoolError(_) => NOT_SENT,
        ExecutionError::LastAttemptError(attempt) => classify_attempt(attempt, v2),
        // Either the response timed out, or the statement was applied and a later step failed.
        ExecutionError::RequestTimeout(_)
        | ExecutionError::SchemaAgreementError(_)
        | ExecutionError::MetadataError(_) => UNKNOWN,
        _ => UNKNOWN,
    };
    let reason = match error {
        ExecutionError::LastAttemptError(RequestAttemptError::DbError(error, message)) => {
            explain_db_error(error, message)
        }
        _ => explain(error),
    };
    Failure { reason, kind: outcome, retryable }
}

fn explain_db_error(error: &DbError, message: &str) -> String {
    match error {
        DbError::Unavailable { required, alive, .. } => {
            format!("Cassandra has no quorum: {alive} replicas are up, and {required} are needed")
        }
        DbError::ReadTimeout { .. } | DbError::WriteTimeout { .. } => {
            "too few Cassandra replicas responded in time".to_owned()
        }
        _ if message.contains(AUTH_UNAVAILABLE) => explain(&message),
        _ => format!("Cassandra rejected the request: {message}"),
    }
}

/// The prefix of the error message that Cassandra returns when it cannot read `system_auth` to check a login or a
/// permission.
const AUTH_UNAVAILABLE: &str = "Unable to perform auth";

/// Substrings of the driver's messages, each with the explanation to report instead. The driver wraps the same
/// cause in many different error types, so matching on the text is the only way to cover them all.
const EXPLANATIONS: &[(&str, &str)] = &[
    (
        "SessionBuilder::user",
        "Cassandra requires authentication: set `username` and `password_file` in [store.cassandra]",
    ),
    ("password are incorrect", "wrong username or password: check [store.cassandra]"),
    (
        AUTH_UNAVAILABLE,
        "Cassandra cannot authenticate clients because too few replicas of `system_auth` are up",
    ),
    (
        "not valid for name",
        "a node's TLS certificate does not list its IP address: add it as a subject alternative name",
    ),
    ("UnknownIssuer", "a node's TLS certificate was not issued by `ca` in [store.cassandra]"),
    ("Connection refused", "no Cassandra node is reachable: connection refused"),
    ("a driver bug", "no Cassandra node is reachable"),
];

/// Returns an operator-friendly explanation of a known driver error, or the error's own message if it is not known.
pub(super) fn explain(error: &dyn std::fmt::Display) -> String {
    let message = error.to_string();
    let known = EXPLANATIONS.iter().find(|(part, _)| message.contains(part));
    known.map_or(message, |(_, explanation)| (*explanation).to_owned())
}

fn classify_attempt(attempt: &RequestAttemptError, v2: bool) -> (FailureKind, bool) {
    match attempt {
        RequestAttemptError::SerializationError(_)
        | RequestAttemptError::CqlRequestSerialization(_)
        | RequestAttemptError::RepreparedIdChanged { .. }
        | RequestAttemptError::RepreparedIdMissingInBatch => REJECTED,
        RequestAttemptError::UnableToAllocStreamId => NOT_SENT,
        // This node could not read the permissions, but a node in another datacenter may be able to.
        RequestAttemptError::DbError(DbError::Unauthorized, message)
            if message.contains(AUTH_UNAVAILABLE) =>
        {
            NOT_SENT
        }
        RequestAttemptError::DbError(error, _) => classify_db_error(error, v2),
        RequestAttemptError::BrokenConnectionError(_)
        | RequestAttemptError::BodyExtensionsParseError(_)
        | RequestAttemptError::CqlResultParseError(_)
        | RequestAttemptError::CqlErrorParseError(_)
        | RequestAttemptError::UnexpectedResponse(_)
        | RequestAttemptError::NonfinishedPagingState => UNKNOWN,
        _ => UNKNOWN,
    }
}

fn classify_db_error(error: &DbError, v2: bool) -> (FailureKind, bool) {
    match error {
        DbError::SyntaxError
        | DbError::Invalid
        | DbError::AlreadyExists { .. }
        | DbError::FunctionFailure { .. }
        | DbError::AuthenticationError
        | DbError::Unauthorized
        | DbError::ConfigError
        | DbError::ProtocolError
        | DbError::TruncateError => REJECTED,
        // With Paxos v2, `Unavailable` is a definite failure. In every round of a conditional write, the
        // coordinator counts the live replicas before contacting any of them. If a round's proposal may have been
        // accepted, that round ends in a timeout instead. With v1, the coordinator counts the replicas again for
        // the commit, so it can report `Unavailable` after the write has been accepted.
        DbError::Unavailable { .. } if !v2 => UNKNOWN,
        DbError::Unavailable { .. } | DbError::IsBootstrapping | DbError::Unprepared { .. } => NOT_SENT,
        // A coordinator may report overload after it has sent the write to some replicas.
        DbError::Overloaded
        | DbError::ReadTimeout { .. }
        | DbError::WriteTimeout { .. }
        | DbError::ReadFailure { .. }
        | DbError::WriteFailure { .. }
        | DbError::ServerError
        | DbError::RateLimitReached { .. }
        | DbError::Other(_) => UNKNOWN,
        _ => UNKNOWN,
    }
}

impl Failure {
    /// Creates a failure for a row that is corrupt or does not have the shape that the statement should return.
    pub(crate) fn unreadable(reason: impl ToString) -> Self {
        Self { reason: reason.to_string(), kind: FailureKind::Unknown, retryable: false }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use scylla::errors::WriteType;
    use scylla::frame::types::Consistency;

    use super::*;

    #[test]
    fn failure_is_definite_only_if_statement_cannot_have_been_applied() {
        let db_error = |error| {
            ExecutionError::LastAttemptError(RequestAttemptError::DbError(error, "as it says".to_owned()))
        };
        let consistency = Consistency::Quorum;
        for (error, outcome, retryable) in [
            (ExecutionError::EmptyPlan, FailureKind::NotDone, true),
            (ExecutionError::RequestTimeout(Duration::from_secs(3)), FailureKind::Unknown, true),
            (db_error(DbError::Invalid), FailureKind::NotDone, false),
            (db_error(DbError::Unauthorized), FailureKind::NotDone, false),
            (
                db_error(DbError::Unavailable { consistency, required: 3, alive: 2 }),
                FailureKind::NotDone,
                true,
            ),
            (db_error(DbError::Overloaded), FailureKind::Unknown, true),
            (db_error(DbError::ServerError), FailureKind::Unknown, true),
            (
                db_error(DbError::WriteTimeout {
                    consistency,
                    received: 1,
                    required: 3,
                    write_type: WriteType::Cas,
                }),
                FailureKind::Unknown,
                true,
            ),
            (
                ExecutionError::LastAttemptError(RequestAttemptError::UnableToAllocStreamId),
                FailureKind::NotDone,
                true,
            ),
        ] {
            let failure = classify(&error, true);
            assert_eq!((failure.kind, failure.retryable), (outcome, retryable), "{error}");
        }
        let unavailable = db_error(DbError::Unavailable { consistency, required: 3, alive: 2 });
        let failure = classify(&unavailable, false);
        assert_eq!(
            (failure.kind, failure.retryable),
            (FailureKind::Unknown, true),
            "with Paxos v1, Unavailable should be a retryable unknown outcome"
        );
    }

    #[test]
    fn auth_outage_is_retryable_but_missing_permission_is_not() {
        assert_eq!(classify(&ExecutionError::EmptyPlan, true).reason, "no Cassandra node is reachable");
        let unauthorized = |message: &str| {
            classify(
                &ExecutionError::LastAttemptError(RequestAttemptError::DbError(
                    DbError::Unauthorized,
                    message.to_owned(),
                )),
                true,
            )
        };
        let outage = unauthorized("Unable to perform authorization of permissions: timeout");
        assert!(outage.retryable && outage.reason.contains("system_auth"), "{outage}");
        assert!(!unauthorized("User pd has no MODIFY permission").retryable);
    }
}
