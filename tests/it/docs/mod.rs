//! Checks that the documentation matches the binary.

mod examples;
mod manual;
