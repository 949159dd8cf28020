//! The commands for services and their events.

pub(crate) mod business_service;
pub(crate) mod change_event;
pub(crate) mod condition;
pub(crate) mod event_args;
pub(crate) mod exec;
pub(crate) mod forward;
pub(crate) mod heartbeat;
pub(crate) mod ingest;
pub(crate) mod integration;
pub(crate) mod maintenance;
pub(crate) mod route;
pub(crate) mod rule;
pub(crate) mod sample_event;
pub(crate) mod service;
pub(crate) mod simulate;
pub(crate) mod webhook;
