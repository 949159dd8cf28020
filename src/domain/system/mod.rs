//! The installation itself: its activity, audit log, clock and work budget.

pub mod activity;
pub mod audit;
pub mod budget;
pub mod clock_step;
