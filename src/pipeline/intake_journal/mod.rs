//! The entries that doors write into their journals, and how the incidents stage reads them.
//!
//! An entry of `door/<door>/events` has the bodies of a batch as they were received, each after a line that says when
//! and how it came. Only an event that is not valid Events v2 is rewritten, so that every reader understands it. An
//! entry of `door/<door>/commands` has a line of JSON for each command, and one of `door/index` a line for each door.

mod index;
mod raw_events;
mod record;

pub use index::IntakeRegistration;
pub use raw_events::{RawEvents, event_in_entry};
pub use record::{Head, PingHead, Record, encode, lines, records};

/// Format of the entries that this release writes into doors' journals.
pub const FORMAT: u16 = 1;
