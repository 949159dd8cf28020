//! The commands for the configuration as a whole, and for credentials.

pub mod apply;
pub mod audit;
pub mod export;
pub mod key;
pub mod sessions;
