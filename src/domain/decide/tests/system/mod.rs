//! Tests of the rules for the installation as a whole.

mod bounds;
mod clock;
mod concurrent_edits;
mod configuration;
mod indices;
mod last_resort_and_keys;
mod outages;
pub(crate) mod properties;
