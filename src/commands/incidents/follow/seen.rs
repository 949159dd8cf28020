//! Tracks which IDs have been shown, so that a repeated update is not shown twice.

use std::collections::{BTreeSet, VecDeque};

/// Maximum number of IDs to remember.
const IDS_MAX: usize = 20_000;

/// A bounded set of the most recently shown IDs.
#[derive(Debug, Default)]
pub(crate) struct SeenIds {
    ids: BTreeSet<String>,
    order: VecDeque<String>,
}

impl SeenIds {
    /// Records an ID and returns whether it is new.
    pub(crate) fn add(&mut self, id: &str) -> bool {
        if !self.ids.insert(id.to_owned()) {
            return false;
        }
        self.order.push_back(id.to_owned());
        if self.order.len() > IDS_MAX {
            self.order.pop_front().inspect(|oldest| _ = self.ids.remove(oldest));
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_ids_are_evicted_at_capacity() {
        let mut seen = SeenIds::default();
        assert!(seen.add("a") && seen.add("b") && !seen.add("a"));
        for n in 0..IDS_MAX {
            assert!(seen.add(&n.to_string()));
        }
        assert!(!seen.add("5") && seen.add("a"));
        assert_eq!((seen.ids.len(), seen.order.len()), (IDS_MAX, IDS_MAX));
    }
}
