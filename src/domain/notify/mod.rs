//! The notify stage's state machine: planning, claims, retries and outcomes.
//!
//! Reading order: [`Fact`] and [`NotificationId`](crate::notification::id::NotificationId), [`limits`](crate::notification::limits), [`state`], `queue`, [`evolve()`], [`input`], [`decide`],
//! [`snapshot`].

pub mod decide;
mod evolve;
mod fact;
pub mod input;
mod legacy;
pub(crate) mod queue;
mod receivers;
pub mod snapshot;
pub mod state;
pub(crate) mod transfer;

pub use evolve::evolve;
pub use fact::{Fact, FactName};
pub use receivers::{FailingReceiver, ReceiverBacklog, merge_failures};
