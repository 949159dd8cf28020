//! The endpoints and data types of the HTTP API, shared by the server and its clients.
//!
//! This crate has no business logic and no I/O. Its types are separate from the domain types, so that a change to
//! the domain cannot accidentally change the API.

pub mod buffer;
pub mod configuration;
mod empty;
pub mod endpoint;
pub mod endpoints;
pub mod event;
pub mod name_match;
pub mod openapi;
pub mod param;
pub mod rest;
pub mod status;
pub mod stream;
pub mod tolerant;
pub mod webhook;
