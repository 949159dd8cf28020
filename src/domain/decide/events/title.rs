//! Keeps an incident's title accurate when a repeated trigger reports a different state.

use super::one_line;
use super::rules::RulesResult;
use crate::decide::draft::Draft;
use crate::event::Event;
use crate::event::rule::AmendedFields;
use crate::fact::Fact;
use crate::id::AlertPosition;

/// Copies this event's summary to the alert's summary and the incident's title. Does nothing if a user has changed
/// the title.
pub(super) fn update_from_event(draft: &mut Draft, at: AlertPosition, event: &Event, judged: &RulesResult) {
    let Some(summary) =
        judged.amended.summary.clone().or_else(|| Some(one_line(&event.digest.as_ref()?.summary)))
    else {
        return;
    };
    let Some((incident, alert)) = draft.state.alert(at) else { return };
    let is_renamed = at.index == 0 && *incident.title != *alert.summary();
    if is_renamed || *summary == *alert.summary() {
        return;
    }
    let before = alert.amended.as_deref().cloned().unwrap_or_default();
    let amended = Box::new(AmendedFields { summary: Some(summary), ..before });
    draft.flush_repeats(at.number);
    draft.emit(Fact::AlertAmended { number: at.number, alert: at.index, amended, at: draft.now });
}
