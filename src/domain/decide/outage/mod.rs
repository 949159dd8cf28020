//! Outage pages: decides who a server notifies about the events in its local buffer while the database is down.
//!
//! `dry_run` runs the rules on the buffered events, and [`Pager`] bundles and caps the resulting pages. The design is in
//! `docs/design/buffer.md`.

pub(crate) mod dry_run;
pub(crate) mod pager;

pub use self::dry_run::{ALERTS_PER_SERVICE_MAX, AlertStatus, AlertSummary};
pub use self::pager::{Bundle, MESSAGES_PER_HOUR, Pager, all_clear_contact};
