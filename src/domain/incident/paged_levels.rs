//! Tracks which policy levels an incident has paged, so that editing the policy never skips a responder.
//!
//! Levels are identified by their targets. Positions cannot be used because edits change them, and IDs cannot be
//! used because `pd apply` and Terraform do not preserve them.

use serde::{Deserialize, Serialize};

use crate::on_call::policy::{EscalationRule, Target};

/// The targets of the levels that were paged in the current round. A target on two levels is listed twice.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PagedLevels(Vec<Target>);

impl PagedLevels {
    /// Marks all levels up to `level` as paged. This includes the earlier levels because an escalation that starts
    /// at `level` skips them deliberately.
    pub(crate) fn up_to(rules: &[EscalationRule], level: u8) -> Self {
        Self(rules.iter().take(usize::from(level)).flat_map(|rule| &rule.targets).copied().collect())
    }

    /// Returns a copy in which `level` is also marked as paged. Levels that the policy no longer has are dropped.
    pub(crate) fn with(&self, rules: &[EscalationRule], level: u8) -> Self {
        let levels = (1..).zip(rules).zip(self.coverage(rules));
        let paged = levels.filter(|((position, _), is_paged)| *is_paged || *position == level);
        Self(paged.flat_map(|((_, rule), _)| &rule.targets).copied().collect())
    }

    /// Returns the number of levels before the first one that has not been paged.
    pub(crate) fn count_leading(&self, rules: &[EscalationRule]) -> u8 {
        let count = self.coverage(rules).into_iter().take_while(|is_paged| *is_paged).count();
        u8::try_from(count).unwrap_or(u8::MAX)
    }

    /// Returns, for each level, whether all of its targets were paged. Each paged target counts toward only one
    /// level.
    fn coverage(&self, rules: &[EscalationRule]) -> Vec<bool> {
        let mut unused = self.0.clone();
        let take_level = |rule: &EscalationRule| {
            let mut rest = unused.clone();
            for target in &rule.targets {
                let Some(index) = rest.iter().position(|paged| paged == target) else { return false };
                rest.swap_remove(index);
            }
            unused = rest;
            true
        };
        rules.iter().map(take_level).collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
