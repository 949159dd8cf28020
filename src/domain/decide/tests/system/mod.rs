//! Tests of the rules for the installation as a whole.

mod clock;
mod configuration;
mod indices;
mod production;
pub(crate) mod properties;
