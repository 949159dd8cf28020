//! One test binary: it links once, and a filter by module name picks a part.

mod api;
mod architecture;
mod archive;
mod cassandra;
mod cli;
mod cluster;
mod crash;
mod datacenter;
mod deliver;
mod docs;
mod e2e;
mod golden;
mod journal;
mod limits;
mod moving_in;
mod offline;
mod purge;
mod released;
mod retention;
mod rig;
mod seeds;
mod senders;
mod stage;
mod store;
mod tui;
mod watch;
