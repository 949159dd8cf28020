//! Data types of the HTTP API: events, REST and status. No I/O, and no imports from other modules than `kind` and `fields`.

pub mod configuration;
pub mod event;
pub mod rest;
pub mod status;
pub mod stream;
pub mod tolerant;
pub mod webhook;
