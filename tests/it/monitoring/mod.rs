//! Tests how `pd` checks itself: drills and self-monitoring.

mod drills;
mod self_monitoring;
