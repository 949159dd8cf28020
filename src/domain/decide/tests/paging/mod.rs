//! Tests of the rules for paging and escalation.

mod delivery_failures;
pub(crate) mod page_outcome;
mod policy_edits;
mod team_targets;
mod unreached;
