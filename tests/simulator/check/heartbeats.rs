//! Checks that a missed heartbeat triggers an alert on time, no matter how often servers restart. The only
//! exception is when an outage overlaps the time at which the ping was due.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::fact::Fact;
use pd_domain::service::heartbeat::{Health, Heartbeat};
use pd_domain::state::State;

/// Checks a fact about a heartbeat against the state before the fact is applied.
pub(super) fn check_fact(state: &State, fact: &Fact) -> Option<String> {
    match fact {
        Fact::HeartbeatPostponed { id, due_at } => {
            // This fact also sets a deadline when a missed heartbeat's incident is resolved, and brings one forward
            // when a clock is set back or two servers' clocks disagree.
            let previous = state.heartbeats.get(id)?.beat.due_at?;
            (*due_at >= previous).then(|| format!("heartbeat {id} is postponed without an outage"))
        }
        Fact::HeartbeatExtended { id, .. } => {
            let heartbeat = state.heartbeats.get(id)?;
            // The deadline includes an offset of up to a tenth of the grace time.
            let window = 2 * heartbeat.grace + heartbeat.grace / 10;
            let is_justified = last_outage_end(state, heartbeat, window).is_some();
            (!is_justified).then(|| format!("heartbeat {id} is extended without an outage"))
        }
        Fact::HeartbeatMissed { id, at } => {
            let heartbeat = state.heartbeats.get(id).filter(|heartbeat| !heartbeat.beat.is_extended)?;
            let outage_end = last_outage_end(state, heartbeat, 2 * heartbeat.grace)?;
            let is_early = *at < outage_end.plus(heartbeat.period + heartbeat.grace);
            is_early.then(|| format!("heartbeat {id} alerts although its ping may have been lost"))
        }
        _ => None,
    }
}

/// Reports missed heartbeats that will never page again, because they have neither a deadline nor an open incident.
pub(super) fn forgotten(state: &State) -> Vec<String> {
    let has_open_incident = |id| {
        let mut open = state.incidents.values().filter(|incident| incident.is_open());
        open.any(|incident| incident.heartbeats().any(|reported| reported == id))
    };
    let waiting = state
        .heartbeats
        .values()
        .filter(|heartbeat| heartbeat.beat.health == Health::Missed && heartbeat.beat.due_at.is_none());
    waiting
        .filter(|heartbeat| !has_open_incident(heartbeat.id))
        .map(|heartbeat| format!("heartbeat {} is missing, but nobody will be paged", heartbeat.id))
        .collect()
}

/// Returns the latest end of any outage that overlaps the `window` before the heartbeat's deadline.
fn last_outage_end(state: &State, heartbeat: &Heartbeat, window: Duration) -> Option<Timestamp> {
    let due_at = heartbeat.beat.due_at?;
    let outages = state
        .ledger
        .disruptions
        .iter()
        .filter(|disruption| disruption.kind.is_outage())
        .map(|disruption| disruption.span);
    outages.filter(|span| span.start <= due_at && span.end > due_at.minus(window)).map(|span| span.end).max()
}
