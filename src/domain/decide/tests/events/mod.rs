//! Tests of the rules for events.

mod late_resolve;
mod orchestrations;
mod quarantine;
mod replay;
mod retried_events;
mod rules;
mod severity;
mod source_order;
