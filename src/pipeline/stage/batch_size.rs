//! How many inputs the next entry takes.

use pd_store::journal::ENTRY_BYTES_MAX;

/// Size of an entry to aim at under load.
const ENTRY_BYTES_TARGET: usize = ENTRY_BYTES_MAX / 4 * 3;

/// The next limit: higher than this one, but no more than is likely to fit into an entry. An entry that turns out too
/// large is decided in vain.
pub(super) fn grown(limit: usize, inputs: usize, bytes: usize) -> usize {
    let grown = limit + limit / 4 + 1;
    // Timers say nothing about the size of inputs.
    if inputs == 0 || bytes < ENTRY_BYTES_TARGET / 4 {
        return grown;
    }
    grown.min((inputs.saturating_mul(ENTRY_BYTES_TARGET) / bytes).max(1))
}

/// The budget after an entry of this size. It doubles as long as twice the size would fit comfortably.
pub(super) fn grown_budget(facts: usize, bytes: usize, bytes_max: usize) -> usize {
    if bytes * 2 <= bytes_max / 4 * 3 { facts * 2 + 1 } else { facts.max(1) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grows_while_entries_are_small_and_aims_at_what_fits() {
        assert_eq!(grown(100, 100, 1000), 126);
        assert_eq!(grown(100, 0, ENTRY_BYTES_MAX), 126, "timers alone");
        assert_eq!(grown(1000, 1000, ENTRY_BYTES_TARGET), 1000);
        assert_eq!(grown(1000, 1000, ENTRY_BYTES_TARGET * 2), 500);
        assert_eq!(grown(1, 1, ENTRY_BYTES_MAX * 4), 1);
    }
}
