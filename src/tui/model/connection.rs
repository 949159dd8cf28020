//! State of the connection to the server.

use pd_base::time::Timestamp;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConnectionState {
    /// The first data have not arrived.
    Connecting { since: Timestamp },
    /// The data are current.
    Live,
    /// The server is unreachable.
    Offline { since: Timestamp, retry_at: Timestamp, reason: String },
    /// The server rejected the token: retrying is useless.
    TokenRejected { reason: String },
}
