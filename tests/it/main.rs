//! The integration tests that need only Rust and a C compiler. They share one binary, so that it is linked once.

mod cli;
mod crash;
mod deliver;
mod docs;
mod e2e;
mod manual;
mod moving_in;
mod production;
mod released;
mod retention;
mod rig;
mod senders;
mod store;
mod team;
mod tui;
