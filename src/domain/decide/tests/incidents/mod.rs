//! Tests of the rules for incident commands.

mod acknowledgement;
mod auto_resolve;
mod channels;
mod combinations;
pub(crate) mod commands;
mod major_incidents;
mod merged_holds;
mod responders;
mod scenarios;
mod undo;
mod undo_properties;
