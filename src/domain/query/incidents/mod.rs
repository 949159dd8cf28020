//! Finds, filters and ranks incidents.

pub mod involvement;
pub mod listing;
pub mod related_changes;
mod shared_alerts;
pub mod triage;
