//! The Cassandra store: the session for a keyspace, and the single layer that retries, hedges and classifies
//! errors.
//!
//! Every statement uses `QUORUM`, and conditional statements also use `SERIAL`, so a write is never decided by a
//! datacenter-local quorum. The driver neither retries nor hedges. `Caller::call` does both, under one budget
//! shared by all of `pd`. Clocks are not trusted: statements carry no client-side timestamps, and conditional and
//! unconditional writes are never mixed on one table.
//!
//! Public functions return boxed futures. If they were `async fn`s, every crate that awaited one would compile the
//! driver's code again.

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
