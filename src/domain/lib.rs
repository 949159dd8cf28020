//! The types and rules that decide who is paged. This crate is pure and synchronous: it has no I/O, clock or
//! randomness, and `now` is always a parameter.
//!
//! The modules form layers, and each may import only from earlier layers. `tests/source/architecture.rs` enforces
//! this.
//!
//! 1. Foundations: [`id`], [`span`], [`mod@format`] and [`object`].
//! 2. Entities, by feature: [`user`], [`access`], [`on_call`], [`event`], [`service`], [`incident`] with [`notification`], and
//!    [`system`].
//! 3. Journal contents: a [`command`] requests a change, and a [`fact`] records one.
//! 4. The [`state`] that is built from the facts, and [`query`] for read-only questions about it.
//! 5. The rules. [`decide`] turns inputs into facts, and [`evolve`] applies facts to the state. [`notify`] is the second state
//!    machine, which turns pages into messages.
//! 6. [`analysis`] checks, explains and reports, using both state machines.

pub mod access;
pub mod analysis;
pub mod command;
pub mod decide;
pub mod event;
pub mod evolve;
pub mod fact;
pub mod format;
pub mod id;
pub mod incident;
mod map_diff;
pub mod notification;
pub mod notify;
pub mod object;
pub mod on_call;
pub mod query;
pub mod service;
pub mod span;
pub mod state;
pub mod system;
pub mod user;
