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
pub mod budget;
pub mod business_service;
pub mod change_event;
pub mod channel;
pub mod clock_step;
pub mod command;
pub mod conference_bridge;
mod consumed_facts;
pub mod cover;
pub mod credential;
pub mod cron;
pub mod dependency;
pub mod desired;
pub mod directions;
mod errors;
pub mod event;
pub mod expression;
pub mod format;
pub mod forward;
pub mod handoff;
pub mod heartbeat;
pub mod history;
pub mod id;
pub mod incident;
pub mod incident_event;
pub mod incidents;
pub mod involvement;
pub mod listing;
pub mod long_ids;
pub mod maintenance;
pub mod merged_source;
pub mod notice;
pub mod notify;
pub mod offboarding;
pub mod orchestration;
pub mod outage;
pub mod paged_levels;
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
pub mod status_update;
pub mod subscriber;
pub mod subscription;
pub mod support_hours;
pub mod tag;
pub mod team;
pub mod team_channel;
pub mod token;
pub mod triage;
pub mod unapplied;
pub mod unreached;
pub mod user;
pub mod vendor;
pub mod webhook;
