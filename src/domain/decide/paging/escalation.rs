//! Escalation through the levels of a policy, up to the fallback user.

use std::time::Duration;

use pd_base::time::Timestamp;

use super::{manual_page, time_off};
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{IncidentNumber, UserId};
use crate::incident::{EscalateReason, Incident, Status, UnreachedReason};
use crate::notification::purpose::Purpose;
use crate::on_call::policy::{EscalationPolicy, EscalationRule};
use crate::query::on_call::level::{self, AbsentUsers, LevelUsers, unreachable_reason};
use crate::state::State;

/// Minimum time per level, whatever the policy says, so that a decision cannot go through levels forever.
pub(crate) const DELAY_MIN: Duration = Duration::from_secs(1);

/// Enters a level. Skips levels that cannot reach anybody, up to the fallback user.
pub(crate) fn enter_level(
    draft: &mut Draft,
    number: IncidentNumber,
    level: u8,
    round: u8,
    reason: EscalateReason,
    by: Agent,
) {
    enter_level_with(draft, number, level, round, reason, by, None);
}

/// As [`enter_level`], and also pages `additional_user` at the first level that is entered.
pub(crate) fn enter_level_with(
    draft: &mut Draft,
    number: IncidentNumber,
    level: u8,
    round: u8,
    reason: EscalateReason,
    by: Agent,
    mut additional_user: Option<UserId>,
) {
    let (mut level, mut round, mut reason, mut by) = (level, round, reason, by);
    let mut has_gone_back = false;
    while let Some(incident) = draft.open_incident(number).cloned() {
        let policy = draft.state.policies.get(&incident.policy).cloned();
        let rule = policy.as_ref().and_then(|policy| policy.rules.get(usize::from(level).checked_sub(1)?));
        let Some(rule) = rule else {
            let repeated = policy.as_ref().filter(|_| !has_gone_back);
            if let Some(earlier) =
                repeated.and_then(|it| time_off::level_to_repeat(&draft.state, &incident, it, draft.now))
            {
                (level, has_gone_back) = (earlier, true);
                continue;
            }
            let has_next_round = policy.is_some_and(|policy| round < policy.num_loops);
            if reason == EscalateReason::NobodyReached && !incident.escalation.waited {
                return end_unreached_round(draft, &incident, has_next_round);
            }
            if !has_next_round {
                draft.cancel_page(number);
                page_last_resort_if_unreached(draft, number);
                return exhaust(draft, number);
            }
            (level, round) = (1, round + 1);
            continue;
        };
        let time_off_handling = policy
            .as_ref()
            .map_or(AbsentUsers::Paged, |it| time_off::in_escalation(&draft.state, &incident, it, draft.now));
        let LevelUsers { mut users, on_call, next_target: next } =
            level::resolve(&draft.state, rule, time_off_handling, draft.now);
        if let Some(next) = next {
            draft.emit(Fact::RoundRobinAdvanced { rule: rule.id, next });
        }
        users.extend(additional_user.take().filter(|user| !users.contains(user)));
        let unreached = unreachable_reason(&draft.state, &users);
        draft.emit(Fact::LevelEntered {
            number,
            level,
            round,
            reason,
            by,
            users,
            on_call,
            at: draft.now,
            next_at: Some(draft.now.plus(rule.delay.max(DELAY_MIN))),
        });
        let Some(unreached) = unreached else { return draft.page_later(number, purpose(reason)) };
        draft.emit(Fact::NobodyReached { number, level, reason: unreached, at: draft.now });
        (level, reason, by) =
            (next_level(draft, number), EscalateReason::NobodyReached, Agent::Service(incident.service));
    }
}

/// Enters the next level after a timeout.
pub(crate) fn time_out(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number) else { return };
    if incident.escalation.by_hand {
        return manual_page::time_out(draft, number);
    }
    let (round, by) = (incident.escalation.round, Agent::Service(incident.service));
    enter_level(draft, number, next_level(draft, number), round, EscalateReason::Timeout, by);
}

/// The first level that has not been paged in this round, or one past the last.
fn next_level(draft: &Draft, number: IncidentNumber) -> u8 {
    let level = draft.open_incident(number).map_or(0, |incident| draft.state.escalation_level(incident));
    level.saturating_add(1)
}

/// Records that the last page reached nobody, and escalates at once.
pub(crate) fn escalate_unreached(draft: &mut Draft, number: IncidentNumber, reason: UnreachedReason) {
    let Some(incident) = draft.open_incident(number) else { return };
    let (now, by) = (draft.now, Agent::Service(incident.service));
    let escalation = &incident.escalation;
    let (level, round, by_hand) = (escalation.level, escalation.round, escalation.by_hand);
    let (exhausted, beside) = (escalation.exhausted, escalation.by_hand || escalation.fallback);
    let said = if beside { 0 } else { level };
    draft.emit(Fact::NobodyReached { number, level: said, reason, at: now });
    if by_hand {
        // The assignees chosen by hand cannot be reached, so the policy takes over.
        manual_page::escalate(draft, number, EscalateReason::NobodyReached, by);
    } else if !exhausted {
        enter_level(draft, number, next_level(draft, number), round, EscalateReason::NobodyReached, by);
    }
}

