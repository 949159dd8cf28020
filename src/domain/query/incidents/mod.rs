//! Finds, filters and ranks incidents.

pub(crate) mod auto_resolve;
mod incident_channels;
pub mod involvement;
pub mod listing;
pub mod related_changes;
mod shared_alerts;
pub mod triage;
