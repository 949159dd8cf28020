//! Tests for the test kit itself.

mod replay_benchmark;
mod waiting;
