//! The way of an event, from its acceptance to a message that is ready to be sent, and the jobs that keep this running.
//!
//! It knows no notification provider and no REST, and accepts only Events API v2. It uses stores through their traits.
//!
//! Reading order: [`intake_journal`] and [`ingest`]; [`stage`], the loop in which [`incidents`] and [`notify`] run, which do not
//! know each other; [`purge`] with [`pacer`]; [`overload`]; [`buffer`] with [`outage`]; [`self_monitor`] and [`drill`].

pub mod buffer;
pub mod compiled;
pub mod drill;
pub mod incidents;
pub mod ingest;
pub mod intake_journal;
pub mod keyring;
pub mod notify;
pub mod outage;
pub mod overload;
pub mod pacer;
pub mod purge;
pub mod self_monitor;
pub mod stage;
