//! Tests of schedules: readable cases, every change of every clock, and properties.
#![allow(clippy::unwrap_used, reason = "a test may fail")]

mod cases;
mod dst;
mod notation;
pub(crate) mod properties;
