//! Limits how much work one decision does, so that its facts fit in a journal entry.
//!
//! Any rule whose work grows with the state (due timers, expired claims, a backlog) must run through [`Budget`] and
//! leave the rest for the next decision. The stage loop measures each entry, and decides again with a smaller
//! budget if the entry is too large. Rules therefore do not need to estimate the size of their own output.

use pd_base::mutants::{self, Mutant};

use crate::notification::limits::BUNDLE_MAX;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Budget {
    /// The maximum number of facts for each kind of work. Work stops after the step that reaches this limit. If the
    /// limit is 0, a decision processes only its inputs.
    pub facts: usize,
    /// Maximum number of notifications in one message.
    pub bundle_max: usize,
}

/// A decision in progress.
pub(crate) trait Metered {
    /// The number of facts so far. A large fact may count as several.
    fn cost(&self) -> usize;
}

impl Budget {
    pub const FULL: Self = Self { facts: 2048, bundle_max: BUNDLE_MAX };

    /// Calls `step` until the budget is spent, or until it returns false because no work is left.
    pub(crate) fn repeat<D: Metered>(self, draft: &mut D, mut step: impl FnMut(&mut D) -> bool) {
        let mut spent = 0;
        while spent < self.facts || mutants::is(Mutant::BudgetIgnored) {
            let before = draft.cost();
            if !step(draft) {
                return;
            }
            spent += draft.cost().saturating_sub(before).max(1);
        }
    }

    /// Calls `step` for each item until the budget is spent. The remaining items stay in the iterator.
    pub(crate) fn for_each<D: Metered, T>(
        self,
        draft: &mut D,
        mut items: impl Iterator<Item = T>,
        mut step: impl FnMut(&mut D, T),
    ) {
        self.repeat(draft, |draft| {
            let Some(item) = items.next() else { return false };
            step(draft, item);
            true
        });
    }
}
