//! The stage loop on the store in memory, with a virtual clock that skips every wait.

mod agree;
mod bounds;
mod counting_stage;
mod crash;
mod door;
mod exclusive;
mod fixture;
mod fleet;
mod poison;
mod queue_limit;
mod quiet;
mod race;
mod rate;
mod real;
mod recent_events;
mod restored_store;
mod takeover;
mod together;
