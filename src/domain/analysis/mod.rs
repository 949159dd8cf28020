//! Analysis: whether policies always reach someone, whom an event would page, and why users were or were not paged.
//!
//! - [`check()`](check::check) examines a future time range, one interval between schedule changes at a time.
//! - [`simulate()`](simulation::simulate) runs an event through both state machines, on a copy of the state.
//! - [`explain()`](explanation::explain) interprets an incident's timeline for each user.

pub mod check;
pub mod conflicts;
pub mod explanation;
mod level;
mod not_paged;
pub mod report;
pub mod simulation;
pub mod summary;

#[cfg(test)]
mod tests;
