//! Parses configuration files into fully validated values, before any resource is opened.
//!
//! An unknown key or an invalid value produces an error that gives its position and what was expected. The parser
//! never guesses.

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
