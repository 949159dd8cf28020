//! Utilities shared by all other crates: time, randomness, text, addresses, files and configuration parsing.
//!
//! This crate knows nothing about incidents, stores or HTTP.

pub mod access;
pub mod address;
pub mod backoff;
pub mod clock;
pub mod config;
pub mod details;
pub mod disk;
pub mod encoding;
pub mod error_text;
pub mod fields;
pub mod ids;
pub mod integration;
pub mod kind;
pub mod latency_window;
pub mod lockfile;
pub mod mutants;
pub mod mutex;
pub mod platform;
pub mod recent;
pub mod text;
pub mod time;
pub mod triage;
pub mod zone;
