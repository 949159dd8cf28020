//! Tests for checks, simulations and explanations.
#![allow(clippy::unwrap_used, reason = "tests")]

mod checks;
mod explanations;
mod simulations;
