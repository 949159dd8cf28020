//! Open incidents for which nobody could be notified. Nothing else would tell an operator who has fixed the cause that
//! these incidents still need a page.

use pd_domain::incident::{Incident, LogEntryKind, NotifyOutcome, PageState, Status};
use pd_domain::incidents::state::State;
use pd_domain::user::Urgency;

/// Only the newest incidents are checked, because the status is computed every second.
const CHECKED_MAX: usize = 5_000;

pub(super) fn hint(state: &State) -> Option<String> {
    let newest = state.incidents.values().rev().take(CHECKED_MAX);
    let mut unreached = newest.filter(|incident| is_unreached(incident));
    let number = unreached.next()?.number;
    let others = match unreached.count() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    Some(format!(
        "nobody could be notified of incident #{number}{others}: see `pd show {number}`, fix the cause, then run \
         `pd escalate {number} --level 1`"
    ))
}

fn is_unreached(incident: &Incident) -> bool {
    let escalation = &incident.escalation;
    escalation.is_out_of_levels()
        && incident.status == Status::Triggered
        && incident.urgency == Urgency::High
        && escalation.pages.iter().all(|page| page.state != PageState::Pending)
        && !was_anyone_notified(incident)
}

/// This reads the timeline, because a retry that succeeds after the escalation has moved on is recorded only there.
fn was_anyone_notified(incident: &Incident) -> bool {
    let (mut sent, mut undelivered) = (0, 0);
    for entry in &incident.timeline {
        let outcome = match &entry.what {
            LogEntryKind::Notified { outcome, .. } => outcome,
            LogEntryKind::OutagePaged(page) => &page.outcome,
            LogEntryKind::Omitted { .. } if incident.escalation.reached => return true,
            _ => continue,
        };
        match outcome {
            NotifyOutcome::Sent { .. } => sent += 1,
            NotifyOutcome::Undelivered { .. } => undelivered += 1,
            NotifyOutcome::Failed { .. } | NotifyOutcome::Unknown { .. } => {}
        }
    }
    sent > undelivered
}
