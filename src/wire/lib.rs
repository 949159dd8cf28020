//! The endpoints and data types of the HTTP API, shared by the server and its clients.
//!
//! This crate has no business logic and no I/O, so that a change to the domain cannot change the API unnoticed.

pub mod buffer;
pub mod configuration;
mod empty;
pub mod endpoint;
pub mod endpoints;
pub mod event;
pub mod openapi;
pub mod param;
pub mod rest;
pub mod status;
pub mod stream;
pub mod tolerant;
pub mod webhook;
