//! Escalation through the levels of a policy, ending at the last resort.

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

/// Minimum time spent at a level, regardless of the policy. This keeps a single decision from cycling through
/// levels forever.
pub(crate) const DELAY_MIN: Duration = Duration::from_secs(1);

/// Enters an escalation level. Levels that cannot reach anyone are skipped, and if no level remains, the last
/// resort is paged.
pub(crate) fn enter_level(
    draft: &mut Draft,
    number: IncidentNumber,
    level: u8,
    round: u8,
    reason: EscalateReason,
    by: Agent,
) {
    enter_level_with(draft, number, level, round, reason, by, Vec::new());
}

/// Like [`enter_level`], but also pages `additional_users` at the first level that is entered.
pub(crate) fn enter_level_with(
    draft: &mut Draft,
    number: IncidentNumber,
    level: u8,
    round: u8,
    reason: EscalateReason,
    by: Agent,
    mut additional_users: Vec<UserId>,
) {
    let mut level = level;
    let mut round = round;
    let mut reason = reason;
    let mut by = by;
    let mut has_gone_back = false;
    while let Some(incident) = draft.open_incident(number).cloned() {
        let policy = draft.state.policies.get(&incident.policy).cloned();
        let rule = policy.as_ref().and_then(|policy| policy.rules.get(usize::from(level).checked_sub(1)?));
        let Some(rule) = rule else {
            let repeated = policy.as_ref().filter(|_| !has_gone_back);
            if let Some(earlier) = repeated.and_then(|current_policy| {
                time_off::level_to_repeat(&draft.state, &incident, current_policy, draft.now)
            }) {
                level = earlier;
                has_gone_back = true;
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
            level = 1;
            round += 1;
            continue;
        };
        let time_off_handling = policy.as_ref().map_or(AbsentUsers::Paged, |current_policy| {
            time_off::in_escalation(&draft.state, &incident, current_policy, draft.now)
        });
        let LevelUsers { mut users, on_call, next_target: next } =
            level::resolve(&draft.state, rule, time_off_handling, draft.now);
        if let Some(next) = next {
            draft.emit(Fact::RoundRobinAdvanced { rule: rule.id, next });
        }
        additional_users.retain(|user| !users.contains(user));
        users.append(&mut additional_users);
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
        level = next_level(draft, number);
        reason = EscalateReason::NobodyReached;
        by = Agent::Service(incident.service);
    }
}

/// Enters the next level after a timeout.
pub(crate) fn time_out(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number) else { return };
    if incident.escalation.by_hand {
        return manual_page::time_out(draft, number);
    }
    let round = incident.escalation.round;
    let by = Agent::Service(incident.service);
    enter_level(draft, number, next_level(draft, number), round, EscalateReason::Timeout, by);
}

/// Returns the first level that has not been paged in this round, or one past the last level.
fn next_level(draft: &Draft, number: IncidentNumber) -> u8 {
    let level = draft.open_incident(number).map_or(0, |incident| draft.state.escalation_level(incident));
    level.saturating_add(1)
}

/// Records that the last page reached nobody, and escalates immediately.
pub(crate) fn escalate_unreached(draft: &mut Draft, number: IncidentNumber, reason: UnreachedReason) {
    let Some(incident) = draft.open_incident(number) else { return };
    let now = draft.now;
    let by = Agent::Service(incident.service);
    let escalation = &incident.escalation;
    let level = escalation.level;
    let round = escalation.round;
    let by_hand = escalation.by_hand;
    let exhausted = escalation.exhausted;
    let is_outside_policy = escalation.by_hand || escalation.fallback;
    let reported_level = if is_outside_policy { 0 } else { level };
    draft.emit(Fact::NobodyReached { number, level: reported_level, reason, at: now });
    if by_hand {
        // The manually chosen assignees cannot be reached, so the policy takes over.
        manual_page::escalate(draft, number, EscalateReason::NobodyReached, by);
    } else if !exhausted {
        enter_level(draft, number, next_level(draft, number), round, EscalateReason::NobodyReached, by);
    }
}

