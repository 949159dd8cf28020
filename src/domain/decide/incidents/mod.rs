//! Responder actions on incidents: acknowledge, snooze, merge, add notes, undo and so on.

pub(crate) mod acknowledgement;
pub(crate) mod archived;
pub(crate) mod handover;
pub(crate) mod incident;
pub(crate) mod incident_channel;
pub(crate) mod lead;
pub(crate) mod merge;
pub(crate) mod notes;
pub(crate) mod rating;
pub(crate) mod responders;
pub(crate) mod snooze;
pub(crate) mod status_update;
pub(crate) mod undo;
pub(crate) mod urgency;
