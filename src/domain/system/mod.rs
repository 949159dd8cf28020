//! Data about the installation itself: its activity records, audit log, clock corrections and work budget.

pub mod activity;
pub mod audit;
pub mod budget;
pub mod clock_step;
pub mod config_source;
pub mod outage;
