//! Tests of the stage loop, using the in-memory store and a virtual clock that skips every wait.

mod bounds;
mod counting_stage;
mod crash;
mod divergence;
mod exclusive;
mod fixture;
mod fleet;
mod idle;
mod incident_rules;
mod intake;
mod multi_process;
mod poison;
mod queue_limit;
mod race;
mod rate;
mod recent_events;
mod restored_store;
mod takeover;