/// Pages again after an acknowledgment has ended. If the assignees were chosen manually, they are paged. Otherwise
/// the current level is paged, and escalation continues from there.
pub(crate) fn page_again(draft: &mut Draft, number: IncidentNumber, by: Agent) {
    let Some(incident) = draft.open_incident(number) else { return };
    let escalation = &incident.escalation;
    if escalation.by_hand {
        manual_page::start(draft, number);
        return draft.page_later(number, Purpose::Unacknowledged);
    }
    let level = current_level(&draft.state, incident);
    let round = escalation.round;
    enter_level(draft, number, level, round, EscalateReason::Unacknowledged, by);
}

/// Returns the incident's level, or the policy's last level if the policy has since been shortened.
pub(crate) fn current_level(state: &State, incident: &Incident) -> u8 {
    let levels = state.policies.get(&incident.policy).map_or(0, |policy| policy.rules.len());
    state.escalation_level(incident).min(u8::try_from(levels).unwrap_or(u8::MAX)).max(1)
}

/// Returns the users on call for the incident's level.
pub(crate) fn on_call(state: &State, incident: &Incident, now: Timestamp) -> Vec<UserId> {
    current_rule(state, incident).map_or_else(Vec::new, |rule| level::on_call(state, rule, now))
}

/// Returns the next time that the on-call users for the incident's level may change, or `None` if they never do.
pub(crate) fn shift_end(state: &State, incident: &Incident, now: Timestamp) -> Option<Timestamp> {
    level::next_change(state, current_rule(state, incident)?, now)
}

pub(crate) fn current_rule<'s>(state: &'s State, incident: &Incident) -> Option<&'s EscalationRule> {
    let policy = state.policies.get(&incident.policy)?;
    policy.rules.get(usize::from(current_level(state, incident)).checked_sub(1)?)
}

/// Returns the purpose to use for a level's pages, given the reason why the level was entered.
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

/// Handles a round in which no level reached anyone.
///
/// The last resort is paged even if an earlier round reached someone, because that person has not responded. The
/// next round does not begin immediately, since it would fail in the same way. It begins when the last level's
/// timer expires, by which time a receiver may have recovered or a new shift may have started.
fn end_unreached_round(draft: &mut Draft, incident: &Incident, has_next_round: bool) {
    draft.cancel_page(incident.number);
    page_last_resort(draft, incident.number);
    // A manual page gets no further rounds, because the user who sent it is waiting for the result.
    if !has_next_round || incident.is_manual_page || incident.escalation.next_at.is_none() {
        exhaust(draft, incident.number);
    }
}

/// Ends the escalation after the last round.
fn exhaust(draft: &mut Draft, number: IncidentNumber) {
    draft.emit(Fact::EscalationExhausted { number, at: draft.now });
    // On a retry, the requester was already notified when the first escalation ended.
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

/// Returns the last-resort user, or `None` if the policy has just paged that user. A page with an unknown outcome
/// does not count, so the user is paged once more and the new page is marked as a possible duplicate.
fn untried_fallback_user(state: &State, incident: &Incident, now: Timestamp) -> Option<UserId> {
    let user = state.last_resort()?;
    state.users.get(&user)?;
    let policy = state.policies.get(&incident.policy);
    let tried = policy.is_some_and(|current_policy| {
        level::pages_user(
            state,
            current_policy,
            user,
            time_off::in_escalation(state, incident, current_policy, now),
            now,
        )
    });
    let unsure = incident.escalation.unsure.iter().any(|delivery| delivery.user == user && !delivery.again);
    (!tried || unsure).then_some(user)
}

/// Returns the on-call users of the policy's first level, skipping levels whose users are all on time off. These
/// users are paged when a policy is requested as a responder.
pub fn first_level_users(state: &State, policy: &EscalationPolicy, now: Timestamp) -> Vec<UserId> {
    let time_off_handling = AbsentUsers::in_levels(state, &policy.rules, &[], now);
    let mut levels = policy.rules.iter().map(|rule| level::resolve(state, rule, time_off_handling, now));
    levels
        .find(|resolved| !resolved.users.is_empty() || resolved.on_call.absent.is_empty())
        .map(|resolved| resolved.users)
        .unwrap_or_default()
}

pub(crate) fn is_triggered(incident: &Incident) -> bool {
    incident.status == Status::Triggered
}
