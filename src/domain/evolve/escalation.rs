//! Applies facts that advance an incident's escalation.

use pd_base::time::Timestamp;

use super::incident::{assign, record_actor};
use super::index_keys::change;
use super::timeline::{omit_last_retry, write, write_as_service};
use crate::access::actor::Agent;
use crate::id::{IncidentNumber, UserId};
use crate::incident::paged_levels::PagedLevels;
use crate::incident::unreached::RetryPace;
use crate::incident::{DeferredPaging, EscalateReason, Escalation, LogEntryKind, UnreachedReason};
use crate::notification::purpose::Purpose;
use crate::on_call::schedule::LevelOnCall;
use crate::state::State;

/// The fields of a `LevelEntered` fact.
pub(super) struct EnteredLevel<'fact> {
    pub(super) level: u8,
    pub(super) round: u8,
    pub(super) reason: EscalateReason,
    pub(super) by: Agent,
    pub(super) users: &'fact [UserId],
    pub(super) on_call: &'fact LevelOnCall,
    pub(super) at: Timestamp,
    pub(super) next_at: Option<Timestamp>,
}

pub(super) fn enter_level(state: &mut State, number: IncidentNumber, entered: &EnteredLevel<'_>) {
    let EnteredLevel { level, round, reason, by, users, on_call, at, next_at } = *entered;
    let paged = paged_levels(state, number, level, round, reason);
    change(state, number, at, |incident| {
        incident.escalation.paged = paged;
        if reason == EscalateReason::Retry {
            omit_last_retry(incident);
        }
        if round > incident.escalation.round {
            write(incident, at, by, LogEntryKind::PathRepeated { round });
        }
        incident.hold = None;
        record_actor(incident, by, at);
        advance(&mut incident.escalation, level, round, reason);
        incident.escalation.next_at = next_at;
        assign(incident, users, at);
        let on_call = on_call.shared();
        let kind = LogEntryKind::Escalated { level, round, reason, users: users.to_vec(), on_call };
        write(incident, at, by, kind);
    });
}

pub(super) fn exhaust(state: &mut State, number: IncidentNumber, at: Timestamp) {
    change(state, number, at, |incident| {
        record_actor(incident, Agent::Service(incident.service), at);
        incident.escalation.next_at = None;
        incident.escalation.exhausted = true;
        incident.escalation.unreached = false;
        write_as_service(incident, at, LogEntryKind::PathExhausted);
    });
}

pub(super) fn assign_last_resort(state: &mut State, number: IncidentNumber, user: UserId, at: Timestamp) {
    change(state, number, at, |incident| {
        incident.escalation.fallback = true;
        incident.escalation.pages.clear();
        assign(incident, &[user], at);
        write_as_service(incident, at, LogEntryKind::FallbackPaged { user });
    });
}

pub(super) fn record_nobody_reached(
    state: &mut State,
    number: IncidentNumber,
    level: u8,
    reason: UnreachedReason,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        incident.escalation.unreached |= level > 0 && !incident.escalation.exhausted;
        if reason == UnreachedReason::NoContactMethod {
            // Planning the deferred pages produced no messages, so nothing is deferred any longer.
            incident.escalation.deferred = None;
        }
        write_as_service(incident, at, LogEntryKind::NobodyReached { level, reason });
    });
}

pub(super) fn defer_paging(state: &mut State, number: IncidentNumber, purpose: Purpose, at: Timestamp) {
    change(state, number, at, |incident| {
        incident.escalation.deferred = Some(Box::new(DeferredPaging { purpose, since: at }));
    });
}

pub(super) fn advance_retries(state: &mut State, at: Timestamp) {
    for (policy, pace) in &state.retry_paces.clone() {
        let not_before = pace.not_before.min(at);
        let reached_at = pace.reached_at.min(at);
        state.retry_paces.insert(*policy, RetryPace { not_before, probes: 0, reached_at });
    }
}

/// Returns the levels that count as paged after the incident enters `level`.
fn paged_levels(
    state: &State,
    number: IncidentNumber,
    level: u8,
    round: u8,
    reason: EscalateReason,
) -> PagedLevels {
    let incident = state.incidents.get(&number).filter(|_| state.has_format_7());
    let Some((incident, policy)) =
        incident.and_then(|incident| Some((incident, state.policies.get(&incident.policy)?)))
    else {
        return PagedLevels::default();
    };
    let escalation = &incident.escalation;
    let continues = match reason {
        // In these cases, the escalation normally advances to a later level. However, it re-enters an earlier level
        // when the only remaining users are on time off.
        EscalateReason::Timeout | EscalateReason::NobodyReached => level > state.escalation_level(incident),
        EscalateReason::Unacknowledged | EscalateReason::ShiftEnded => true,
        EscalateReason::Opened
        | EscalateReason::Requested
        | EscalateReason::Reopened
        | EscalateReason::Retry => false,
    };
    if continues && round == escalation.round && !escalation.by_hand && !escalation.paged.is_empty() {
        escalation.paged.with(&policy.rules, level)
    } else {
        PagedLevels::up_to(&policy.rules, level)
    }
}

/// Moves the escalation to `level` and `round`. The escalation is reset first if the incident was assigned manually
/// or if `reason` starts a new escalation.
fn advance(escalation: &mut Escalation, level: u8, round: u8, reason: EscalateReason) {
    let is_new = escalation.by_hand || reason.starts_escalation();
    if is_new {
        escalation.reached = false;
        escalation.by_hand = false;
        escalation.attempts = 0;
        escalation.is_retry = reason == EscalateReason::Retry;
        if !escalation.is_retry {
            escalation.report_wait = None;
        }
        escalation.before_resolve = None;
    }
    if is_new || round != escalation.round {
        escalation.waited = false;
        escalation.fallback = false;
    } else if reason == EscalateReason::Timeout {
        escalation.waited = true;
    }
    escalation.level = level;
    escalation.round = round;
    escalation.exhausted = false;
    escalation.unreached = false;
    escalation.pages.clear();
    escalation.deferred = None;
}
