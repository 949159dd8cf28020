//! Tests for the decision rules: scripted scenarios with expected results, and property tests over random inputs.
#![allow(clippy::unwrap_used, reason = "tests")]

mod access;
mod events;
mod incidents;
mod notifications;
mod on_call;
mod paging;
pub(crate) mod script;
mod script_facts;
mod script_steps;
mod services;
mod system;
pub(crate) mod world;
