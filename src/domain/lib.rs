//! Types, facts and rules: whatever decides who is paged. It is pure and synchronous: `now` is a parameter, and it knows no
//! I/O, no clock, no randomness, no store and no form of the API.
//!
//! Reading order: [`id`]; the types ([`event`], [`user`] with [`channel`], [`service`], [`policy`], [`schedule`],
//! [`incident`], [`rule`]); commands ([`command`], and [`desired`] for configuration as files hold it); the two state
//! machines, [`incidents`] and [`notify`]; and [`analysis`], which uses both.

pub mod access;
pub mod action;
pub mod activity;
pub mod analysis;
pub mod answer;
pub mod audit;
pub mod change_event;
pub mod channel;
pub mod command;
mod consumed_facts;
pub mod cover;
pub mod cron;
pub mod desired;
pub mod directions;
mod errors;
pub mod event;
pub mod expression;
pub mod format;
pub mod forward;
pub mod handoff;
pub mod heartbeat;
pub mod id;
pub mod incident;
pub mod incident_event;
pub mod incidents;
pub mod listing;
pub mod maintenance;
pub mod notice;
pub mod notify;
pub mod offboarding;
pub mod policy;
pub mod privacy;
pub mod purpose;
pub mod recipient;
pub mod responder;
pub mod rule;
pub mod schedule;
pub mod sealed;
pub mod sender_order;
pub mod service;
pub mod shift_notice;
pub mod sign_in;
pub mod subscriber;
pub mod subscription;
pub mod support_hours;
pub mod team;
pub mod team_channel;
pub mod token;
pub mod unapplied;
pub mod user;
pub mod webhook;
