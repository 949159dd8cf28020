//! Time off during escalation. Users on time off are paged only if nobody else in the policy can be reached.

use std::collections::BTreeMap;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use crate::id::UserId;
use crate::incident::{Incident, LogEntry, LogEntryKind, UnreachedReason};
use crate::on_call::policy::EscalationPolicy;
use crate::query::on_call::level::AbsentUsers;
use crate::state::State;

/// Returns whether users on time off are paged or skipped at this point in the incident's escalation.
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

/// Returns the first level that skipped a user on time off, if all the users who were paged instead turned out to
/// be unreachable.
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

/// Returns the users of the levels at which every message failed.
fn unreached(incident: &Incident) -> Vec<UserId> {
    let mut found = Vec::new();
    let mut has_failed = false;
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

/// Returns the log entries of the current escalation, newest first.
fn since_start(incident: &Incident) -> impl Iterator<Item = &LogEntry> {
    let mut has_begun = false;
    incident.timeline.iter().rev().take_while(move |entry| {
        let begins =
            matches!(entry.what, LogEntryKind::Escalated { reason, .. } if reason.starts_escalation());
        !std::mem::replace(&mut has_begun, begins)
    })
}
