//! Code shared by all handlers: the request context, authentication, request bodies and lists.

pub mod auth;
pub mod body;
pub mod body_limit;
pub mod compute_pool;
mod config_source;
pub mod context;
pub(crate) mod dry_run;
pub mod in_process;
pub(crate) mod listing;
pub(crate) mod paths;
pub(crate) mod ranges;
pub mod redaction;
pub(crate) mod resource;
pub mod team_routes;
pub(crate) mod untrusted_text;

// Re-exported so that handlers find all request helpers in one place. These modules live one layer down because
// `view` also needs them.
pub(crate) use crate::protocol::fields;
pub use crate::protocol::{error, links, query, response};
