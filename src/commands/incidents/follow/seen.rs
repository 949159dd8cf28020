//! Ids of what was already shown, so that a repeated update is not shown twice.

use std::collections::{BTreeSet, VecDeque};

/// Maximum number of remembered ids.
const IDS_MAX: usize = 20_000;

/// The latest ids that were shown.
#[derive(Debug, Default)]
pub(crate) struct SeenIds {
    ids: BTreeSet<String>,
    order: VecDeque<String>,
}

impl SeenIds {
    /// Remembers an id; returns whether it is new.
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
    fn remembers_the_latest() {
        let mut seen = SeenIds::default();
        assert!(seen.add("a") && seen.add("b") && !seen.add("a"));
        for n in 0..IDS_MAX {
            assert!(seen.add(&n.to_string()));
        }
        assert!(!seen.add("5") && seen.add("a"));
        assert_eq!((seen.ids.len(), seen.order.len()), (IDS_MAX, IDS_MAX));
    }
}
