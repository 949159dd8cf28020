//! The client of the REST API, and what it does while the server is unreachable.
//!
//! It knows the server only by the types of `wire`, and prints nothing.
//!
//! - [`contexts`]: the user's servers, with their tokens.
//! - [`Client`]: requests, with timeouts, bounded retries and typed errors.
//! - [`Typed`]: what a response says, as a type of `wire` and as JSON.
//! - [`events`], [`incidents`]: the most frequent requests.
//! - [`names`]: finds resources by name.
//! - [`stream`]: live changes.
//! - [`times`]: times in the server's texts.
//! - [`token`]: reads tokens.
//! - [`spool`]: events kept on disk while the server is unreachable.

mod certificate;
pub mod contexts;
mod error;
pub mod events;
mod http;
pub mod incidents;
pub mod names;
mod private_file;
mod request;
mod response;
pub mod response_cache;
pub mod spool;
pub mod stream;
mod target;
pub mod times;
pub mod token;
mod typed;

pub use error::Error;
pub use http::{Client, Response, ResponseWarnings, Timeouts};
pub use request::Request;
pub use target::{Secret, ServerKind, Target};
pub use typed::{Listed, Typed};
