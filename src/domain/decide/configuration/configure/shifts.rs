//! Makes a schedule match imported shifts within a range, with as few overrides as possible.

use super::id_of;
use crate::command::Rejection;
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::on_call::overrides;
use crate::decide::on_call::schedule::check_time;
use crate::fact::Fact;
use crate::id::{OverrideId, ScheduleId, UserId};
use crate::on_call::schedule::changes::NewOverride;
use crate::on_call::schedule::{OnCallSource, Override, Schedule, Shift};
use crate::span::{Span, clip};

/// Maximum cost of rendering the range, in the units of [`Schedule::cost`].
const COST_MAX: u64 = 500_000;

/// Applies imported shifts. In the gaps between them, the layers decide who is on call. Nothing changes outside the
/// range or in the past.
pub(super) fn apply(
    draft: &mut Draft,
    name: &str,
    range: Span,
    shifts: &[NewOverride],
) -> Result<(), Rejection> {
    let id = id_of::<Schedule>(draft, name, "schedule")?;
    validate(name, range, shifts)?;
    let Some(range) = clip(range, Span { start: draft.now, end: range.end }) else { return Ok(()) };
    let schedule = check::find::<Schedule>(draft, id)?;
    if schedule.cost(range) > COST_MAX {
        return Err(check::invalid(format!("schedule {name}: the range is too long; import fewer shifts")));
    }
    let desired = Assignments::new(shifts.iter().map(|shift| (span_of(shift), shift.user)));
    let current = draft.state.resolve_schedule(&schedule).shifts(range);
    let is_stale = |shift: &Shift| {
        matches!(shift.on_call.by, OnCallSource::Override(_))
            && clip(shift.span, range).is_some_and(|span| !desired.has(span, shift.on_call.user))
    };
    // An outdated override is harmless while other overrides hide it, but removing those overrides could expose it.
    // Therefore, if any outdated override is visible, remove every outdated override in the range.
    if current.iter().any(is_stale) {
        for entry in &schedule.overrides {
            if clip(entry.span(), range).is_some_and(|span| !desired.has(span, entry.user)) {
                cut_out(draft, id, entry, range)?;
            }
        }
    }

    let schedule = check::find::<Schedule>(draft, id)?;
    let current = draft.state.resolve_schedule(&schedule).shifts(range);
    let on_call = Assignments::new(current.iter().map(|shift| (shift.span, shift.on_call.user)));
    // Do not create an override that merely repeats the rotation. Overrides apply even during time off, so such an
    // override would displace whoever is covering for an absent user.
    let scheduled = Assignments::new(
        current.iter().map(|shift| (shift.span, shift.on_call.instead_of.unwrap_or(shift.on_call.user))),
    );
    for shift in shifts {
        let differs = |span| !on_call.has(span, shift.user) && !scheduled.has(span, shift.user);
        if clip(span_of(shift), range).is_some_and(differs) {
            overrides::create(draft, id, shift)?;
        }
    }
    Ok(())
}

fn validate(name: &str, range: Span, shifts: &[NewOverride]) -> Result<(), Rejection> {
    let mut errors = check::Errors::default();
    check_time("end", range.end, &mut errors);
    let is_inside =
        |shift: &NewOverride| range.start <= shift.start && shift.start < shift.end && shift.end <= range.end;
    errors.unless(shifts.iter().all(is_inside), || {
        format!("schedule {name}: every shift must end after it starts, and lie between `start` and `end`")
    });
    errors.unless(shifts.is_sorted_by(|earlier, later| earlier.end <= later.start), || {
        format!("schedule {name}: shifts must be in order and must not overlap")
    });
    errors.into_invalid()
}

/// Removes the part of an override that lies in the range. The remaining parts keep their precedence.
fn cut_out(draft: &mut Draft, schedule: ScheduleId, entry: &Override, range: Span) -> Result<(), Rejection> {
    let before = Override { end: range.start, ..entry.clone() };
    let after = Override { start: range.end, ..entry.clone() };
    match (before.span().is_empty(), after.span().is_empty()) {
        (true, true) => draft.emit(Fact::OverrideRemoved { schedule, id: entry.id }),
        (true, false) => draft.emit(Fact::OverrideSet { schedule, entry: after }),
        (false, true) => draft.emit(Fact::OverrideSet { schedule, entry: before }),
        (false, false) => {
            draft.emit(Fact::OverrideSet { schedule, entry: before });
            let updated = check::find::<Schedule>(draft, schedule)?;
            let place = updated.overrides.iter().take_while(|other| other.id != entry.id).count();
            let entry = Override { id: OverrideId::from(check::next_object_id(draft)?), ..after };
            let place = u32::try_from(place + 1).unwrap_or(u32::MAX);
            draft.emit(Fact::OverrideRestored { schedule, entry, place, fresh: true });
        }
    }
    Ok(())
}

fn span_of(shift: &NewOverride) -> Span {
    Span { start: shift.start, end: shift.end }
}

/// The on-call user for each time span, in chronological order. Adjacent shifts of the same user are merged.
struct Assignments(Vec<(Span, UserId)>);

impl Assignments {
    fn new(shifts: impl Iterator<Item = (Span, UserId)>) -> Self {
        let mut joined: Vec<(Span, UserId)> = Vec::new();
        for (span, user) in shifts {
            match joined.last_mut() {
                Some((last, last_user)) if *last_user == user && last.end == span.start => {
                    last.end = span.end
                }
                _ => joined.push((span, user)),
            }
        }
        Self(joined)
    }

    /// Whether `user` is on call for all of `span`.
    fn has(&self, span: Span, user: UserId) -> bool {
        let index = self.0.partition_point(|(assigned, _)| assigned.end <= span.start);
        self.0.get(index).is_some_and(|(assigned, assigned_user)| {
            *assigned_user == user && assigned.start <= span.start && span.end <= assigned.end
        })
    }
}
