//! Rules for database outages. A server runs both stages on a [`LocalState`], and describes what it did as
//! [`Change`]s. [`merge`] applies such a change to another state: a peer's during the outage, and the database's
//! afterward. See `docs/design/buffer.md`.
//!
//! Suggested reading order: `local`, `change`, `merge`, `reconcile` with `timelines`, `reopening`, `duplicates`, and
//! `catch_up` with `archived`.

mod archived;
mod catch_up;
mod change;
pub(super) mod delayed_commands;
mod duplicates;
mod heartbeats;
mod local;
mod merge;
pub(super) mod numbers;
mod reconcile;
mod reopening;
mod timelines;

pub use self::archived::ArchivedIncidents;
pub use self::catch_up::{Configuration, Revision, SyncPoint};
pub use self::change::{Change, ChangeKey, IncidentCopy};
pub use self::local::{LocalState, Step, catch_up_notify, check_operation, refers_to_unknown};
pub use self::merge::merge;
