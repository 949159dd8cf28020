//! Commands for services and their events.

pub mod business_service;
pub mod change_event;
pub mod condition;
pub mod event_args;
pub mod exec;
pub mod forward;
pub mod heartbeat;
pub mod ingest;
pub mod integration;
pub mod maintenance;
pub mod route;
pub mod rule;
pub mod sample_event;
pub mod service;
pub mod simulate;
pub mod webhook;
