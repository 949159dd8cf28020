//! The commands that manage credentials and the configuration as a whole.

pub mod apply;
pub mod audit;
pub mod export;
pub mod key;
pub mod sessions;
