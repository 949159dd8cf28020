//! The Cassandra store: the session for a keyspace, and the single layer that retries, hedges and classifies
//! errors.
//!
//! Every statement uses `QUORUM`, and conditional ones also use `SERIAL`, so no datacenter decides alone. The
//! driver neither retries nor hedges. `Caller::call` does both, with one budget for all of `pd`. Clocks are not
//! trusted: statements carry no client-side timestamps, and a table that gets conditional writes never gets
//! unconditional ones.
//!
//! Public functions return boxed futures, because any crate that awaited an `async fn` would compile the driver's
//! code again.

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
