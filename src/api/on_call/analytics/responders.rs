//! Responder metrics: in total, or by responder and team.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use pd_domain::analysis::report::analytics::{Effort, History, Transfer};
use pd_domain::id::{ScheduleId, TeamId, UserId};
use pd_domain::on_call::policy::DirectTarget;
use pd_domain::span::{Span, clip, merge_spans};
use pd_domain::state::State;
use pd_wire::rest::analytics::{Analytics, AnalyticsRequest, ResponderMetrics, RowKey};

use super::selection::Selection;
use super::{effort_metrics, mean_seconds, respond, team_key};
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::ranges::check_cost;

/// A responder and their team, or `None` for the totals row.
type Key = Option<(UserId, Option<TeamId>)>;

#[derive(Default)]
struct Row {
    effort: Effort,
    first_level: Shifts,
    higher_levels: Shifts,
}

type Shifts = BTreeMap<UserId, Vec<Span>>;

pub(super) async fn in_total(
    cx: RequestContext,
    request: AnalyticsRequest,
) -> ApiResult<Analytics<ResponderMetrics>> {
    metrics(&cx, request, |_, _| vec![None]).await
}

pub(super) async fn by_team(
    cx: RequestContext,
    request: AnalyticsRequest,
) -> ApiResult<Analytics<ResponderMetrics>> {
    metrics(&cx, request, |user, teams| teams.iter().map(|team| Some((user, *team))).collect()).await
}

/// Computes the responder metrics. Given a user and a set of teams, `keys` returns the keys of the rows that the
/// user's work is added to.
async fn metrics(
    cx: &RequestContext,
    request: AnalyticsRequest,
    keys: fn(UserId, &[Option<TeamId>]) -> Vec<Key>,
) -> ApiResult<Analytics<ResponderMetrics>> {
    if request.aggregate_unit.is_some() {
        return Err(Error::invalid("aggregate_unit: only incident metrics can be split by period"));
    }
    let selection = Selection::parse(cx, &request)?;
    let mut rows: BTreeMap<Key, Row> = BTreeMap::new();
    let now = cx.deps().clock.now();
    let mut candidates = selection.candidates(cx).await?;
    while let Some(found) = candidates.try_next().await? {
        let history = History::of(found.incident(), now);
        if !selection.matches(&cx.state, found.incident(), &history) {
            continue;
        }
        let teams = selection.teams_of(&cx.state, found.incident().policy);
        for (user, part) in history.responders.iter().filter(|(user, _)| selection.includes_responder(**user))
        {
            for key in keys(*user, &teams) {
                rows.entry(key).or_default().effort.add(*user, part, history.until);
            }
        }
    }

    let mut rendered = BTreeMap::new();
    for policy in cx.state.policies_during(selection.range).collect::<Vec<_>>() {
        let teams = selection.teams_of(&cx.state, policy.id);
        // Nobody was on call for a policy before it existed.
        let range = clip(Span { start: policy.created_at(), ..Span::ALWAYS }, selection.range);
        let Some(range) = range.filter(|_| !teams.is_empty()) else { continue };
        for level in 0..policy.level_count() {
            for (applied, target) in policy.targets(level).collect::<Vec<_>>() {
                let range = range.intersection(applied);
                for (user, span) in shifts_of(&cx.state, target, selection.range, &mut rendered)? {
                    let Some(span) = clip(span, range).filter(|_| selection.includes_responder(user)) else {
                        continue;
                    };
                    for key in keys(user, &teams) {
                        let row = rows.entry(key).or_default();
                        let shifts = if level == 0 { &mut row.first_level } else { &mut row.higher_levels };
                        shifts.entry(user).or_default().push(span);
                    }
                }
                tokio::task::yield_now().await;
            }
        }
    }

    let view = cx.view()?;
    let row_key = |key: Key| {
        key.map_or_else(RowKey::default, |(user, team)| RowKey {
            responder_id: Some(user.to_string()),
            responder_name: Some(view.name(user).into_owned()),
            ..team_key(&cx.state, team)
        })
    };
    let mut data: Vec<_> = rows.into_iter().map(|(key, row)| show(&cx.state, row_key(key), row)).collect();
    data.sort_by(|a, b| a.key.cmp(&b.key));
    respond(data, request)
}

/// Returns the target's shifts in `range`. `rendered` caches each schedule's shifts, because many policies can
/// share a schedule.
fn shifts_of(
    state: &State,
    target: DirectTarget,
    range: Span,
    rendered: &mut BTreeMap<ScheduleId, Vec<(UserId, Span)>>,
) -> Result<Vec<(UserId, Span)>, Error> {
    let id = match target {
        DirectTarget::User(user) => return Ok(vec![(user, range)]),
        DirectTarget::Schedule(id) => id,
    };
    if let Entry::Vacant(entry) = rendered.entry(id) {
        check_cost(state.render_cost(id, range))?;
        let shifts =
            state.resolve_schedule_by_id(id).map(|schedule| schedule.shifts(range)).unwrap_or_default();
        entry.insert(shifts.into_iter().map(|shift| (shift.on_call.user, shift.span)).collect());
    }
    Ok(rendered.get(&id).cloned().unwrap_or_default())
}

/// Returns the total time on call. A user's overlapping shifts are counted only once.
fn seconds_on_call(levels: &[&Shifts]) -> u64 {
    let mut by_user = Shifts::new();
    for (user, spans) in levels.iter().copied().flatten() {
        by_user.entry(*user).or_default().extend(spans);
    }
    by_user
        .into_values()
        .flat_map(merge_spans)
        .map(|span| span.end.since(span.start))
        .sum::<Duration>()
        .as_secs()
}

fn show(state: &State, key: RowKey, Row { effort, first_level, higher_levels }: Row) -> ResponderMetrics {
    let from = |transfer| effort.transfers_from.get(&transfer).copied().unwrap_or(0);
    let to = |transfer| effort.transfers_to.get(&transfer).copied().unwrap_or(0);
    ResponderMetrics {
        key,
        effort: effort_metrics(state, &effort),
        total_incident_count: effort.involvements,
        total_incidents_acknowledged: effort.acknowledged,
        total_incidents_manual_escalated_from: from(Transfer::ManualEscalation),
        total_incidents_manual_escalated_to: to(Transfer::ManualEscalation),
        total_incidents_timeout_escalated_from: from(Transfer::TimeoutEscalation),
        total_incidents_timeout_escalated_to: to(Transfer::TimeoutEscalation),
        total_incidents_reassigned_from: from(Transfer::Reassignment),
        total_incidents_reassigned_to: to(Transfer::Reassignment),
        total_seconds_on_call: seconds_on_call(&[&first_level, &higher_levels]),
        total_seconds_on_call_level_1: seconds_on_call(&[&first_level]),
        total_seconds_on_call_level_2_plus: seconds_on_call(&[&higher_levels]),
        mean_time_to_acknowledge_seconds: mean_seconds(&effort.to_acknowledge),
        mean_engaged_seconds: mean_seconds(&effort.engaged),
    }
}
