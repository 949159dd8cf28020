//! Users whom an incident's policy might have paged, but did not: not on call, not their turn, or escalation had
//! stopped.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;

use super::explanation::{EscalationStop, PageReason, TimedReason};
use crate::id::UserId;
use crate::incident::{Incident, LogEntry, LogEntryKind};
use crate::on_call::policy::{DirectTarget, EscalationPolicy, EscalationRule, Strategy};
use crate::on_call::schedule::LevelOnCall;
use crate::state::State;

/// Maximum number of explanations per user and level. Later ones would say the same.
const ENTRIES_MAX: usize = 3;

/// Why users of the present policy were not paged by its levels, by level.
pub(super) fn reasons(state: &State, incident: &Incident) -> Vec<(UserId, TimedReason)> {
    let Some(policy) = state.policies.get(&incident.policy) else { return Vec::new() };
    let stopped = stopped(incident);
    let mut found = Vec::new();
    for (level, rule) in (1u8..).zip(&policy.rules) {
        let entered: Vec<LevelPaging<'_>> =
            incident.timeline.iter().filter_map(|it| level_paging(it, level)).collect();
        for target in &Vec::from_iter(state.direct_targets(rule)) {
            for user in target_users(state, target, incident.created_at) {
                if entered.iter().any(|it| it.users.contains(&user)) {
                    continue;
                }
                let push = |(at, because)| (user, TimedReason { at, reason: because });
                if entered.is_empty() {
                    let stopped =
                        pending_escalation(state, policy, incident, level).unwrap_or_else(|| stopped.clone());
                    let schedule = match target {
                        DirectTarget::Schedule(id) => Some(*id),
                        DirectTarget::User(_) => None,
                    };
                    found.push(push((None, PageReason::NotYet { level, schedule, stopped })));
                }
                let passed = entered.iter().filter_map(|it| reason_not_paged(it, rule, target, user, level));
                found.extend(passed.take(ENTRIES_MAX).map(push));
            }
        }
    }
    found
}

/// One time at which a level was paged.
struct LevelPaging<'a> {
    at: Timestamp,
    users: &'a [UserId],
    on_call: &'a LevelOnCall,
}

fn level_paging(entry: &LogEntry, of: u8) -> Option<LevelPaging<'_>> {
    match &entry.what {
        LogEntryKind::Escalated { level, users, on_call, .. } if *level == of => {
            Some(LevelPaging { at: entry.at, users, on_call })
        }
        _ => None,
    }
}

/// All users whom a level may ever page by this target.
fn target_users(state: &State, target: &DirectTarget, since: Timestamp) -> BTreeSet<UserId> {
    match target {
        DirectTarget::User(user) => BTreeSet::from([*user]),
        DirectTarget::Schedule(id) => {
            state.schedules.get(id).map(|it| it.users_after(since).collect()).unwrap_or_default()
        }
    }
}

/// Why a level did not page this user by this target when it was paged.
fn reason_not_paged(
    entered: &LevelPaging<'_>,
    rule: &EscalationRule,
    target: &DirectTarget,
    user: UserId,
    level: u8,
) -> Option<(Option<Timestamp>, PageReason)> {
    let others_turn = rule.strategy == Strategy::RoundRobin;
    let because = match target {
        _ if entered.on_call.absent.contains(&user) => PageReason::OnTimeOff { level },
        DirectTarget::Schedule(schedule) => {
            let found = entered.on_call.found.iter().find(|found| found.schedule == *schedule);
            match found {
                Some(found) => PageReason::NotOnCall {
                    level,
                    schedule: *schedule,
                    instead: Some(found.on_call.user),
                    absent: found.on_call.instead_of == Some(user),
                },
                None if entered.on_call.gaps.contains(schedule) => {
                    PageReason::NotOnCall { level, schedule: *schedule, instead: None, absent: false }
                }
                None if others_turn => PageReason::NotTheirTurn { level },
                // The schedule was not a target then.
                None => return None,
            }
        }
        DirectTarget::User(_) if others_turn => PageReason::NotTheirTurn { level },
        DirectTarget::User(_) => return None,
    };
    Some((Some(entered.at), because))
}

/// When the escalation gets to a level at the earliest, if it will.
fn pending_escalation(
    state: &State,
    policy: &EscalationPolicy,
    incident: &Incident,
    level: u8,
) -> Option<EscalationStop> {
    let next = incident.escalation.next_at.filter(|_| !incident.escalation.by_hand)?;
    let present = usize::from(state.escalation_level(incident));
    let between = policy.rules.iter().take(usize::from(level).saturating_sub(1)).skip(present);
    let delay = between.map(|rule| rule.delay).sum();
    (usize::from(level) > present).then(|| EscalationStop::Waits(next.plus(delay)))
}

/// What first stopped the escalation after it last continued.
fn stopped(incident: &Incident) -> EscalationStop {
    let mut stopped: Option<EscalationStop> = None;
    for entry in &incident.timeline {
        let (by, at) = (entry.agent, entry.at);
        let now = match &entry.what {
            LogEntryKind::Escalated { .. }
            | LogEntryKind::Released { .. }
            | LogEntryKind::Unacknowledged { .. } => {
                stopped = None;
                continue;
            }
            // A changed hold replaces the one before; a snooze is an acknowledgement with an end.
            LogEntryKind::Held { hold } => {
                stopped = Some(EscalationStop::Held(hold.clone()));
                continue;
            }
            LogEntryKind::Snoozed { until, resumed_for } => {
                stopped = Some(EscalationStop::Snoozed { by: resumed_for.unwrap_or(by), until: *until });
                continue;
            }
            LogEntryKind::Acknowledged => EscalationStop::Acknowledged { by, at },
            LogEntryKind::Resolved { .. } => EscalationStop::Resolved { at },
            LogEntryKind::Assigned { .. } => EscalationStop::ManuallyAssigned { by, at },
            _ => continue,
        };
        stopped = stopped.or(Some(now));
    }
    stopped.unwrap_or(EscalationStop::Ended)
}
