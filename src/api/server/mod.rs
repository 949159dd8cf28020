//! The server itself: its status, promise, drills, mail relays and storage format.

pub(crate) mod drills;
pub(crate) mod email_relays;
pub(crate) mod format;
pub(crate) mod slo;
pub(crate) mod status;
mod unreached;
