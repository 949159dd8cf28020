//! Explains why an incident's policy did not page some of its users: they were not on call, the round robin
//! selected someone else, or the escalation had stopped.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;

use super::explanation::{EscalationStop, PageReason, TimedReason};
use crate::id::UserId;
use crate::incident::{Incident, LogEntry, LogEntryKind};
use crate::on_call::policy::{DirectTarget, EscalationPolicy, EscalationRule, Strategy};
use crate::on_call::schedule::LevelOnCall;
use crate::state::State;

/// Maximum number of explanations per user and level. More than this would only be repetitive.
const ENTRIES_MAX: usize = 3;

/// Returns the reasons why users in the incident's current policy were not paged, in level order.
pub(super) fn reasons(state: &State, incident: &Incident) -> Vec<(UserId, TimedReason)> {
    let Some(policy) = state.policies.get(&incident.policy) else { return Vec::new() };
    let stopped = stopped(incident);
    let mut found = Vec::new();
    for (level, rule) in (1u8..).zip(&policy.rules) {
        let pagings: Vec<LevelPaging<'_>> =
            incident.timeline.iter().filter_map(|entry| level_paging(entry, level)).collect();
        for target in &Vec::from_iter(state.direct_targets(rule)) {
            for user in target_users(state, target, incident.created_at) {
                if pagings.iter().any(|paging| paging.users.contains(&user)) {
                    continue;
                }
                let push = |(at, reason)| (user, TimedReason { at, reason });
                if pagings.is_empty() {
                    let stopped =
                        pending_escalation(state, policy, incident, level).unwrap_or_else(|| stopped.clone());
                    let schedule = match target {
                        DirectTarget::Schedule(id) => Some(*id),
                        DirectTarget::User(_) => None,
                    };
                    found.push(push((None, PageReason::NotYet { level, schedule, stopped })));
                }
                let skipped =
                    pagings.iter().filter_map(|paging| reason_not_paged(paging, rule, target, user, level));
                found.extend(skipped.take(ENTRIES_MAX).map(push));
            }
        }
    }
    found
}

/// One occasion on which a level was paged.
struct LevelPaging<'a> {
    at: Timestamp,
    users: &'a [UserId],
    on_call: &'a LevelOnCall,
}

fn level_paging(entry: &LogEntry, expected_level: u8) -> Option<LevelPaging<'_>> {
    match &entry.what {
        LogEntryKind::Escalated { level, users, on_call, .. } if *level == expected_level => {
            Some(LevelPaging { at: entry.at, users, on_call })
        }
        _ => None,
    }
}

/// Returns every user that this target could resolve to from `since` onward.
fn target_users(state: &State, target: &DirectTarget, since: Timestamp) -> BTreeSet<UserId> {
    match target {
        DirectTarget::User(user) => BTreeSet::from([*user]),
        DirectTarget::Schedule(id) => {
            state.schedules.get(id).map(|schedule| schedule.users_after(since).collect()).unwrap_or_default()
        }
    }
}

/// Returns why this target did not select `user` on one occasion when the level was paged.
fn reason_not_paged(
    paging: &LevelPaging<'_>,
    rule: &EscalationRule,
    target: &DirectTarget,
    user: UserId,
    level: u8,
) -> Option<(Option<Timestamp>, PageReason)> {
    let is_round_robin = rule.strategy == Strategy::RoundRobin;
    let reason = match target {
        _ if paging.on_call.absent.contains(&user) => PageReason::OnTimeOff { level },
        DirectTarget::Schedule(schedule) => {
            let found = paging.on_call.found.iter().find(|found| found.schedule == *schedule);
            match found {
                Some(found) => PageReason::NotOnCall {
                    level,
                    schedule: *schedule,
                    instead: Some(found.on_call.user),
                    absent: found.on_call.instead_of == Some(user),
                },
                None if paging.on_call.gaps.contains(schedule) => {
                    PageReason::NotOnCall { level, schedule: *schedule, instead: None, absent: false }
                }
                None if is_round_robin => PageReason::NotTheirTurn { level },
                // The schedule was not a target at the time.
                None => return None,
            }
        }
        DirectTarget::User(_) if is_round_robin => PageReason::NotTheirTurn { level },
        DirectTarget::User(_) => return None,
    };
    Some((Some(paging.at), reason))
}

/// Returns the earliest time at which the escalation will reach `level`, or `None` if it will not.
fn pending_escalation(
    state: &State,
    policy: &EscalationPolicy,
    incident: &Incident,
    level: u8,
) -> Option<EscalationStop> {
    let next = incident.escalation.next_at.filter(|_| !incident.escalation.by_hand)?;
    let current = usize::from(state.escalation_level(incident));
    let between = policy.rules.iter().take(usize::from(level).saturating_sub(1)).skip(current);
    let delay = between.map(|rule| rule.delay).sum();
    (usize::from(level) > current).then(|| EscalationStop::Waits(next.plus(delay)))
}

/// Returns the first event that stopped the escalation after it last advanced or resumed.
fn stopped(incident: &Incident) -> EscalationStop {
    let mut stopped: Option<EscalationStop> = None;
    for entry in &incident.timeline {
        let by = entry.agent;
        let at = entry.at;
        let stop = match &entry.what {
            LogEntryKind::Escalated { .. }
            | LogEntryKind::Released { .. }
            | LogEntryKind::Unacknowledged { .. } => {
                stopped = None;
                continue;
            }
            // A new hold replaces the previous hold. A snooze is an acknowledgment with a time limit, so it
            // replaces the plain acknowledgment.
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
        stopped = stopped.or(Some(stop));
    }
    stopped.unwrap_or(EscalationStop::Ended)
}
