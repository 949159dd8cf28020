//! Merging: one incident takes the alerts of others, which are resolved.

use super::check;
use crate::command::{CommandOutput, Rejection};
use crate::id::IncidentNumber;
use crate::incident::{Agent, Incident, ReleaseReason, ResolveReason, Status};
use crate::incidents::decide::draft::Draft;
use crate::incidents::decide::group::ALERTS_MAX;
use crate::incidents::decide::{event, hold};
use crate::incidents::fact::Fact;

/// Maximum number of incidents per merge.
const SOURCES_MAX: usize = 250;

pub(super) fn merge(
    draft: &mut Draft,
    by: Agent,
    into: IncidentNumber,
    sources: &[IncidentNumber],
) -> Result<CommandOutput, Rejection> {
    let target = check::incident(draft, into)?;
    if !target.is_open() {
        return Err(Rejection::AlreadyResolved { number: into });
    }
    if sources.is_empty() || sources.len() > SOURCES_MAX {
        let given = sources.len();
        let error = format!("source_incidents names {given} incidents: give 1 to {SOURCES_MAX}");
        return Err(check::invalid(error));
    }
    for number in sources {
        if *number == into {
            let error = format!("source_incidents names incident #{into} itself: name other ones");
            return Err(check::invalid(error));
        }
        let source = check::incident(draft, *number)?;
        match source.status {
            // A repeated request is no error.
            Status::Resolved { reason: ResolveReason::Merged { into: there }, .. } if there == into => {}
            Status::Resolved { reason: ResolveReason::Merged { into: there }, .. } => {
                return Err(Rejection::AlreadyMerged { number: *number, into: there });
            }
            Status::Resolved { .. } => return Err(Rejection::AlreadyResolved { number: *number }),
            Status::Triggered | Status::Acknowledged => merge_one(draft, by, &source, into)?,
        }
    }
    Ok(CommandOutput::Changed)
}

fn merge_one(draft: &mut Draft, by: Agent, source: &Incident, into: IncidentNumber) -> Result<(), Rejection> {
    let here = check::incident(draft, into)?.alerts.len();
    if here + source.alerts.len() > ALERTS_MAX {
        let error = format!(
            "source_incidents: incident #{into} has {here} alerts, and #{} has {} more: at most {ALERTS_MAX} are allowed",
            source.number,
            source.alerts.len()
        );
        return Err(check::invalid(error));
    }
    let (from, at) = (source.number, draft.now);
    draft.emit(Fact::AlertsMoved { from, to: into, by, at });
    event::resolve(draft, from, by, ResolveReason::Merged { into });
    // An incident that pages must not fall silent by a merge into one that is held.
    if source.hold.is_none()
        && let Some(target) = draft.open_incident(into).filter(|target| target.hold.is_some()).cloned()
    {
        hold::release(draft, &target, ReleaseReason::Joined);
    }
    Ok(())
}
