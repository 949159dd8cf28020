//! Schedules, time off and escalation policies, along with their history.

pub mod calendar_filter;
pub mod cover;
pub mod duty;
pub mod handoff;
pub mod history;
pub mod policy;
pub mod schedule;
pub mod shift_notice;
