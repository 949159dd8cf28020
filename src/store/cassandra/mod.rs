//! A keyspace of a Cassandra cluster: the session, and the one layer that retries, hedges and classifies errors.
//!
//! Every statement is at `QUORUM` and, where conditional, at `SERIAL`: no datacenter decides alone. The driver neither
//! retries nor hedges; `Caller::call` does, for all of `pd`, on one budget. No clock is trusted: no statement carries a
//! timestamp of ours, and no table with conditional writes ever gets others.
//!
//! Public functions return boxed futures: a crate that awaited an `async fn` would compile the driver once more.

mod archive_tables;
mod budget;
mod call;
mod error;
mod examine;
mod health;
#[cfg(test)]
mod hedging_tests;
mod init;
pub mod journal;
mod node;
mod open;
mod paxos_variants;
mod presence;
mod route;
mod schema;
mod session;
mod statement;

pub(crate) use archive_tables::CassandraArchiveTables;
pub use error::{Failure, FailureKind, OpenError};
pub use examine::{Examined, examine};
pub use init::{Created, InitError, Replication, default_replication, init};
pub use node::{Node, NodeInfo, Report, Risk};
pub use open::Store;
pub(crate) use presence::CassandraPresence;
pub use session::{Access, connect};
pub(crate) use statement::{Columns, column};
