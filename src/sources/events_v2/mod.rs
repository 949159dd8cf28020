//! Parses PagerDuty's Events API v2. Every other format is translated into this one.

mod event;
pub mod lenient;
mod nesting;
mod normalize;
mod repair;
mod sample;
mod size_limit;
mod synonyms;
#[cfg(test)]
mod tests;
mod truncate;
mod values;

pub use event::{EventError, ParsedEvent, guess_routing_key, read};
pub use sample::parse_sample;
pub use size_limit::{EventSizeLimit, SHORTENED_BYTES};

/// Maximum size of a stored event's body. This matches PagerDuty's 512 KB limit.
pub const EVENT_BYTES_MAX: usize = 524_288;
/// Maximum number of bytes that are read from a request body. A body that is too long to store is truncated in the
/// middle.
pub const EVENT_BYTES_READ: usize = 8 << 20;
