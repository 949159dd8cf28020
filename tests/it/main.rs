//! The integration tests that need only Rust and a C compiler. They share one binary, so that it is linked once.

mod api;
mod archive;
mod cli;
mod crash;
mod deliver;
mod docs;
mod e2e;
mod golden;
mod journal;
mod manual;
mod moving_in;
mod offline;
mod openapi;
mod production;
mod purge;
mod released;
mod retention;
mod rig;
mod seeds;
mod senders;
mod stage;
mod store;
mod team;
mod tui;
