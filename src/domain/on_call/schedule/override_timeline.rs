//! Indexes a schedule's overrides by time. Rendering a range looks up the active override at every shift boundary,
//! so lookups must be fast.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;

use super::{OnCall, OnCallSource, Override};
use crate::span::Span;

/// A sorted list of instants, each paired with the override that applies from that instant until the next one.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct OverrideTimeline(Vec<(Timestamp, Option<OnCall>)>);

impl OverrideTimeline {
    /// Builds the timeline. Where overrides overlap, the last one in `overrides` wins.
    pub(crate) fn new(overrides: &[Override]) -> Self {
        let non_empty = overrides.iter().enumerate().filter(|(_, entry)| entry.start < entry.end);
        let mut edges: Vec<(Timestamp, usize)> =
            non_empty.flat_map(|(n, entry)| [(entry.start, n), (entry.end, n)]).collect();
        edges.sort_unstable();
        let mut active: BTreeSet<usize> = BTreeSet::new();
        let mut timeline = Vec::with_capacity(edges.len());
        for simultaneous in edges.chunk_by(|one, other| one.0 == other.0) {
            for (_, n) in simultaneous {
                // Each override has two edges. The first activates it and the second deactivates it.
                if !active.remove(n) {
                    active.insert(*n);
                }
            }
            timeline.push((simultaneous[0].0, active.last().map(|n| on_call(&overrides[*n]))));
        }
        Self(timeline)
    }

    /// Returns the user that an override puts on call at `at`, and the span around `at` in which no override begins
    /// or ends.
    pub(crate) fn at(&self, at: Timestamp) -> (Span, Option<OnCall>) {
        let next = self.0.partition_point(|(edge, _)| *edge <= at);
        let end = self.0.get(next).map_or(Timestamp::MAX, |(edge, _)| *edge);
        match next.checked_sub(1).map(|index| self.0[index]) {
            Some((start, on_call)) => (Span { start, end }, on_call),
            None => (Span { start: Timestamp::MIN, end }, None),
        }
    }
}

pub(crate) fn on_call(entry: &Override) -> OnCall {
    OnCall {
        user: entry.user,
        by: OnCallSource::Override(entry.id),
        instead_of: None,
        although_absent: false,
    }
}
