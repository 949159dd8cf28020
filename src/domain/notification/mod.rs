//! Notifications: why they are sent, who receives them, and how people reply.

pub mod endpoint;
pub mod forward;
pub mod id;
pub mod incident_channel;
pub mod limits;
pub mod notice;
pub mod page;
pub mod progress;
pub mod purpose;
pub mod recipient;
pub mod reply;
pub mod team_channel;
pub mod webhook;
