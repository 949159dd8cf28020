//! The server commands that need only the REST API. The remaining server commands are in `pd_cli::admin`.

pub mod drill;
pub mod status;
