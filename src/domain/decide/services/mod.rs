//! Services, integrations, heartbeats and maintenance windows.

mod business_service;
pub(crate) mod dependency;
pub(crate) mod heartbeat;
pub(crate) mod heartbeat_pings;
pub(crate) mod integration;
pub(crate) mod maintenance;
pub(crate) mod service;
