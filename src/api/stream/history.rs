//! Recent changes, kept for clients that reconnect. The history is limited by age, by its number of steps, and by
//! the number of objects that those steps refer to.

use std::collections::VecDeque;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::changes::Changes;

/// Without this limit, the history of a quiet server would grow for weeks.
const AGE_MAX: Duration = Duration::from_hours(24);
const STEPS_MAX: usize = 8_192;
/// Maximum number of object IDs across all steps. That many IDs take up a few megabytes.
const IDS_MAX: usize = 100_000;

/// A contiguous sequence of the most recent changes.
#[derive(Debug, Default)]
pub(super) struct ChangeHistory {
    steps: VecDeque<Step>,
    names: usize,
}

/// The changes made by the journal entries in a range of slots.
#[derive(Debug)]
struct Step {
    from: u64,
    /// The end of the range (exclusive).
    to: u64,
    changes: Changes,
    added_at: Timestamp,
}

impl ChangeHistory {
    /// Adds the changes made in the slots `from..to`. `from` must be where the previous step ended.
    pub(super) fn push(&mut self, from: u64, to: u64, changes: &Changes, now: Timestamp) {
        match self.steps.back_mut() {
            // If neither the new step nor the last one has any changes, merge them. On an idle system, most journal
            // entries only move cursors.
            Some(last) if changes.len() + last.changes.len() == 0 => last.to = to,
            _ => {
                self.names += changes.len();
                self.steps.push_back(Step { from, to, changes: changes.clone(), added_at: now });
            }
        }
        while self.is_over_limit(now) {
            self.names -= self.steps.pop_front().map_or(0, |step| step.changes.len());
        }
    }

    fn is_over_limit(&self, now: Timestamp) -> bool {
        // A client stays at one step until the next is added, so a step expires only when its successor is old.
        let Some(second) = self.steps.get(1) else { return false };
        self.steps.len() > STEPS_MAX || self.names > IDS_MAX || now.since(second.added_at) > AGE_MAX
    }

    /// Returns the changes from slot `next` onward, or `None` if that slot is too old or lies in the future.
    pub(super) fn since(&self, next: u64, now: u64) -> Option<Changes> {
        if next == now {
            return Some(Changes::default());
        }
        if next > now || self.steps.front().is_none_or(|oldest| oldest.from > next) {
            return None;
        }
        let mut changes = Changes::default();
        for step in self.steps.iter().filter(|step| step.to > next) {
            changes.extend(&step.changes);
        }
        Some(changes)
    }

    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use pd_domain::id::IncidentNumber;

    use super::*;

    const NOW: Timestamp = Timestamp::EPOCH;

    fn incident_changes(numbers: &[u64]) -> Changes {
        let incidents = numbers.iter().map(|number| IncidentNumber::new(*number)).collect();
        Changes { incidents, ..Changes::default() }
    }

    fn since(history: &ChangeHistory, next: u64, now: u64) -> Option<Vec<u64>> {
        Some(history.since(next, now)?.incidents.iter().map(|number| number.get()).collect())
    }

    #[test]
    fn history_returns_all_changes_after_a_given_position() {
        let mut history = ChangeHistory::default();
        history.push(10, 12, &incident_changes(&[1]), NOW);
        history.push(12, 13, &incident_changes(&[2]), NOW);
        history.push(13, 20, &incident_changes(&[]), NOW);
        history.push(20, 21, &incident_changes(&[1, 3]), NOW);
        for (next, expected) in [
            (9, None),
            (10, Some(vec![1, 2, 3])),
            // A position from another process may fall inside one of our steps. Err on the side of sending too many
            // changes.
            (11, Some(vec![1, 2, 3])),
            (12, Some(vec![1, 2, 3])),
            (13, Some(vec![1, 3])),
            (15, Some(vec![1, 3])),
            (20, Some(vec![1, 3])),
            (21, Some(vec![])),
            (22, None),
        ] {
            assert_eq!(since(&history, next, 21), expected, "{next}");
        }
        history.clear();
        assert_eq!((since(&history, 20, 21), since(&history, 21, 21)), (None, Some(vec![])));
    }

    #[test]
    fn oldest_steps_are_evicted_when_history_is_full() {
        let mut history = ChangeHistory::default();
        let steps = STEPS_MAX as u64;
        for n in 0..steps + 10 {
            history.push(n, n + 1, &incident_changes(&[n]), NOW);
        }
        let now = steps + 10;
        assert_eq!(since(&history, 9, now), None);
        assert_eq!(since(&history, 10, now).map(|all| all.len()), Some(STEPS_MAX));
        let many: Vec<u64> = (0..IDS_MAX as u64).collect();
        history.push(now, now + 1, &incident_changes(&many), NOW);
        assert_eq!(since(&history, now - 1, now + 1), None);
        assert_eq!(since(&history, now, now + 1).map(|all| all.len()), Some(IDS_MAX));
        assert_eq!((history.steps.len(), history.names), (1, IDS_MAX));
    }

    #[test]
    fn old_steps_expire_unless_they_were_recently_the_latest() {
        let mut history = ChangeHistory::default();
        history.push(0, 1, &incident_changes(&[1]), NOW);
        history.push(1, 2, &incident_changes(&[2]), NOW);
        history.push(2, 3, &incident_changes(&[3]), NOW.plus(2 * AGE_MAX));
        assert_eq!((since(&history, 0, 3), since(&history, 1, 3)), (None, Some(vec![2, 3])));
    }

    #[test]
    fn latest_change_wins_when_incident_is_both_archived_and_updated() {
        let mut changes = incident_changes(&[1, 2]);
        changes.extend(&Changes { archived: [IncidentNumber::new(1)].into(), ..Changes::default() });
        assert_eq!(
            (changes.incidents, changes.archived),
            ([IncidentNumber::new(2)].into(), [IncidentNumber::new(1)].into())
        );
        let mut changes = Changes { archived: [IncidentNumber::new(1)].into(), ..Changes::default() };
        changes.extend(&incident_changes(&[1]));
        assert_eq!((changes.len(), changes.archived.len()), (1, 0));
    }
}
