//! Handles a command that the database stored just before it failed, and that is only decided after the outage.
//!
//! The command's server has meanwhile decided it locally. If that server recovers first, the command is skipped.
//! These rules cover the other order.

use std::time::Duration;

use pd_base::time::Timestamp;

use crate::command::{Command, Rejection};
use crate::decide::check;
use crate::decide::draft::{Draft, Savepoint};
use crate::event::source_order::CLOCK_SKEW_MAX;
use crate::fact::Fact;
use crate::incident::{Incident, ResolveReason};

/// With a shorter delay, the merge takes the two entries for a retry anyway.
const DELAYED_AFTER: Duration = Duration::from_mins(1);

/// Returns the time for a note or link, by which the merge recognizes the other server's copy.
pub(crate) fn written_at(draft: &Draft, command: &Command) -> Timestamp {
    let is_delayed =
        draft.state.outages.can_diverge() && draft.now.since(command.accepted_at) > DELAYED_AFTER;
    if is_delayed { command.accepted_at } else { draft.now }
}

/// Rejects a command that has resolved an incident although its alert triggered again during the outage.
pub(crate) fn check_since(draft: &Draft, checkpoint: &Savepoint, command: &Command) -> Result<(), Rejection> {
    let outages = &draft.state.outages;
    if outages.is_local() {
        return Ok(());
    }
    let has_later_trigger = |incident: &Incident| {
        let open = incident.alerts.iter().filter(|alert| alert.is_open());
        open.flat_map(|alert| outages.triggers_of(alert.integration, &alert.dedup_key))
            .any(|handled| handled.latest_at.min(draft.now) > command.accepted_at.plus(CLOCK_SKEW_MAX))
    };
    for fact in draft.facts_since(checkpoint) {
        if let Fact::IncidentResolved { number, reason: ResolveReason::Requested, .. } = fact
            && checkpoint.state().incidents.get(number).is_some_and(|incident| has_later_trigger(incident))
        {
            return Err(check::invalid(format!(
                "a database outage delayed this request, and #{number} has triggered since; check it and try again"
            )));
        }
    }
    Ok(())
}
