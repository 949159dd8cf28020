//! Mock servers for external services. Each listens on its own port, fails as configured and records what it
//! receives.
//!
//! Each server runs on its own thread, so tests can use it with or without an async runtime. Dropping a server
//! stops it and closes its connections.

pub mod accounts;
pub mod every_channel;
pub mod gateway;
pub mod gateway_examples;
pub mod http;
mod json;
pub mod ntfy;
pub mod oidc;
pub mod proxy;
pub mod pushover;
pub mod relay;
mod server;
pub mod slack;
mod slack_socket;
pub mod slack_workspace;
pub mod smtp;
pub mod teams;
pub mod telegram;
pub mod twilio;
pub mod web_push;

use std::time::Duration;

/// Returns the timeout to configure for a channel. If the test expects the provider to hang, the timeout is short.
/// Otherwise, it is the longest that the Slack channel allows.
pub fn channel_timeout(hangs: bool) -> Duration {
    Duration::from_secs(if hangs { 2 } else { 8 })
}
