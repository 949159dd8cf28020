//! Drills in this process: their faults, their canaries and what they observe.

pub(crate) mod drill_transport;
pub(crate) mod fault_injection;
pub(crate) mod local_drill_host;
