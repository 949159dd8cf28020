//! Tests for the parts of the test rig that other tests rely on.
#![allow(clippy::unwrap_used, reason = "tests")]

mod power_tests;
