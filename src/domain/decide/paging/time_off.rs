//! Users who are away are paged only when nobody else of the policy can be.

use std::collections::BTreeMap;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use crate::id::UserId;
use crate::incident::{Incident, LogEntry, LogEntryKind, UnreachedReason};
use crate::on_call::policy::EscalationPolicy;
use crate::query::on_call::level::AbsentUsers;
use crate::state::State;

/// What the levels of an incident's escalation do about them now.
pub(super) fn in_escalation(
    state: &State,
    incident: &Incident,
    policy: &EscalationPolicy,
    now: Timestamp,
) -> AbsentUsers {
    if state.absences.is_empty() || mutants::is(Mutant::TimeOffIgnored) {
        return AbsentUsers::Paged;
    }
    AbsentUsers::in_levels(state, &policy.rules, &unreached(incident), now)
}

/// The first level that has left somebody out for the sake of others, if all of those have turned out to be unreachable.
pub(super) fn level_to_repeat(
    state: &State,
    incident: &Incident,
    policy: &EscalationPolicy,
    now: Timestamp,
) -> Option<u8> {
    let mut has_left_out = BTreeMap::new();
    for entry in since_start(incident) {
        if let LogEntryKind::Escalated { level, on_call, .. } = &entry.what {
            has_left_out.entry(*level).or_insert(!on_call.absent.is_empty());
        }
    }
    let level = has_left_out.into_iter().find_map(|(level, has_left_out)| has_left_out.then_some(level))?;
    let is_needed = in_escalation(state, incident, policy, now) == AbsentUsers::Paged;
    (is_needed && usize::from(level) <= policy.rules.len()).then_some(level)
}

/// The users of levels of which every message has failed.
fn unreached(incident: &Incident) -> Vec<UserId> {
    let (mut found, mut has_failed) = (Vec::new(), false);
    for entry in since_start(incident) {
        match &entry.what {
            LogEntryKind::NobodyReached { level: 1.., reason: UnreachedReason::EveryMessageFailed } => {
                has_failed = true
            }
            LogEntryKind::Escalated { users, .. } if std::mem::take(&mut has_failed) => found.extend(users),
            _ => {}
        }
    }
    found
}

/// The log entries of the present escalation, the latest first.
fn since_start(incident: &Incident) -> impl Iterator<Item = &LogEntry> {
    let mut has_begun = false;
    incident.timeline.iter().rev().take_while(move |entry| {
        let begins =
            matches!(entry.what, LogEntryKind::Escalated { reason, .. } if reason.starts_escalation());
        !std::mem::replace(&mut has_begun, begins)
    })
}
