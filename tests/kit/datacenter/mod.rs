//! Three real servers, each beside one datacenter of the five nodes: what they promise while various things fail.
//!
//! The benchmark `datacenter` runs every scenario and checks all bounds; the test here runs four, and checks only what
//! must never happen, however slow the machine is.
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
