//! Records change events, and lists them in the timelines of incidents that open afterward.

use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use crate::decide::draft::Draft;
use crate::event::change_event::{ChangeEvent, IncomingChange};
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::query::incidents::related_changes::related;
use crate::state::State;

pub(crate) fn record(draft: &mut Draft, change: &IncomingChange) {
    let Some((service, integration)) = draft.state.routing_keys.get(&change.routing_key).copied() else {
        return;
    };
    if draft
        .state
        .change_events
        .get(&service)
        .is_some_and(|all| all.iter().any(|recorded| recorded.id == change.id))
    {
        return;
    }
    let at = change.report.made_at.map_or(change.accepted_at, |at| at.min(change.accepted_at));
    let event = ChangeEvent { id: change.id, service, integration, at, report: change.report.clone() };
    draft.emit(Fact::ChangeRecorded(Arc::new(event)));
}

/// Adds related change events to the timelines of the incidents that were opened since `before`.
pub(crate) fn relate(draft: &mut Draft, before: &State) {
    let new = draft.state.incidents.range((Excluded(IncidentNumber::new(before.incidents_total)), Unbounded));
    let mut facts = Vec::new();
    for (number, incident) in new {
        let changes = related(&draft.state, incident.service, incident.started_at());
        facts.extend(changes.iter().map(|change| Fact::ChangeRelated {
            number: *number,
            integration: change.integration,
            summary: change.report.summary.clone(),
            href: change.report.links.first().map(|(_, url)| url.as_str().into()),
            made_at: change.at,
            at: draft.now,
        }));
    }
    facts.into_iter().for_each(|fact| draft.emit(fact));
}
