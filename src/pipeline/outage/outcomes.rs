//! Keeps the latest send outcomes for messages that are in flight when an outage begins or ends. Such a message is
//! claimed in one state, and its outcome must be recorded in the other.

use std::collections::{BTreeMap, VecDeque};

use pd_domain::notification::id::NotificationId;
use pd_domain::notify::input::Input;
use pd_domain::notify::state::State;

/// This exceeds the number of concurrent sends.
pub(super) const OUTCOMES_MAX: usize = 4096;

/// Oldest first.
#[derive(Default)]
pub(super) struct RecentOutcomes(VecDeque<Kept>);

struct Kept {
    outcome: Input,
    /// The attempt that the outcome belongs to, if it was claimed in the database.
    attempts: BTreeMap<NotificationId, u32>,
}

impl RecentOutcomes {
    /// `stored` is the database's state, or `None` during an outage.
    pub(super) fn keep(&mut self, outcome: Input, stored: Option<&State>) {
        let Input::Outcome { ids, .. } = &outcome else { return self.push(outcome, BTreeMap::new()) };
        let attempts =
            ids.iter().filter_map(|id| Some((*id, stored?.notifications.get(id)?.attempts))).collect();
        self.push(outcome, attempts);
    }

    fn push(&mut self, outcome: Input, attempts: BTreeMap<NotificationId, u32>) {
        if self.0.len() == OUTCOMES_MAX {
            self.0.pop_front();
        }
        self.0.push_back(Kept { outcome, attempts });
    }

    /// Removes all outcomes, and returns them newest first. Those of earlier attempts are left out, because they
    /// would end the attempt in progress.
    pub(super) fn take_current(&mut self, local: &State) -> Vec<Input> {
        let is_current = |kept: &Kept| {
            kept.attempts.iter().all(|(id, attempts)| {
                local.notifications.get(id).is_none_or(|open| open.attempts <= *attempts)
            })
        };
        self.0.drain(..).rev().filter(is_current).map(|kept| kept.outcome).collect()
    }

    /// Removes the outcomes of claims that recovery has renumbered, and returns them with the new IDs.
    pub(super) fn take_renumbered(&mut self, stored: &State) -> Vec<Input> {
        let claims = stored.open_claims().map(|claim| (stored.original_id(claim.id), claim.id));
        let new_ids: BTreeMap<_, _> = claims.filter(|(original, current)| original != current).collect();
        let mut renumbered = Vec::new();
        if new_ids.is_empty() {
            return renumbered;
        }
        for kept in &mut self.0 {
            if !matches!(&kept.outcome, Input::Outcome { ids, .. } if ids.iter().any(|id| new_ids.contains_key(id)))
            {
                continue;
            }
            let mut outcome = kept.outcome.clone();
            if let (Input::Outcome { ids: old, .. }, Input::Outcome { ids: new, .. }) =
                (&mut kept.outcome, &mut outcome)
            {
                *new = old.iter().filter_map(|id| new_ids.get(id).copied()).collect();
                old.retain(|id| !new_ids.contains_key(id));
                renumbered.push(outcome);
            }
        }
        renumbered
    }
}
