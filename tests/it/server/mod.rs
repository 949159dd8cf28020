//! Tests server startup, shutdown, TLS, supervision and self-monitoring.

mod certificates;
mod config_check;
mod disk_and_clock;
mod doctor;
mod drills;
mod early_intake;
mod first_start;
mod keys;
mod lifecycle;
mod self_monitoring;
mod supervisor;
mod tls;
