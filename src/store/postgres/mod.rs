//! The PostgreSQL store. It uses one schema of a database and stays consistent across failovers.
//!
//! # Visible does not mean replicated
//!
//! PostgreSQL commits locally and then waits for its standby. If that wait is canceled, or the backend or server
//! exits, the rows become visible although no standby has them, and a failover would lose them. Two rules uphold
//! the journal guarantees:
//!
//! - **A commit with a warning has an unknown outcome.** PostgreSQL reports a commit whose wait was canceled as
//!   successful, and only adds a warning.
//! - **Any result that is relied on is fenced.** A fence is a real write in the same transaction. Its commit waits
//!   for the standby, which proves that everything the transaction saw is replicated. A transaction that writes
//!   nothing does not wait, so an idempotent write, which may turn out to change nothing, also needs a fence. The
//!   fence can be skipped only for data that is already proven to be replicated.
//!
//! A demoted primary still serves reads, but cannot commit a fence. To detect a demotion, each process commits a
//! fence every few seconds.
//!
//! # Features that are avoided
//!
//! No prepared statement, setting or lock outlives a transaction, so a connection pooler may route each transaction
//! to a different backend. Cancel requests are never sent. `NOTIFY` is not used, because it holds a server-wide
//! lock while its commit waits for the standby. Partitions are not used, because dropping one blocks appends for as
//! long as any reader is active.
//!
//! Public functions return boxed futures. If they were `async fn`s, every crate that awaited one would compile the
//! client's code again.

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
