//! Corrects the timers that were set while the clock was ahead.
//!
//! Normally the deciding process measures how far the clock stepped back. If no process measured the step, for
//! example after a failover, the step is inferred from changes that are timestamped in the future. Those timestamps
//! give only a lower bound on its size. The corrected timers are then still late by the real time that has passed
//! since the latest change.

use std::time::Duration;

use pd_base::time::Timestamp;

use crate::decide::draft::Draft;
use crate::decide::input::Input;
use crate::decide::paging::{escalation, retry};
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::{Hold, HoldReason, Incident, LogEntryKind, Timer};
use crate::service::heartbeat::{Heartbeat, PingKind};
use crate::state::State;
use crate::system::clock_step::{ClockCorrection, ClockStep};

/// If a change is timestamped further in the future than this, the clock is assumed to have been set back. Skew
/// between two healthy clocks cannot explain such a difference.
const SET_BACK_AFTER: Duration = Duration::from_secs(60);

pub(crate) fn is_from_wrong_clock(recorded_at: Timestamp, now: Timestamp) -> bool {
    recorded_at.since(now) > SET_BACK_AFTER
}

/// Whether any timers need correcting. If so, a decision must run even though no timer may be due.
pub fn has_timers_to_correct(state: &State, now: Timestamp) -> bool {
    due_correction(state, &[], now).is_some()
}

pub(crate) fn correct_timers(draft: &mut Draft, batch: &[Input]) {
    let Some(mut correction) = due_correction(&draft.state, batch, draft.now) else { return };
    if draft.state.up_since > draft.now {
        draft.emit(Fact::UptimeCorrected { since: draft.now });
    }
    let has_more_heartbeats = correct_heartbeats(draft, correction.step);
    let has_more_incidents = correct_incidents(draft, &mut correction);
    let remaining = (has_more_heartbeats || has_more_incidents).then_some(correction);
    if remaining != draft.state.clock_correction {
        draft.emit(Fact::ClockCorrectionSet(remaining.map(Box::new)));
    }
}

fn due_correction(state: &State, batch: &[Input], now: Timestamp) -> Option<ClockCorrection> {
    if !state.has_format_8() {
        return None;
    }
    let steps = batch.iter().filter_map(|input| match input {
        Input::ClockSetBack(step) => Some(*step),
        _ => None,
    });
    let latest_change = state.timed.get_max().map_or(now, |(at, _)| *at).max(state.up_since);
    let lower_bound = latest_change.since(now);
    let step = match (steps.reduce(ClockStep::followed_by), state.clock_correction) {
        (None, Some(unfinished)) => return Some(unfinished),
        // Restart the correction with both steps combined. Timers that were already corrected then fire early,
        // which is safer than leaving the other timers late.
        (Some(measured), Some(unfinished)) => unfinished.step.followed_by(measured),
        // The measured step is too small if a crash interrupted the measurement, so use at least the lower bound.
        (Some(measured), None) => ClockStep { back_by: measured.back_by.max(lower_bound), ..measured },
        (None, None) if is_from_wrong_clock(latest_change, now) => {
            ClockStep { back_by: lower_bound, correct_until: now }
        }
        (None, None) => return None,
    };
    let last = state.incidents.get_max().map_or(IncidentNumber::new(0), |(number, _)| *number);
    Some(ClockCorrection { step, done: IncidentNumber::new(0), last })
}

/// Corrects the timers of as many incidents as the budget allows. Returns whether any incidents remain for the next
/// decision.
fn correct_incidents(draft: &mut Draft, correction: &mut ClockCorrection) -> bool {
    let ClockCorrection { step, done, last } = *correction;
    let incidents = draft.state.incidents.clone();
    let mut affected = incidents
        .range(done..=last)
        .map(|(_, incident)| incident)
        .filter(|incident| incident.number > done && incident.is_open())
        .filter(|incident| incident.updated_at > step.correct_until);
    draft.budget.for_each(draft, &mut affected, |draft, incident| {
        let timers = corrected_timers(&draft.state, incident, step, draft.now);
        let number = incident.number;
        draft.emit(Fact::TimersCorrected { number, back_by: step.back_by, timers, at: draft.now });
        correction.done = number;
    });
    affected.next().is_some()
}

