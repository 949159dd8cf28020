//! Handles informational messages, replies, contact method health, and event subscribers (team channels, webhooks
//! and forwards).

pub(crate) mod contact_health;
pub(crate) mod forward;
pub(crate) mod information;
pub(crate) mod publish;
pub(crate) mod reply;
mod team_channel;
mod webhook;
