//! The commands for the configuration as a whole, and for credentials.

pub(crate) mod apply;
pub(crate) mod audit;
pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod key;
pub(crate) mod sessions;
pub(crate) mod setup;
