//! Operations on rendered shifts.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{LayerId, OverrideId, UserId};
use crate::span::Span;

/// Joins consecutive shifts of one user, whatever puts them on call. This is for display.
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

/// The parts of `range` that these shifts do not cover. They must be in order.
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

/// The part of `range` that these shifts cover, from 0 to 100. They must lie in it and not overlap.
pub fn percentage(shifts: &[Shift], range: Span) -> f64 {
    let covered: Duration = shifts.iter().map(|shift| shift.span.end.since(shift.span.start)).sum();
    let all = range.end.since(range.start);
    if all.is_zero() { 0.0 } else { (covered.as_secs_f64() / all.as_secs_f64() * 100.0).min(100.0) }
}

/// A user who is on call, and why.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OnCall {
    pub user: UserId,
    pub by: OnCallSource,
    /// The user whose turn it is, if they are absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instead_of: Option<UserId>,
    /// Whether the user is absent, too, as nobody else is present.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub although_absent: bool,
}

/// What puts a user on call.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnCallSource {
    /// A turn in this layer.
    Layer(LayerId),
    Override(OverrideId),
}

/// A time for which a user is on call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Shift {
    pub span: Span,
    pub on_call: OnCall,
}
