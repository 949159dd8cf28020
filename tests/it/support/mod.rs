//! Helpers that the tests of several features share.

pub(crate) mod fixture;
pub(crate) mod raw_connection;
