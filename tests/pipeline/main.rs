//! Tests of the stage loop, the background jobs and the storage formats, using an in-memory store and a virtual
//! clock.
#![allow(clippy::unwrap_used, reason = "tests")]

mod golden;
mod purge;
mod stage;
