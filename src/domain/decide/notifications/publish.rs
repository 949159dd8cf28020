//! Publishes events to their subscribers. The events are derived from the state changes at the end of each batch.

use imbl::ordmap::DiffItem;
use pd_base::time::Timestamp;

use crate::command::CommandOutput;
use crate::decide::draft::Draft;
use crate::fact::{Fact, PublishedEvent};
use crate::id::{IncidentNumber, ObjectId, TeamId};
use crate::incident::NotifyOutcome;
use crate::incident::event_type::{IncidentEvent, ScopedEvent};
use crate::notification::purpose::Purpose;
use crate::state::State;
use crate::state::subscribers::Subscriber;

/// Number of messages that one fact can produce before further events go into a new fact. The limit is needed
/// because the notify stage plans all of a fact's messages in one journal entry.
const MESSAGES_PER_FACT: usize = 16;

/// Publishes an event to subscribers for each incident change since `before`.
pub(crate) fn decide(draft: &mut Draft, before: &State) {
    if draft.state.webhooks.is_empty() {
        return;
    }
    let now = draft.now;
    let state = draft.state.clone();
    let subscribers: Vec<(ObjectId, &dyn Subscriber)> =
        state.subscribers().filter(|(_, subscriber)| subscriber.endpoint().is_on(now)).collect();
    if subscribers.is_empty() {
        return;
    }
    // Incidents that change together usually have the same subscribers, so their events can share a fact.
    let mut published: Vec<(Vec<ObjectId>, Vec<_>)> = Vec::new();
    for change in before.incidents.diff(&state.incidents) {
        let (old, new) = match change {
            DiffItem::Add(_, new) => (None, new),
            DiffItem::Update { old: (_, old), new: (_, new) } => (Some(&**old), new),
            DiffItem::Remove(..) => continue,
        };
        let teams: Vec<TeamId> = state.teams.referrers(new.policy).map(|team| team.id).collect();
        for mut event in IncidentEvent::since(old, new) {
            if state.outages.can_diverge() {
                event.at = new.log_entry(event.entry).map(|entry| entry.at);
            }
            let wants = |(_, subscriber): &&(ObjectId, &dyn Subscriber)| {
                subscriber.wants(event.what, new.service, &teams)
            };
            let to: Vec<ObjectId> = subscribers.iter().filter(wants).map(|(id, _)| *id).collect();
            let event = PublishedEvent(Some(new.number), Purpose::Event(event));
            match published.last_mut() {
                Some((recipients, events))
                    if *recipients == to && events.len() * to.len() < MESSAGES_PER_FACT =>
                {
                    events.push(event);
                }
                Some(_) | None => published.push((to, vec![event])),
            }
        }
    }
    for (to, events) in published.into_iter().filter(|(to, _)| !to.is_empty()) {
        draft.emit(Fact::EventsPublished { to, events, first: draft.next_page_id(), at: now });
    }
}

/// Publishes an event that [`decide`] cannot derive, because the state does not change.
pub(crate) fn single_event(draft: &mut Draft, scoped: &ScopedEvent) -> CommandOutput {
    let to = subscribers_to(&draft.state, scoped, draft.now);
    if !to.is_empty() {
        let events = vec![PublishedEvent(Some(scoped.number), Purpose::Event(scoped.event))];
        draft.emit(Fact::EventsPublished { to, events, first: draft.next_page_id(), at: draft.now });
    }
    CommandOutput::Changed
}

/// Publishes an incident's status again, because a server that was cut off has published a different one since.
pub(crate) fn repeat_status(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.incident(number) else { return };
    let Some(event) = IncidentEvent::repeat_status(incident) else { return };
    let repeated = ScopedEvent { number, service: incident.service, policy: incident.policy, event };
    single_event(draft, &repeated);
}

/// Returns the enabled subscribers that want this event.
pub(crate) fn subscribers_to(state: &State, scoped: &ScopedEvent, now: Timestamp) -> Vec<ObjectId> {
    let teams: Vec<TeamId> = state.teams.referrers(scoped.policy).map(|team| team.id).collect();
    let wanting = state.subscribers().filter(|(_, subscriber)| {
        subscriber.endpoint().is_on(now) && subscriber.wants(scoped.event.what, scoped.service, &teams)
    });
    wanting.map(|(id, _)| id).collect()
}

/// Sends a test message.
pub(crate) fn ping(draft: &mut Draft, to: ObjectId) {
    if let Some(team) = draft.state.team_channels.get(&to).cloned() {
        return crate::decide::paging::page::send_to_team(draft, &team, None, Purpose::Ping);
    }
    let to = vec![to];
    let events = vec![PublishedEvent(None, Purpose::Ping)];
    draft.emit(Fact::EventsPublished { to, events, first: draft.next_page_id(), at: draft.now });
}

/// Records the outcome of a message to a subscriber. After too many permanent failures, the subscriber is
/// temporarily disabled.
pub(super) fn record_outcome(draft: &mut Draft, id: ObjectId, outcome: &NotifyOutcome) {
    let changed = draft.state.subscriber(id).and_then(|subscriber| {
        let endpoint = subscriber.endpoint().after(outcome, draft.now)?;
        Some(subscriber.with_endpoint(endpoint))
    });
    if let Some(subscriber) = changed {
        draft.emit(Fact::ObjectSaved(subscriber));
    }
}
