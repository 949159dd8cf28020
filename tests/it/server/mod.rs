//! Tests server startup, shutdown, TLS and supervision.

mod certificates;
mod config_check;
mod disk_and_clock;
mod doctor;
mod early_intake;
mod first_start;
mod keys;
mod lifecycle;
mod supervisor;
mod tls;
