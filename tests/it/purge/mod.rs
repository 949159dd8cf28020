//! Scheduled jobs: what they delete, what they keep when interrupted at any point, and their pace.
#![allow(clippy::unwrap_used, reason = "tests")]

mod keep;
mod pace;
mod truncate;
