//! A schema of a PostgreSQL database, through failovers.
//!
//! # Visible is not replicated
//!
//! PostgreSQL commits locally, and then waits for its standby. If that wait is cancelled, or its backend or the server
//! ends, others see the rows although no standby has them, and a failover loses them. Two rules keep the promises:
//!
//! - **A warning makes a commit unknown.** A cancelled wait reports success, with only a warning.
//! - **An answer that is relied on carries a fence**: a real write in the same transaction. Its commit waits for the
//!   standby, and so for everything that the transaction has seen. A transaction that writes nothing waits for nothing,
//!   so every idempotent write has a fence, too. Only what was proven before needs none.
//!
//! A deposed primary still answers reads, but cannot pass a fence. So each process passes one every few seconds.
//!
//! # What is not used
//!
//! Nothing outlives a transaction: no prepared statement, no setting, no lock. So a pooler may hand each to another
//! backend. No cancel request is ever sent. There is no `NOTIFY`, which holds a lock of the whole server while its commit
//! waits for the standby, and there are no partitions, since dropping one blocks appends for as long as anybody reads.
//!
//! Public functions return boxed futures: a crate that awaited an `async fn` would compile the client once more.

mod archive_tables;
mod connection;
mod failure;
mod heads;
mod init;
mod journal;
mod pool;
mod presence;
mod primary;
mod report;
mod snapshots;
mod statement;
mod store;

pub(crate) use archive_tables::PostgresArchiveTables;
pub use connection::Access;
pub use failure::OpenError;
pub use init::{HostState, examine, init};
pub(crate) use journal::PostgresJournalStore;
pub(crate) use presence::PostgresPresence;
pub use report::Report;
pub use store::{Halt, Purpose, Store};
