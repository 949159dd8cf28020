//! Endpoints for the server itself: its status, SLO, drills, email relays, chat apps and storage format.

pub(crate) mod chat;
pub(crate) mod drills;
pub(crate) mod email_relays;
pub(crate) mod format;
pub(crate) mod slo;
pub(crate) mod status;
mod unreached;
