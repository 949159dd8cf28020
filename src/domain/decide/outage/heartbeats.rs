//! Merges heartbeats. A server that was cut off may have checked one with outdated settings, or without all its pings.

use pd_base::time::Timestamp;

use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::events;
use crate::decide::services::heartbeat;
use crate::event::DedupKey;
use crate::event::source_order::CLOCK_SKEW_MAX;
use crate::fact::Fact;
use crate::id::{HeartbeatId, IncidentNumber};
use crate::incident::ResolveReason;
use crate::service::heartbeat::{Health, Heartbeat, HeartbeatState, PingKind};

pub(super) fn merge(draft: &mut Draft, id: HeartbeatId, theirs: &HeartbeatState) {
    let Some(ours) = draft.state.heartbeats.get(&id).cloned() else { return };
    let mut beat = theirs.clone();
    // Only the database is sure to have the current settings.
    if !draft.state.outages.is_local() {
        if is_false_alarm(&ours, theirs, draft.now) {
            beat.health = Health::Up;
            heartbeat::resolve_incident(draft, Agent::Service(ours.service), &ours);
        }
        if let Some(due_at) = deadline(&ours, &beat).filter(|_| beat.health == Health::Up) {
            let extended = beat.due_at.filter(|_| beat.is_extended);
            beat.due_at = extended.max(Some(due_at.max(draft.now)));
        }
    }
    let progress =
        |beat: &HeartbeatState| (beat.last.as_ref().map(|ping| ping.at), beat.health == Health::Missed);
    if !ours.paused && progress(&ours.beat) < progress(&beat) {
        draft.emit(Fact::HeartbeatMerged { id, beat: Box::new(beat) });
    }
}

/// Whether the other side has reported a missing ping that is not due on our side.
fn is_false_alarm(ours: &Heartbeat, theirs: &HeartbeatState, now: Timestamp) -> bool {
    let has_failed = |beat: &HeartbeatState| beat.last.as_ref().is_some_and(|ping| ping.kind.is_failure());
    if theirs.health != Health::Missed
        || ours.beat.health == Health::Missed
        || has_failed(theirs)
        || has_failed(&ours.beat)
    {
        return false;
    }
    let latest = std::cmp::max_by_key(&ours.beat, theirs, |beat| beat.last.as_ref().map(|ping| ping.at));
    // A start ping moves the deadline even if the job is already late.
    let has_finished = latest.last.as_ref().is_some_and(|ping| ping.kind != PingKind::Start);
    ours.paused || (has_finished && deadline(ours, latest) > Some(now.plus(CLOCK_SKEW_MAX)))
}

/// Returns the deadline under the heartbeat's settings, if the last ping alone determines it.
fn deadline(heartbeat: &Heartbeat, beat: &HeartbeatState) -> Option<Timestamp> {
    let ping =
        beat.last.as_ref().filter(|ping| ping.kind != PingKind::Start || heartbeat.max_runtime.is_some())?;
    Some(heartbeat.due_after_ping(ping.kind, ping.at))
}

/// No ping could ever resolve such an incident. Only the database can tell, because a peer may lack a new heartbeat.
pub(super) fn resolve_if_deleted(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number).filter(|_| !draft.state.outages.is_local()) else {
        return;
    };
    let by = Agent::Service(incident.service);
    let is_opened_by_service = incident.timeline.first().is_some_and(|entry| entry.agent == by);
    let heartbeat = incident.incident_key.as_ref().and_then(DedupKey::heartbeat);
    if is_opened_by_service && heartbeat.is_some_and(|id| !draft.state.heartbeats.contains_key(&id)) {
        events::resolve(draft, number, by, ResolveReason::Requested);
    }
}
