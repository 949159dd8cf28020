//! Data types of the HTTP API, as the server writes them and its clients read them.
//!
//! It knows no rules and no I/O, so that a change of the domain cannot change the API unnoticed.

pub mod configuration;
pub mod event;
pub mod rest;
pub mod status;
pub mod stream;
pub mod tolerant;
pub mod webhook;
