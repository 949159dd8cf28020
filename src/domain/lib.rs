//! The types and rules that decide who is paged. All of it is pure and synchronous: there is no I/O, clock or randomness, and
//! `now` is a parameter.
//!
//! The modules form layers. Each may import only those before it, as `tests/source/architecture.rs` checks.
//!
//! 1. Foundations: [`id`], [`span`], [`mod@format`] and [`object`].
//! 2. Entities, by feature: [`user`], [`access`], [`on_call`], [`event`], [`service`], [`incident`] with [`notification`], and
//!    [`system`].
//! 3. What the journals store: a [`command`] requests a change, and a [`fact`] records one.
//! 4. The [`state`] that the facts add up to, and [`query`] for questions about it.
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
