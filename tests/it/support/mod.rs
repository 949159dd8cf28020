//! Helpers that the tests of several features share.

pub(crate) mod command_line;
pub(crate) mod fixture;
pub(crate) mod office;
pub(crate) mod raw_connection;
pub(crate) mod server;
pub(crate) mod shell;
pub(crate) mod webhook;

use std::time::Duration;

/// A timeout that is generous enough for a busy machine.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);
