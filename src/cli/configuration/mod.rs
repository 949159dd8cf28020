//! The commands that `pd --help` lists under "Configuration".

pub(crate) mod apply;
pub(crate) mod audit;
pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod key;
pub(crate) mod sessions;
pub(crate) mod setup;