/// Corrects the deadlines of as many heartbeats as the budget allows. Returns whether any heartbeats remain for the
/// next decision.
fn correct_heartbeats(draft: &mut Draft, step: ClockStep) -> bool {
    let now = draft.now;
    let heartbeats = draft.state.heartbeats.clone();
    let mut affected = heartbeats
        .values()
        .filter_map(|heartbeat| Some((heartbeat.id, corrected_deadline(heartbeat, step, now)?)));
    draft.budget.for_each(draft, &mut affected, |draft, (id, due_at)| {
        draft.emit(Fact::HeartbeatPostponed { id, due_at });
    });
    affected.next().is_some()
}

/// Returns an earlier deadline for the heartbeat, but only if the current deadline is certainly wrong. Moving every
/// deadline could cause a false page for every healthy job.
fn corrected_deadline(heartbeat: &Heartbeat, step: ClockStep, now: Timestamp) -> Option<Timestamp> {
    let due_at = heartbeat.beat.due_at?;
    let last_ping = heartbeat.beat.last.as_ref();
    let last_kind = last_ping.map_or(PingKind::Success, |ping| ping.kind);
    let deadline_after = |pinged_at| heartbeat.due_after_ping(last_kind, pinged_at);
    if let Some(ping) = last_ping.filter(|ping| is_from_wrong_clock(ping.at, now)) {
        let deadline = deadline_after(ping.at.minus(step.back_by).min(now)).max(now);
        return (deadline < due_at).then_some(deadline);
    }
    // The clock's earlier jump forward looked like an outage, so the deadline may have been extended too far.
    let latest = deadline_after(now);
    is_from_wrong_clock(due_at, latest).then_some(latest)
}

/// Returns the incident's timers that must move, with their new due times. Calendar times, such as the end of a
/// shift or a maintenance window, do not depend on the clock and are left alone.
fn corrected_timers(
    state: &State,
    incident: &Incident,
    step: ClockStep,
    now: Timestamp,
) -> Vec<(Timer, Timestamp)> {
    let Some(service) = state.services.get(&incident.service) else { return Vec::new() };
    let delay = escalation::current_rule(state, incident).map(|rule| rule.delay.max(escalation::DELAY_MIN));
    let silence = if incident.snoozed { snooze_length(incident) } else { service.acknowledgement_timeout };
    let report_wait_end = incident.escalation.report_wait.as_ref().map(|wait| wait.until);
    let timers = [
        (Timer::Page, incident.escalation.deferred.as_ref().map(|paging| paging.since), Some(Duration::ZERO)),
        (Timer::Escalate, incident.escalation.next_at, delay),
        (Timer::Unacknowledge, incident.unacknowledge_at, silence),
        (Timer::Remind, incident.remind_at, service.reminder_interval),
        (Timer::AutoResolve, incident.auto_resolve_at, service.auto_resolve_timeout),
        (Timer::Release, incident.hold.as_ref().and_then(|hold| hold.until), pause_length(incident)),
        (Timer::EndReportWait, report_wait_end, Some(retry::REPORT_WAIT)),
    ];
    let corrected = |(timer, due, length): (Timer, Option<Timestamp>, Option<Duration>)| {
        let (due, length) = due.zip(length)?;
        if due.minus(length) <= step.correct_until {
            return None;
        }
        // The timer may have been set while the clock was correct. Paging early is safe, but resolving early is
        // not.
        let latest = now.plus(length);
        let corrected = match timer {
            Timer::AutoResolve => latest,
            _ => due.minus(step.back_by).clamp(now, latest),
        };
        (corrected < due).then_some((timer, corrected))
    };
    timers.into_iter().filter_map(corrected).collect()
}

fn snooze_length(incident: &Incident) -> Option<Duration> {
    incident.timeline.iter().rev().find_map(|entry| match entry.what {
        LogEntryKind::Snoozed { until, .. } => Some(until.since(entry.at)),
        _ => None,
    })
}

fn pause_length(incident: &Incident) -> Option<Duration> {
    incident.hold.as_ref().filter(|hold| hold.reason == HoldReason::Paused)?;
    incident.timeline.iter().rev().find_map(|entry| match entry.what {
        LogEntryKind::Held { hold: Hold { until, .. } } => until.map(|until| until.since(entry.at)),
        _ => None,
    })
}
