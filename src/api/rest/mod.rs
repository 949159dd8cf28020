//! What all handlers share: the request context, authentication, bodies and lists.

pub mod auth;
pub mod body;
pub mod body_limit;
pub mod compute_pool;
pub mod context;
pub(crate) mod listing;
pub(crate) mod paths;
pub(crate) mod ranges;
pub mod redaction;
pub(crate) mod resource;
pub(crate) mod untrusted_text;

// Handlers find everything about a request in one place. These are a layer lower because `view` needs them too.
pub(crate) use crate::protocol::fields;
pub use crate::protocol::{error, links, query, response};
