//! Tests of the rules: scripted scenarios with their expected results, and properties over random inputs.
#![allow(clippy::unwrap_used, reason = "tests")]

mod acknowledgement;
mod administrators;
mod answers;
mod away;
mod both_stages;
mod combinations;
mod commands;
mod configuration;
mod contact_methods;
mod conversations;
mod cover;
mod events;
mod heartbeats;
mod indices;
mod notices;
mod offboarding;
mod page_outcome;
mod production;
mod properties;
mod responders;
mod retried_events;
mod rules;
mod scenarios;
mod schedules;
pub(crate) mod script;
mod script_facts;
mod script_steps;
mod sender_order;
mod severity;
mod sign_in;
mod undo;
mod undo_at_once;
mod undo_override;
mod windows;
pub(crate) mod world;
