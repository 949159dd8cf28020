//! Finds the periods in which all users in a layer are absent, and who stands in.

use super::resolved_schedule::ResolvedSchedule;
use crate::id::LayerId;
use crate::on_call::schedule::{OnCall, TIME_MAX, TIME_MIN};
use crate::span::Span;

/// A period in which a layer would be active, but all of its users are absent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LayerAbsence {
    pub span: Span,
    pub layer: LayerId,
    /// Who is on call instead. This is a user from a lower layer or, if no one is available there either, the
    /// scheduled user.
    pub stand_in: OnCall,
}

impl ResolvedSchedule<'_> {
    /// Returns the periods in `range` in which all users in a layer are absent, in order. Only the time since the
    /// schedule's last edit is considered.
    pub fn all_absent(&self, range: Span) -> Vec<LayerAbsence> {
        let range =
            range.intersection(Span { start: TIME_MIN, end: TIME_MAX }).intersection(self.current_span());
        let mut found: Vec<LayerAbsence> = Vec::new();
        if !self.has_absences(range) {
            return found;
        }
        let overriding = self.override_timeline();
        let mut now = range.start;
        while now < range.end {
            let (span, on_call, absent) = self.resolve_layers(overriding.at(now), now);
            let span = Span { start: now, end: span.end.min(range.end) };
            if let (Some(stand_in), Some(layer)) = (on_call, absent) {
                let continues = |last: &&mut LayerAbsence| {
                    (last.span.end, last.layer, last.stand_in) == (span.start, layer, stand_in)
                };
                match found.last_mut().filter(continues) {
                    Some(last) => last.span.end = span.end,
                    None => found.push(LayerAbsence { span, layer, stand_in }),
                }
            }
            now = span.end;
        }
        found
    }
}
