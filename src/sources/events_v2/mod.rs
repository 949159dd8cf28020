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

pub use event::{EventError, ParsedEvent, guess_routing_key, read};
pub use sample::parse_sample;
pub use size_limit::{EventSizeLimit, SHORTENED_BYTES};

/// Maximum size of the body of a stored event: PagerDuty's 512 KB.
pub const EVENT_BYTES_MAX: usize = 524_288;
/// Maximum size of a body that is read: of those that are too long to store, the middle is left out.
pub const EVENT_BYTES_READ: usize = 8 << 20;
