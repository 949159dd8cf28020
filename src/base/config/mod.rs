//! Reads configuration files, before anything is opened, into values that need no further checks.
//!
//! An unknown key or a bad value is an error that says where it is and what would be right; nothing is guessed.

mod hidden_space;
mod paths;
mod postgres;
mod problem;
mod section;
mod store;
mod suggest;
mod value;

pub use hidden_space::find_hidden_space;
pub use paths::BaseDirs;
pub use postgres::{ChannelBinding, Postgres, PostgresUrl, Replication, SslMode, TlsVerify};
pub use problem::{Error, Problem};
pub use section::{Reader, Section};
pub use store::{Cassandra, CassandraUrl, CommitlogSync, StoreUrl, Stores, TlsFiles, stores};
pub use suggest::nearest;
pub use value::{
    Cidr, Relay, Security, address_literal, duration, exact_duration, helo, http_url, mailbox, non_empty,
    path, size, timeout, url, within,
};
