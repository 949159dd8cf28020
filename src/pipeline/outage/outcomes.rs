//! Keeps the latest send outcomes for messages that are in flight when an outage begins or ends. Such a message is
//! claimed in one state, and its outcome must be recorded in the other.

use std::collections::{BTreeMap, VecDeque};

use pd_base::time::Timestamp;
use pd_domain::notify::input::{AttemptOutcome, Input};
use pd_domain::notify::state::State;

use crate::notify::dispatcher::Outcome;

/// This exceeds the number of concurrent sends.
pub(super) const OUTCOMES_MAX: usize = 4096;

/// Oldest first.
#[derive(Default)]
pub(super) struct RecentOutcomes(VecDeque<Outcome>);

impl RecentOutcomes {
    pub(super) fn keep(&mut self, outcome: Outcome) {
        if self.0.len() == OUTCOMES_MAX {
            self.0.pop_front();
        }
        self.0.push_back(outcome);
    }

    /// Removes the outcomes for a local state, and returns them newest first.
    pub(super) fn take_current(&mut self, local: &State, now: Timestamp) -> Vec<Input> {
        // The claim of an unsent message may still arrive from a peer, and would otherwise have to expire.
        let (waiting, current) = self.0.drain(..).partition(|kept| {
            matches!(kept.outcome, AttemptOutcome::NotTried { .. })
                && kept.deadline > now
                && !kept.ids.iter().all(|id| local.notifications.contains_key(id))
        });
        self.0 = waiting;
        current.into_iter().rev().map(Input::from).collect()
    }

    /// Removes the outcomes of claims that recovery has renumbered, and returns them with the new IDs.
    pub(super) fn take_renumbered(&mut self, stored: &State) -> Vec<Input> {
        let claims =
            stored.open_claims().map(|claim| ((stored.original_id(claim.id), claim.deadline), claim.id));
        let new_ids: BTreeMap<_, _> = claims.filter(|((original, _), current)| original != current).collect();
        let mut renumbered = Vec::new();
        if new_ids.is_empty() {
            return renumbered;
        }
        for kept in &mut self.0 {
            let new_id = |id: &_| new_ids.get(&(*id, kept.deadline)).copied();
            let ids: Vec<_> = kept.ids.iter().filter_map(new_id).collect();
            if !ids.is_empty() {
                kept.ids.retain(|id| new_id(id).is_none());
                let mut outcome = kept.clone();
                outcome.ids = ids;
                renumbered.push(outcome.into());
            }
        }
        renumbered
    }
}
