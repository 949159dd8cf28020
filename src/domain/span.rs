//! Spans of time, and operations on sorted lists of them.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

/// Returns the parts of `from` that are not covered by `without`. Each list must be sorted, and its spans must not
/// touch or overlap.
pub(crate) fn minus(from: &[Span], without: &[Span]) -> Vec<Span> {
    let mut remaining = Vec::new();
    let mut next = 0;
    for span in from {
        let mut start = span.start;
        while let Some(hole) = without.get(next).filter(|hole| hole.end <= start) {
            debug_assert!(!hole.is_empty(), "lists of spans have no empty ones");
            next += 1;
        }
        for hole in without[next..].iter().take_while(|hole| hole.start < span.end) {
            if hole.start > start {
                remaining.push(Span { start, end: hole.start });
            }
            start = start.max(hole.end);
        }
        if start < span.end {
            remaining.push(Span { start, end: span.end });
        }
    }
    remaining
}

/// Whether any span in `one` overlaps any span in `other`. Each list must be sorted, and its spans must not touch
/// or overlap.
pub(super) fn intersects(one: &[Span], other: &[Span]) -> bool {
    let mut i = 0;
    let mut j = 0;
    while let (Some(a), Some(b)) = (one.get(i), other.get(j)) {
        if !a.intersection(*b).is_empty() {
            return true;
        }
        if a.end <= b.end { i += 1 } else { j += 1 }
    }
    false
}

/// Returns the part of `span` that lies within `range`, or `None` if they do not overlap.
pub fn clip(span: Span, range: Span) -> Option<Span> {
    Some(span.intersection(range)).filter(|span| !span.is_empty())
}

/// Sorts spans, and merges those that touch or overlap.
pub fn merge_spans(mut spans: Vec<Span>) -> Vec<Span> {
    spans.retain(|span| !span.is_empty());
    spans.sort_unstable();
    let mut joined: Vec<Span> = Vec::with_capacity(spans.len());
    for span in spans {
        match joined.last_mut() {
            Some(last) if span.start <= last.end => last.end = last.end.max(span.end),
            _ => joined.push(span),
        }
    }
    joined
}

/// A half-open interval of time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Span {
    /// Inclusive.
    pub start: Timestamp,
    /// Exclusive.
    pub end: Timestamp,
}

impl Span {
    /// All of time.
    pub const ALWAYS: Span = Span { start: Timestamp::MIN, end: Timestamp::MAX };

    pub fn contains(self, at: Timestamp) -> bool {
        self.start <= at && at < self.end
    }

    /// Returns the overlap of two spans. The result is empty if they do not overlap.
    #[must_use]
    pub fn intersection(self, other: Span) -> Span {
        Span { start: self.start.max(other.start), end: self.end.min(other.end) }
    }

    pub fn is_empty(self) -> bool {
        self.end <= self.start
    }

    /// Returns the largest span that contains `at` and lies entirely inside or entirely outside `other`.
    #[must_use]
    pub(crate) fn around(at: Timestamp, other: Span) -> Span {
        if other.is_empty() {
            Span::ALWAYS
        } else if at < other.start {
            Span { start: Timestamp::MIN, end: other.start }
        } else if at < other.end {
            other
        } else {
            Span { start: other.end, end: Timestamp::MAX }
        }
    }
}

#[cfg(test)]
mod tests {
    use pd_base::time::Timestamp;

    use super::*;
    use crate::span::merge_spans;

    fn spans(bits: u32) -> Vec<Span> {
        let at = |n: u32| Timestamp::from_millis(i64::from(n));
        merge_spans(
            (0..16).filter(|n| bits & (1 << n) != 0).map(|n| Span { start: at(n), end: at(n + 1) }).collect(),
        )
    }

    proptest::proptest! {
        /// Checks the span operations against a model in which a list of spans is a bit set, with one bit per
        /// millisecond.
        #[test]
        fn span_operations_agree_with_set_operations(a in 0u32..65_536, b in 0u32..65_536) {
            let mut both = spans(a);
            both.extend(spans(b));
            proptest::prop_assert_eq!(merge_spans(both), spans(a | b));
            proptest::prop_assert_eq!(minus(&spans(a), &spans(b)), spans(a & !b));
            proptest::prop_assert_eq!(intersects(&spans(a), &spans(b)), a & b != 0);
        }
    }
}
