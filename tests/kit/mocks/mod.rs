//! Mock servers for the outside world: they run on their own ports, fail as configured and record what they get.
//!
//! Each has its own thread, so that tests with and without a runtime can use them. Dropping one stops it and closes its
//! connections.

pub mod accounts;
pub mod every_channel;
pub mod gateway;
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
pub mod smtp;
pub mod teams;
pub mod telegram;
pub mod twilio;
pub mod web_push;
