//! Finds, filters and ranks incidents.

pub(crate) mod auto_resolve;
pub mod involvement;
pub mod listing;
pub mod related_changes;
mod shared_alerts;
pub mod triage;
