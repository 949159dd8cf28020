//! State of the connection to the server.

use pd_base::time::Timestamp;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConnectionState {
    /// No data has arrived yet.
    Connecting { since: Timestamp },
    /// The data is up to date.
    Live,
    /// The server is unreachable.
    Offline { since: Timestamp, retry_at: Timestamp, reason: String },
    /// The server rejected the token, so retrying is pointless.
    TokenRejected { reason: String },
}
