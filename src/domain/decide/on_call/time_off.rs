//! Commands that add and remove time off. Each user's time off is stored in a dedicated calendar.

use super::calendar::check_change;
use super::schedule::ENDED_KEPT_FOR;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{CalendarId, OverrideId, UserId};
use crate::on_call::schedule::changes::CalendarChange;
use crate::on_call::schedule::{Calendar, CalendarSource, Override, Schedule, gaps};
use crate::span::{Span, merge_spans, minus};
use crate::user::User;

pub(crate) fn add(draft: &mut Draft, user: UserId, span: Span) -> Result<CommandOutput, Rejection> {
    let span = clip_to_future(draft, span)?;
    change_absences(draft, user, |current| merge_spans([current, &[span]].concat()))?;
    for schedule in draft.state.schedules.referrers(user).cloned().collect::<Vec<_>>() {
        cut_overrides(draft, &schedule, user, span)?;
    }
    Ok(CommandOutput::Changed)
}

pub(crate) fn remove(draft: &mut Draft, user: UserId, span: Span) -> Result<CommandOutput, Rejection> {
    let span = clip_to_future(draft, span)?;
    change_absences(draft, user, |current| minus(current, &[span]))?;
    Ok(CommandOutput::Changed)
}

fn clip_to_future(draft: &Draft, span: Span) -> Result<Span, Rejection> {
    let mut errors = Errors::default();
    errors.unless(!span.is_empty(), || "the end time must be after the start time".to_owned());
    errors.unless(span.end > draft.now, || "cannot add time off in the past".to_owned());
    errors.into_invalid().map(|()| Span { start: span.start.max(draft.now.whole_second()), ..span })
}

fn change_absences(
    draft: &mut Draft,
    user: UserId,
    change: impl FnOnce(&[Span]) -> Vec<Span>,
) -> Result<(), Rejection> {
    let user = check::find::<User>(draft, user)?;
    let old = draft
        .state
        .calendars
        .referrers(user.id)
        .find(|calendar| calendar.source == Some(CalendarSource::TimeOff))
        .cloned();
    let current = old.as_ref().map_or(&[][..], |calendar| &calendar.absences);
    let mut absences = change(current);
    if absences == current {
        return Ok(());
    }
    absences.retain(|span| span.end > draft.now.minus(ENDED_KEPT_FOR));
    check_change(draft, &CalendarChange { absences: Some(absences.clone()), ..CalendarChange::default() })?;
    let (id, created_at) = match old {
        Some(old) => (old.id, old.created_at),
        // Each user has only one time-off calendar, so no quota is needed.
        None => (CalendarId::from(check::next_object_id(draft)?), draft.now),
    };
    draft.emit(Fact::CalendarSet(Box::new(Calendar {
        id,
        name: format!("Time off for {}", user.name).into(),
        users: vec![user.id],
        absences,
        read_at: draft.now,
        created_at,
        source: Some(CalendarSource::TimeOff),
        filter: None,
        user_absences: Vec::new(),
    })));
    Ok(())
}

/// Cuts the time off out of the user's overrides, which would otherwise keep the user on call while they are
/// absent. An override is left alone if nobody would be on call without it.
fn cut_overrides(
    draft: &mut Draft,
    schedule: &Schedule,
    user: UserId,
    absence: Span,
) -> Result<(), Rejection> {
    let others = Schedule {
        overrides: schedule.overrides.iter().filter(|other| other.user != user).cloned().collect(),
        ..schedule.clone()
    };
    // Iterate in reverse, so that the positions of earlier overrides stay valid.
    for (place, entry) in
        schedule.overrides.iter().enumerate().rev().filter(|(_, candidate)| candidate.user == user)
    {
        let cut = entry.span().intersection(absence);
        if cut.is_empty() || !gaps(&draft.state.resolve_schedule(&others).shifts(cut), cut).is_empty() {
            continue;
        }
        let part = |span: &Span| Override { start: span.start, end: span.end, ..entry.clone() };
        let rest = minus(&[entry.span()], &[cut]);
        let schedule = schedule.id;
        draft.emit(match rest.first() {
            Some(first) => Fact::OverrideSet { schedule, entry: part(first) },
            None => Fact::OverrideRemoved { schedule, id: entry.id },
        });
        if let Some(second) = rest.get(1) {
            let entry = Override { id: OverrideId::from(check::next_object_id(draft)?), ..part(second) };
            let place = u32::try_from(place).unwrap_or(u32::MAX);
            draft.emit(Fact::OverrideRestored { schedule, entry, place, fresh: true });
        }
    }
    Ok(())
}
