//! The REST API client, including its fallbacks for when the server is unreachable.
//!
//! It depends on the server only through the `wire` types, and prints nothing.
//!
//! - [`contexts`]: the user's servers, with their tokens.
//! - [`Client`]: requests, with timeouts, bounded retries and typed errors.
//! - [`Typed`]: a response body, both as a `wire` type and as JSON.
//! - [`events`], [`incidents`]: the most frequent requests.
//! - [`names`]: finds resources by name.
//! - [`stream`]: live changes.
//! - [`times`]: reformats the timestamps in server messages.
//! - [`token`]: reads tokens.
//! - [`spool`]: events kept on disk while the server is unreachable.

mod certificate;
pub mod contexts;
mod dry_run;
mod error;
pub mod events;
mod http;
pub mod incidents;
pub mod names;
mod private_file;
mod request;
mod response;
pub mod response_cache;
mod routing_key_filter;
pub mod spool;
pub mod stream;
mod target;
pub mod times;
pub mod token;
mod typed;

pub use error::Error;
pub use http::{Client, Response, ResponseWarnings, Timeouts};
pub use request::{EventTime, Request};
pub use routing_key_filter::RoutingKeyFilter;
pub use target::{Secret, ServerKind, Target};
pub use typed::{Listed, Typed};
