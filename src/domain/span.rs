//! Spans of time, and operations on sorted lists of them.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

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
pub(super) fn intersects(one: &[Span], other: &[Span]) -> bool {
    let (mut i, mut j) = (0, 0);
    while let (Some(a), Some(b)) = (one.get(i), other.get(j)) {
        if !a.intersection(*b).is_empty() {
            return true;
        }
        if a.end <= b.end { i += 1 } else { j += 1 }
    }
    false
}

/// The part of this span that lies in `range`; `None`: none.
pub fn clip(span: Span, range: Span) -> Option<Span> {
    Some(span.intersection(range)).filter(|span| !span.is_empty())
}

/// Sorts spans, and joins those that touch.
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

    /// `end` is not after `start` if they have nothing in common.
    #[must_use]
    pub fn intersection(self, other: Span) -> Span {
        Span { start: self.start.max(other.start), end: self.end.min(other.end) }
    }

    pub fn is_empty(self) -> bool {
        self.end <= self.start
    }

    /// The part of time before, in or after `other` that contains `at`. Within it, either all or no instants are in
    /// `other`.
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
        /// Spans of whole milliseconds behave like sets of bits.
        #[test]
        fn they_are_sets(a in 0u32..65_536, b in 0u32..65_536) {
            let mut both = spans(a);
            both.extend(spans(b));
            proptest::prop_assert_eq!(merge_spans(both), spans(a | b));
            proptest::prop_assert_eq!(minus(&spans(a), &spans(b)), spans(a & !b));
            proptest::prop_assert_eq!(intersects(&spans(a), &spans(b)), a & b != 0);
        }
    }
}
