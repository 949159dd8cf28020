//! Support for running drills in this process: fault injection, canaries and health observations.

pub(crate) mod drill_transport;
pub(crate) mod fault_injection;
pub(crate) mod local_drill_host;
