//! The server itself: its status, drills, mail relays and storage format.

pub(crate) mod drills;
pub(crate) mod format;
pub(crate) mod mail_relays;
pub(crate) mod status;
