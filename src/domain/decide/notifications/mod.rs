//! Messages other than pages, replies to messages, and the objects that subscribe to events.

pub(crate) mod contact_health;
pub(crate) mod forward;
pub(crate) mod information;
pub(crate) mod publish;
pub(crate) mod reply;
mod team_channel;
mod webhook;
