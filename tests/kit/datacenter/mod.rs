//! Checks that three real `pd` servers meet their SLOs during failures. The servers share a five-node Cassandra
//! cluster, and each runs in a different datacenter.
//!
//! The `datacenter` benchmark runs every scenario and checks all bounds. The test runs four scenarios and checks
//! only the guarantees that must hold no matter how slow the machine is.
#![allow(clippy::unwrap_used, reason = "tests")]

mod buffering;
pub mod demo;
mod drills;
pub mod installation;
mod load_generators;
mod measurements;
pub mod on_postgres;
mod quiet_service;
mod replay;
mod scenario;

pub use drills::drill;
pub use installation::{Installation, configuration};
pub use measurements::Figures;
pub use replay::{Intake, OverloadCause, ReplayParams, ReplayResult, capacity, replay, warm_up};
pub use scenario::{Failure, Pace, run};