/// Pages again after an acknowledgement ended: the assignees if they were chosen by hand, else the current level, from
/// which it escalates.
pub(crate) fn page_again(draft: &mut Draft, number: IncidentNumber, by: Agent) {
    let Some(incident) = draft.open_incident(number) else { return };
    let escalation = &incident.escalation;
    if escalation.by_hand {
        manual_page::start(draft, number);
        return draft.page_later(number, Purpose::Unacknowledged);
    }
    let (level, round) = (current_level(&draft.state, incident), escalation.round);
    enter_level(draft, number, level, round, EscalateReason::Unacknowledged, by);
}

/// The incident's level; the last one if the policy has fewer levels by now.
pub(crate) fn current_level(state: &State, incident: &Incident) -> u8 {
    let levels = state.policies.get(&incident.policy).map_or(0, |policy| policy.rules.len());
    state.escalation_level(incident).min(u8::try_from(levels).unwrap_or(u8::MAX)).max(1)
}

/// Users on call for the incident's level.
pub(crate) fn on_call(state: &State, incident: &Incident, now: Timestamp) -> Vec<UserId> {
    current_rule(state, incident).map_or_else(Vec::new, |rule| level::on_call(state, rule, now))
}

/// When somebody else may be on call for the incident's level; `None`: never.
pub(crate) fn shift_end(state: &State, incident: &Incident, now: Timestamp) -> Option<Timestamp> {
    level::next_change(state, current_rule(state, incident)?, now)
}

pub(crate) fn current_rule<'s>(state: &'s State, incident: &Incident) -> Option<&'s EscalationRule> {
    let policy = state.policies.get(&incident.policy)?;
    policy.rules.get(usize::from(current_level(state, incident)).checked_sub(1)?)
}

/// The purpose of pages for a level that was entered for this reason.
fn purpose(reason: EscalateReason) -> Purpose {
    match reason {
        EscalateReason::Opened | EscalateReason::Retry => Purpose::Triggered,
        EscalateReason::Timeout | EscalateReason::NobodyReached | EscalateReason::Requested => {
            Purpose::Escalated
        }
        EscalateReason::Unacknowledged => Purpose::Unacknowledged,
        EscalateReason::Reopened => Purpose::Reopened,
        EscalateReason::ShiftEnded => Purpose::Reassigned,
    }
}

/// Handles a round in which every level reached nobody. Whoever an earlier round reached has not responded, so the last
/// resort is paged in any case. An immediate repeat would fail the same way, but a receiver may recover or a shift may
/// start, so the next round begins when the last level's timer expires.
fn end_unreached_round(draft: &mut Draft, incident: &Incident, has_next_round: bool) {
    draft.cancel_page(incident.number);
    page_last_resort(draft, incident.number);
    // Whoever sent a manual page is waiting for the result.
    if !has_next_round || incident.is_manual_page || incident.escalation.next_at.is_none() {
        exhaust(draft, incident.number);
    }
}

/// Ends the escalation after the last round.
fn exhaust(draft: &mut Draft, number: IncidentNumber) {
    draft.emit(Fact::EscalationExhausted { number, at: draft.now });
    // The requester was notified when the first escalation ended.
    if draft.incident(number).is_some_and(|incident| !incident.escalation.is_retry) {
        manual_page::notify_requester(draft, number);
    }
}

pub(super) fn page_last_resort_if_unreached(draft: &mut Draft, number: IncidentNumber) {
    if draft.open_incident(number).is_some_and(|incident| !incident.has_reached_someone()) {
        page_last_resort(draft, number);
    }
}

/// Pages the last resort, at most once per round.
fn page_last_resort(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    if !incident.escalation.fallback
        && let Some(user) = untried_fallback_user(&draft.state, &incident, draft.now)
    {
        let at = draft.now;
        if unreachable_reason(&draft.state, &[user]).is_some() {
            draft.emit(Fact::NobodyReached {
                number,
                level: 0,
                reason: UnreachedReason::NoContactMethod,
                at,
            });
        } else {
            draft.emit(Fact::FallbackPaged { number, user, at });
            draft.page_later(number, Purpose::Escalated);
        }
    }
}

/// The fallback user, unless the policy has just paged them. After a message with an unknown outcome they are paged
/// once more, and the page says so.
fn untried_fallback_user(state: &State, incident: &Incident, now: Timestamp) -> Option<UserId> {
    let user = state.last_resort()?;
    state.users.get(&user)?;
    let policy = state.policies.get(&incident.policy);
    let tried = policy.is_some_and(|it| {
        level::pages_user(state, it, user, time_off::in_escalation(state, incident, it, now), now)
    });
    let unsure = incident.escalation.unsure.iter().any(|known| known.user == user && !known.again);
    (!tried || unsure).then_some(user)
}

/// Users on call on the first level whose users are not all away: they are asked when a policy is asked to help.
pub fn first_level_users(state: &State, policy: &EscalationPolicy, now: Timestamp) -> Vec<UserId> {
    let time_off_handling = AbsentUsers::in_levels(state, &policy.rules, &[], now);
    let mut levels = policy.rules.iter().map(|rule| level::resolve(state, rule, time_off_handling, now));
    levels
        .find(|it| !it.users.is_empty() || it.on_call.absent.is_empty())
        .map(|it| it.users)
        .unwrap_or_default()
}

pub(crate) fn is_triggered(incident: &Incident) -> bool {
    incident.status == Status::Triggered
}
