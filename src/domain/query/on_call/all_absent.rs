//! When all users of a layer are absent, and who stands in.

use super::resolved_schedule::ResolvedSchedule;
use crate::id::LayerId;
use crate::on_call::schedule::{OnCall, TIME_MAX, TIME_MIN};
use crate::span::Span;

/// A time in which a layer would serve, but all of its users are absent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LayerAbsence {
    pub span: Span,
    pub layer: LayerId,
    /// Who is on call instead: a user of a lower layer or, if nobody is present there either, the one whose turn it is.
    pub stand_in: OnCall,
}

impl ResolvedSchedule<'_> {
    /// All such times in a range, in order, since the last edit.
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
            if let (Some(stands_in), Some(layer)) = (on_call, absent) {
                let goes_on = |last: &&mut LayerAbsence| {
                    (last.span.end, last.layer, last.stand_in) == (span.start, layer, stands_in)
                };
                match found.last_mut().filter(goes_on) {
                    Some(last) => last.span.end = span.end,
                    None => found.push(LayerAbsence { span, layer, stand_in: stands_in }),
                }
            }
            now = span.end;
        }
        found
    }
}
