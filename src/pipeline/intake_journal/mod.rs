//! The entries that intakes write to their journals, and how the incidents stage reads them.
//!
//! An entry in `door/<door>/events` holds a batch of event bodies, each preceded by a line that records when and
//! how it arrived. Bodies are stored exactly as they were received, unless they are not valid Events v2. Those are
//! rewritten so that every reader can parse them.
//!
//! An entry in `door/<door>/commands` has one line of JSON per command, and an entry in `door/index` has one line
//! per intake.

mod index;
mod raw_events;
mod record;
mod slot;

pub use index::IntakeRegistration;
pub use raw_events::{BufferedEvents, RawEvents, event_in_entry};
pub use record::{Head, PingHead, Record, encode, lines, records};
pub use slot::Slot;

/// Format version of the entries that this release writes to intake journals.
pub const FORMAT: u16 = 1;
