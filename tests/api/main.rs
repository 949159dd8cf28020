//! Tests the REST API without sockets. Requests go through the real router, and commands are decided by the real
//! domain logic against an in-memory state.
#![allow(clippy::unwrap_used, reason = "tests")]

mod access;
mod actions;
mod added_fields;
mod addresses;
mod analysis;
mod analytics;
mod as_code;
mod audit;
mod catalog;
mod chat;
mod client_compat;
mod configuration;
mod fixture;
mod incidents;
mod lists;
mod log_entries;
mod openapi;
mod orchestrations;
mod pagerduty_tools;
mod permission;
mod privacy;
mod replies;
mod rules;
mod schedules;
mod stream;
mod stubs;
mod team_permissions;
mod teams;
