//! Operations on lists of spans that are in order and do not touch.

use crate::schedule::Span;

/// The parts of `from` that lie in none of `without`. Both must be in order and not touch.
pub(crate) fn minus(from: &[Span], without: &[Span]) -> Vec<Span> {
    let mut left = Vec::new();
    let mut next = 0;
    for span in from {
        let mut start = span.start;
        while let Some(hole) = without.get(next).filter(|hole| hole.end <= start) {
            debug_assert!(!hole.is_empty(), "lists of spans have no empty ones");
            next += 1;
        }
        for hole in without[next..].iter().take_while(|hole| hole.start < span.end) {
            if hole.start > start {
                left.push(Span { start, end: hole.start });
            }
            start = start.max(hole.end);
        }
        if start < span.end {
            left.push(Span { start, end: span.end });
        }
    }
    left
}

/// Whether they overlap anywhere. Both must be in order and not touch.
pub(super) fn meet(one: &[Span], other: &[Span]) -> bool {
    let (mut i, mut j) = (0, 0);
    while let (Some(a), Some(b)) = (one.get(i), other.get(j)) {
        if !a.intersection(*b).is_empty() {
            return true;
        }
        if a.end <= b.end { i += 1 } else { j += 1 }
    }
    false
}

#[cfg(test)]
mod tests {
    use pd_base::time::Timestamp;

    use super::*;
    use crate::schedule::absence::merge_spans;

    fn spans(bits: u32) -> Vec<Span> {
        let at = |n: u32| Timestamp::from_millis(i64::from(n));
        merge_spans(
            (0..16).filter(|n| bits & (1 << n) != 0).map(|n| Span { start: at(n), end: at(n + 1) }).collect(),
        )
    }

    proptest::proptest! {
        /// Spans of whole milliseconds behave like sets of bits.
        #[test]
        fn they_are_sets(a in 0u32..65_536, b in 0u32..65_536) {
            let mut both = spans(a);
            both.extend(spans(b));
            proptest::prop_assert_eq!(merge_spans(both), spans(a | b));
            proptest::prop_assert_eq!(minus(&spans(a), &spans(b)), spans(a & !b));
            proptest::prop_assert_eq!(meet(&spans(a), &spans(b)), a & b != 0);
        }
    }
}
