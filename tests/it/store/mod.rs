//! Creating, checking and moving stores: by the functions behind the command line, and by the real program.
#![allow(clippy::unwrap_used, reason = "tests")]

mod binary;
