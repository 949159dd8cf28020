//! Computes facts from the inputs and the current time. The computation is pure, and its result only takes effect
//! once the facts are durable.
//!
//! A batch is processed in three phases. The first phase handles all inputs other than capacity, in order of
//! arrival. The second handles claims that expired without an outcome, and pages that a slow provider is delaying.
//! The third handles capacity inputs. The work in the last two phases is limited by the [`Budget`].
//!
//! With this order, a notification that is due immediately is planned and claimed in one entry, and a notification
//! whose incident is acknowledged in the same batch is not claimed at all.

mod claims;
mod clock;
mod events;
mod messages;
mod outcomes;
mod pages;
mod retry;
mod slow_provider;
#[cfg(test)]
mod tests;

use pd_base::time::Timestamp;

use super::input::Input;
use super::state::State;
use super::{Fact, evolve};
use crate::format;
use crate::system::budget::{Budget, Metered};

#[derive(Clone, PartialEq, Debug)]
pub struct Decision {
    /// The facts to append, in order. May be empty.
    pub facts: Vec<Fact>,
    /// The state after these facts.
    pub state: State,
}

/// Number of notification IDs that count as one fact toward the budget. A list of this many IDs is about as large
/// as an average fact.
const IDS_PER_FACT: usize = 8;

/// Calls [`decide_within`] with the full budget.
pub fn decide(state: &State, inputs: &[Input], now: Timestamp) -> Decision {
    decide_within(state, inputs, now, Budget::FULL)
}

/// Decides a batch of inputs, followed by as much of the work that is due at `now` as the budget allows.
pub fn decide_within(state: &State, inputs: &[Input], now: Timestamp, budget: Budget) -> Decision {
    let mut draft = Draft { facts: Vec::new(), cost: 0, state: state.clone(), now, budget };
    if format::is_legacy(state.format) {
        draft.emit(Fact::FormatEnabled { format: format::PREVIOUS, at: now });
    }
    for input in inputs {
        match input {
            Input::Incidents(fact) => draft.incident_fact(fact),
            Input::Outcome { ids, process, deadline, outcome, jitter } => {
                let ids = draft.still_claimed(ids, *process, *deadline);
                draft.outcome(ids, outcome, *jitter);
            }
            Input::ProcessFailed { process } => draft.release_claims(*process),
            Input::Capacity { .. } | Input::CapacityFor { .. } => {}
        }
    }
    draft.end_earlier_epochs();
    if draft.state.earlier_epoch_notifications().next().is_some() {
        // Stop here, because notifications from an earlier epoch are still in the queues and must not be claimed.
        return Decision { facts: draft.facts, state: draft.state };
    }
    draft.expire_claims();
    draft.check_pages();
    for input in inputs {
        match input {
            Input::Capacity { process, channels, excluded: leaves } => {
                draft.claim(*process, channels, leaves)
            }
            Input::CapacityFor { process, channel, contacts, excluded: leaves } => {
                draft.claim_for(*process, *channel, contacts, leaves);
            }
            Input::Incidents(_) | Input::Outcome { .. } | Input::ProcessFailed { .. } => {}
        }
    }
    Decision { facts: draft.facts, state: draft.state }
}

/// A decision in progress: the facts so far, and the state after them.
struct Draft {
    facts: Vec<Fact>,
    cost: usize,
    state: State,
    now: Timestamp,
    budget: Budget,
}

impl Draft {
    fn emit(&mut self, fact: Fact) {
        self.cost += match &fact {
            Fact::NotificationsClaimed { ids, .. } => ids.len().div_ceil(IDS_PER_FACT),
            _ => 1,
        };
        evolve(&mut self.state, &fact);
        self.facts.push(fact);
    }
}

impl Metered for Draft {
    fn cost(&self) -> usize {
        self.cost
    }
}
