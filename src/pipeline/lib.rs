//! The pipeline that turns an accepted event into a notification that is ready to send, and the background jobs
//! that keep it running.
//!
//! This crate knows nothing about notification providers or the REST API, and accepts only Events API v2. It
//! accesses stores through their traits.
//!
//! Suggested reading order:
//!
//! 1. [`intake_journal`] and [`ingest`].
//! 2. [`stage`], the loop that runs [`incidents`] and [`notify`]. These two do not depend on each other.
//! 3. [`purge`] and [`pacer`].
//! 4. [`overload`].
//! 5. [`peers`], [`buffer`] and [`outage`].
//! 6. [`self_monitor`] and [`drill`].

pub mod buffer;
pub mod compiled;
pub mod drill;
pub mod fact_cache;
pub mod incidents;
pub mod ingest;
pub mod intake_journal;
pub mod keyring;
pub mod notify;
mod ordered_watch;
pub mod outage;
pub mod overload;
pub mod pacer;
pub mod peers;
pub mod purge;
pub mod self_monitor;
pub mod stage;
