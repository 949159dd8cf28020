//! Tests of the rules for heartbeats and maintenance windows.

mod heartbeats;
mod windows;
