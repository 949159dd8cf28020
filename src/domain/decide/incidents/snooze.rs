//! Snoozing, which acknowledges an incident and triggers it again after a set time.

use std::time::Duration;

use super::incident::CHANGES_MAX;
use crate::access::actor::Agent;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::incidents::acknowledgement;
use crate::id::IncidentNumber;

const DURATION_MIN: Duration = Duration::from_secs(1);
const DURATION_MAX: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Snoozes all of the incidents or none of them. The caller must roll back the draft if this returns a rejection.
pub(crate) fn snooze(
    draft: &mut Draft,
    by: Agent,
    incidents: &[IncidentNumber],
    duration: Duration,
    if_open: bool,
) -> Result<CommandOutput, Rejection> {
    if !(DURATION_MIN..=DURATION_MAX).contains(&duration) {
        let seconds = duration.as_secs_f64();
        let max = DURATION_MAX.as_secs();
        let error = format!("duration must be between 1 and {max} seconds, or one week (got {seconds})");
        return Err(Rejection::InvalidSnooze { errors: vec![error] });
    }
    if incidents.len() > CHANGES_MAX {
        let count = incidents.len();
        return Err(check::invalid(format!(
            "too many incidents in one request: {count} (maximum {CHANGES_MAX})"
        )));
    }
    let until = draft.now.plus(duration);
    for number in incidents {
        let incident = check::incident(draft, *number)?;
        if incident.is_open() {
            acknowledgement::snooze(draft, *number, by, until);
        } else if !if_open {
            return Err(Rejection::AlreadyResolved { number: *number });
        }
    }
    Ok(CommandOutput::Changed)
}
