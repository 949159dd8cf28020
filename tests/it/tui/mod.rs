//! The terminal UI: the real binary on a pseudo-terminal, with a real server.
#![allow(clippy::unwrap_used, reason = "tests")]

mod major_incident;
mod screens;
mod session;
mod walk;
