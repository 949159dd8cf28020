//! The rig does what the other tests rely on.
#![allow(clippy::unwrap_used, reason = "tests")]

mod power_tests;
