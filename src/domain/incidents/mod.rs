//! The rules of incidents: `decide` turns inputs into facts, `evolve` turns facts into state.
//!
//! Reading order: [`fact`], [`input`], [`state`], then [`evolve()`](evolve::evolve) and [`decide()`](decide::decide), and
//! [`snapshot`].

pub mod decide;
pub mod evolve;
pub mod fact;
pub mod input;
pub mod moved_shifts;
pub mod oncall;
mod shared_alerts;
pub mod snapshot;
pub mod state;
pub mod table;

#[cfg(test)]
pub(crate) mod tests;
