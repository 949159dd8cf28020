//! Schedule tests: readable examples, DST transitions in every time zone, and property tests.
#![allow(clippy::unwrap_used, reason = "a test may fail")]

mod cases;
mod dst;
mod notation;
pub(crate) mod properties;
