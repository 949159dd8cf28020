//! Creating, checking and moving stores, both through the functions behind the CLI and with the real binary.
#![allow(clippy::unwrap_used, reason = "tests")]

mod binary;
