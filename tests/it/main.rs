//! Tests that run the real binary, grouped by feature. They are compiled into a single executable to save link
//! time.
#![allow(clippy::unwrap_used, reason = "tests")]

mod access;
mod chat;
mod cli;
mod configuration;
mod docs;
mod import;
mod incidents;
mod monitoring;
mod notifications;
mod on_call;
mod overload;
mod reports;
mod server;
mod sources;
mod storage;
mod support;
mod tui;
mod web_app;
