//! Operations on rendered shifts.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{LayerId, OverrideId, UserId};
use crate::span::Span;

/// Merges a user's consecutive shifts for display, regardless of which layer or override they come from.
pub fn join_by_user(shifts: &[Shift]) -> Vec<(Span, UserId)> {
    let mut entries: Vec<(Span, UserId)> = Vec::with_capacity(shifts.len());
    for shift in shifts {
        match entries.last_mut() {
            Some((span, user)) if *user == shift.on_call.user && span.end == shift.span.start => {
                span.end = shift.span.end;
            }
            _ => entries.push((shift.span, shift.on_call.user)),
        }
    }
    entries
}

/// Returns the parts of `range` that `shifts` do not cover. The shifts must be in order.
pub fn gaps(shifts: &[Shift], range: Span) -> Vec<Span> {
    let mut gaps = Vec::new();
    let mut from = range.start;
    for shift in shifts {
        if shift.span.start > from {
            gaps.push(Span { start: from, end: shift.span.start });
        }
        from = from.max(shift.span.end);
    }
    if from < range.end {
        gaps.push(Span { start: from, end: range.end });
    }
    gaps
}

/// Returns the percentage of `range` that `shifts` cover, from 0 to 100. The shifts must lie within `range` and
/// must not overlap.
pub fn percentage(shifts: &[Shift], range: Span) -> f64 {
    let covered: Duration = shifts.iter().map(|shift| shift.span.end.since(shift.span.start)).sum();
    let total = range.end.since(range.start);
    if total.is_zero() { 0.0 } else { (covered.as_secs_f64() / total.as_secs_f64() * 100.0).min(100.0) }
}

/// A user who is on call, and why.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OnCall {
    pub user: UserId,
    pub by: OnCallSource,
    /// The scheduled user, if they are absent and `user` stands in for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instead_of: Option<UserId>,
    /// Whether `user` is on call despite being absent, because no one else is available.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub although_absent: bool,
}

/// The layer or override that puts a user on call.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnCallSource {
    /// A regular shift in this layer's rotation.
    Layer(LayerId),
    Override(OverrideId),
}

/// A period during which a user is on call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Shift {
    pub span: Span,
    pub on_call: OnCall,
}
