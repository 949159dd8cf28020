//! Sizes the next batch so that its entry is likely to fit.

use pd_store::journal::ENTRY_BYTES_MAX;

/// Target entry size under load.
const ENTRY_BYTES_TARGET: usize = ENTRY_BYTES_MAX / 4 * 3;

/// Returns the input limit for the next batch. The limit grows from `limit`, but is capped at the number of inputs
/// that are likely to fit in an entry. The cap avoids wasting work on a batch whose entry turns out to be too
/// large.
pub(super) fn grown(limit: usize, inputs: usize, bytes: usize) -> usize {
    let grown = limit + limit / 4 + 1;
    // An entry with only timers gives no information about the size of inputs.
    if inputs == 0 || bytes < ENTRY_BYTES_TARGET / 4 {
        return grown;
    }
    grown.min((inputs.saturating_mul(ENTRY_BYTES_TARGET) / bytes).max(1))
}

/// Returns the fact budget to use after an entry of `bytes` bytes. The budget doubles as long as an entry of twice
/// that size would fit comfortably.
pub(super) fn grown_budget(facts: usize, bytes: usize, bytes_max: usize) -> usize {
    if bytes * 2 <= bytes_max / 4 * 3 { facts * 2 + 1 } else { facts.max(1) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_grows_until_entries_reach_target_size() {
        assert_eq!(grown(100, 100, 1000), 126);
        assert_eq!(grown(100, 0, ENTRY_BYTES_MAX), 126, "an entry with only timers should not cap the limit");
        assert_eq!(grown(1000, 1000, ENTRY_BYTES_TARGET), 1000);
        assert_eq!(grown(1000, 1000, ENTRY_BYTES_TARGET * 2), 500);
        assert_eq!(grown(1, 1, ENTRY_BYTES_MAX * 4), 1);
    }
}
