//! `GET /shifts`: a single list of the shifts, overrides, gaps and time off for selected users, schedules or teams.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::zone::Zone;
use pd_domain::id::{ScheduleId, TeamId, UserId};
use pd_domain::on_call::schedule::{OnCallSource, Shift, gaps, join_by_user};
use pd_domain::query::on_call::ResolvedSchedule;
use pd_domain::span::{Span, clip};
use pd_wire::endpoints;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::shifts::{AgendaEntry, AgendaKind};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::ranges::{check_cost, check_length};
use crate::routes::Routes;
use crate::view::View;

const DEFAULT_RANGE: Duration = Duration::from_hours(28 * 24);
const ENTRIES_MAX: usize = 10_000;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::LIST_SHIFTS, list)
}

async fn list(cx: RequestContext) -> ApiResult<Many<AgendaEntry>> {
    let state = &*cx.state;
    let view = cx.view()?;
    let start = cx.query.time("since")?.unwrap_or(view.now).whole_second();
    let range = Span { start, end: cx.query.time("until")?.unwrap_or(start.plus(DEFAULT_RANGE)) };
    check_length(range)?;
    let users: Vec<UserId> = cx.query.parse_all("user_ids", "a user ID")?;
    let schedule_ids: Vec<ScheduleId> = cx.query.parse_all("schedule_ids", "a schedule ID")?;
    let teams: Vec<TeamId> = cx.query.parse_all("team_ids", "a team ID")?;
    let user_schedule_ids =
        BTreeSet::from_iter(users.iter().flat_map(|user| state.schedules_of(*user, start)));
    let selected_teams = teams.iter().filter_map(|id| state.teams.get(id));
    let team_schedule_ids =
        BTreeSet::from_iter(selected_teams.flat_map(|team| state.team_schedules(team, range)));
    let schedules = Vec::from_iter(state.schedules_since(start).filter(|id| {
        (users.is_empty() || user_schedule_ids.contains(id))
            && (schedule_ids.is_empty() || schedule_ids.contains(id))
            && (teams.is_empty() || team_schedule_ids.contains(id))
    }));
    check_cost(schedules.iter().map(|id| state.render_cost(*id, range)).fold(0, u64::saturating_add))?;
    let zone = cx.query.zone()?.unwrap_or_else(Zone::utc);
    let entries = agenda(&view, &schedules, &users, range, &zone);
    if entries.len() > ENTRIES_MAX {
        return Err(Error::invalid(format!(
            "until: the range has more than {ENTRIES_MAX} shifts; request a shorter range or fewer schedules"
        )));
    }
    Ok(Many(entries))
}

/// Returns the agenda entries for `schedules`, sorted by start time. If `users` is not empty, only their entries
/// are included. The caller must check the cost of rendering the schedules.
pub fn agenda(
    view: &View<'_>,
    schedules: &[ScheduleId],
    users: &[UserId],
    range: Span,
    zone: &Zone,
) -> Vec<AgendaEntry> {
    let mut entries = Vec::new();
    let mut add = |span: Span, entry: AgendaEntry| {
        entries.push((
            span,
            AgendaEntry { start: zone.to_iso(span.start), end: zone.to_iso(span.end), ..entry },
        ));
    };
    let reference = |user: Option<UserId>| user.map(|user| view.reference(user));
    let mut members = BTreeSet::from_iter(users.iter().copied());
    for &id in schedules {
        let Some(resolved) = view.state.resolve_schedule_by_id(id) else { continue };
        let blank = AgendaEntry { schedule: Some(view.reference(id)), ..AgendaEntry::default() };
        let shifts = resolved.shifts(range);
        for Duty { span, kind, user, instead_of } in duties(&resolved, &shifts) {
            let on_call = reference(Some(user));
            if users.is_empty() || users.contains(&user) {
                add(
                    span,
                    AgendaEntry { kind, user: on_call, instead_of: reference(instead_of), ..blank.clone() },
                );
            } else if instead_of.is_some_and(|replaced| users.contains(&replaced)) {
                let kind = AgendaKind::Covered;
                add(
                    span,
                    AgendaEntry { kind, user: reference(instead_of), covered_by: on_call, ..blank.clone() },
                );
            }
        }
        if let Some(schedule) = view.state.schedules.get(&id).filter(|_| users.is_empty()) {
            // Report only future gaps. A past gap cannot be filled, and may only mean that the schedule is new.
            let future = Span { start: view.now.whole_second(), ..Span::ALWAYS };
            for gap in gaps(&shifts, range).into_iter().filter_map(|gap| clip(gap, future)) {
                add(gap, AgendaEntry { kind: AgendaKind::Gap, ..blank.clone() });
            }
            let layers = schedule.layers.iter().filter(|layer| layer.end.is_none_or(|end| end > range.start));
            members.extend(layers.flat_map(|layer| &layer.users));
            members.extend(shifts.iter().map(|shift| shift.on_call.user));
        }
    }
    for user in members {
        for span in view.state.absences.of(user).iter().filter_map(|absence| clip(*absence, range)) {
            let user = reference(Some(user));
            add(span, AgendaEntry { kind: AgendaKind::TimeOff, user, ..AgendaEntry::default() });
        }
    }
    entries.sort_by_key(|(span, _)| *span);
    entries.into_iter().map(|(_, entry)| entry).collect()
}

/// A period in which one user is on call for one reason.
struct Duty {
    span: Span,
    kind: AgendaKind,
    user: UserId,
    instead_of: Option<UserId>,
}

/// Merges adjacent shifts that differ only in their layer. Splits each override into one duty for each user that it
/// replaces.
fn duties(schedule: &ResolvedSchedule<'_>, shifts: &[Shift]) -> Vec<Duty> {
    let mut duties: Vec<Duty> = Vec::new();
    for shift in shifts {
        let user = shift.on_call.user;
        let (kind, parts) = match shift.on_call.by {
            OnCallSource::Layer(_) => (AgendaKind::Shift, vec![(shift.span, shift.on_call.instead_of)]),
            OnCallSource::Override(_) => {
                let replaced = schedule.rotation_shifts(shift.span);
                let mut parts =
                    Vec::from_iter(gaps(&replaced, shift.span).into_iter().map(|gap| (gap, None)));
                for (span, regular) in join_by_user(&replaced) {
                    parts.push((span, Some(regular).filter(|regular| *regular != user)));
                }
                parts.sort();
                (AgendaKind::Override, parts)
            }
        };
        for (span, instead_of) in parts {
            match duties.last_mut() {
                Some(last)
                    if (last.span.end, last.kind, last.user, last.instead_of)
                        == (span.start, kind, user, instead_of) =>
                {
                    last.span.end = span.end;
                }
                _ => duties.push(Duty { span, kind, user, instead_of }),
            }
        }
    }
    duties
}
