//! Describes the effect of an edit by comparing the states before and after it.

use std::time::Duration;

use pd_api::configuration::edit::PlannedEdit;
use pd_api::rest::error::Error;
use pd_base::kind::Kind;
use pd_base::text::{count_of, some_of};
use pd_domain::decide::first_level_users;
use pd_domain::event::expression::Condition;
use pd_domain::id::{
    HeartbeatId, MaintenanceWindowId, ObjectId, PolicyId, ScheduleId, ServiceId, TeamId, UserId,
};
use pd_domain::on_call::schedule::gaps;
use pd_domain::query::access::authorization::Principal;
use pd_domain::query::on_call::cover::may_respond;
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_domain::user::Urgency;
use pd_wire::endpoints;
use pd_wire::param::SERVICE_IDS;
use pd_wire::rest::envelope::One;
use pd_wire::rest::event_rule::EventRule;
use serde_json::Value;

use super::field::Control;
use super::input::{Input, Row};
use super::problem::Problem;
use super::renaming;
use super::subject::Subject;
use crate::calendar::COST_MAX;
use crate::context::AppContext;
use crate::on_call::span_text;
use crate::plan_view::{Difference, PlanView};
use crate::prose::{Prose, without_command};

const LISTED_MAX: usize = 10;
/// How far ahead to look for gaps.
const HORIZON: Duration = Duration::from_hours(13 * 7 * 24);

/// `saved` is the subject in the planned state. `before` is `None` if it is new.
pub(super) async fn review(
    cx: &AppContext,
    planned: &PlannedEdit,
    saved: &Subject,
    before: Option<&Row>,
    typed: &Row,
) -> Result<PlanView, Error> {
    let object = saved.load(cx, &planned.state)?;
    let after = Row::of(cx, &saved.fields(), &object);
    let mut view = PlanView::default();
    view.differences = differences(before, &after, typed);
    let name = &after.inputs[0].text;
    if let Some(old_name) = before.map(|before| &before.inputs[0].text).filter(|old_name| *old_name != name) {
        view.warnings
            .extend(renaming::warnings(&planned.state, saved, old_name, name).iter().map(Prose::new));
    }
    view.warnings.extend(planned.plan.team_impact.iter().map(Prose::new));
    view.warnings.extend(
        planned
            .plan
            .notes
            .iter()
            .map(|note| Problem::from_message(&without_command(note), typed).describe(typed)),
    );
    if let Some(warning) = object["when"].as_str().and_then(|source| Condition::new(source).warning()) {
        view.warn(format!("check the condition: {warning}"));
    }
    match *saved {
        Subject::Object(kind, Some(id)) => {
            add_paging(cx, &planned.state, kind, id, &mut view)?;
            if object["group_by"] == "time" && object["grouping"]["within"].is_null() {
                view.warn("without a time in “Group within”, unrelated alerts join an open incident until it is resolved, instead of paging");
            }
            let warning = match kind {
                Kind::Schedule => gap_warning(cx, &planned.state, id.into()),
                Kind::Team => former_member_warning(cx, &planned.state, id.into()),
                Kind::User => demotion_warning(cx, &planned.state, id.into()),
                Kind::Window => window_warning(cx, &planned.state, id.into()),
                Kind::Service if object["urgency"] == "low" => {
                    Some("incidents on this service have low urgency, so they do not escalate".to_owned())
                }
                Kind::Heartbeat => heartbeat_warning(cx, &planned.state, id.into()),
                _ => None,
            };
            view.warnings.extend(warning.map(Prose::new));
        }
        Subject::Rule(service, _) => add_matches(cx, service, &object, &mut view).await,
        _ => {}
    }
    view.add_rotation_shifts(cx, &planned.plan.effects);
    Ok(view)
}

fn differences(before: Option<&Row>, after: &Row, typed: &Row) -> Vec<Difference> {
    let mut differences = Vec::new();
    for input in &typed.inputs {
        let field = &input.field;
        let lines = |row: &Row| {
            row.input(field.key).filter(|_| row.applies(field)).map(Input::describe).unwrap_or_default()
        };
        let old = before.map(lines).unwrap_or_default();
        let sets_secret = matches!(field.control, Control::Secret) && !lines(typed).is_empty();
        let new = if sets_secret { vec!["A new secret".to_owned()] } else { lines(after) };
        if old != new {
            let missing = |lines: &[String], others: &[String]| {
                lines.iter().filter(|line| !others.contains(line)).cloned().collect()
            };
            differences.push(Difference {
                label: field.label,
                removed: missing(&old, &new),
                added: missing(&new, &old),
            });
        }
    }
    differences
}

/// Adds who would be paged first by the policy or service itself, or by the policies that use a schedule or team.
fn add_paging(
    cx: &AppContext,
    after: &State,
    kind: Kind,
    id: ObjectId,
    view: &mut PlanView,
) -> Result<(), Error> {
    let pagers = match kind {
        Kind::Policy | Kind::Service => vec![(kind, id)],
        Kind::Schedule | Kind::Team => after
            .policies
            .referrers(id)
            .take(LISTED_MAX)
            .map(|policy| (Kind::Policy, policy.id.into()))
            .collect(),
        _ => return Ok(()),
    };
    if kind == Kind::Schedule && pagers.is_empty() {
        view.warn("this schedule pages nobody until you add it to an escalation policy");
    }
    let names = cx.cx.view()?;
    let first_paged = |state: &State, id: ObjectId| -> Option<Vec<UserId>> {
        let policy = state
            .services
            .get(&ServiceId::from(id))
            .map_or(PolicyId::from(id), |service| service.escalation_policy);
        Some(first_level_users(state, state.policies.get(&policy)?, names.now))
    };
    let mut lines = Vec::new();
    for (kind, id) in pagers {
        if after.services.get(&ServiceId::from(id)).is_some_and(|service| service.disabled) {
            view.warn("this service is disabled, so its alerts will page nobody");
            continue;
        }
        let users = first_paged(after, id).unwrap_or_default();
        let recipients = names.paged_recipients(users.iter().copied(), Urgency::High);
        for user in &recipients.unreachable_users {
            view.warn(format!("no contact method can reach {}", user.name()));
        }
        let who = if recipients.is_empty() {
            "✕ The first level would reach nobody".to_owned()
        } else {
            recipients.describe(LISTED_MAX)
        };
        let mut detail = format!(
            "Through {} {}",
            kind.names().label,
            after.object(kind, id).map_or("", |object| object.name())
        );
        if let Some(old) = first_paged(&cx.cx.state, id).filter(|old| *old != users && !old.is_empty()) {
            detail +=
                &format!(", instead of {}", some_of(old.iter().map(|user| cx.person(*user)), LISTED_MAX));
        }
        lines.push((who, detail));
    }
    view.add_section("A high-urgency incident would now page", lines);
    Ok(())
}

/// The plan lists only the first few shift changes, so it can omit a later gap.
fn gap_warning(cx: &AppContext, after: &State, id: ScheduleId) -> Option<String> {
    let now = cx.cx.deps().clock.now();
    let range = Span { start: now, end: now.plus(HORIZON) };
    let gaps_in = |state: &State| {
        let schedule =
            state.resolve_schedule_by_id(id).filter(|_| state.render_cost(id, range) <= COST_MAX)?;
        Some(gaps(&schedule.shifts(range), range))
    };
    let known = gaps_in(&cx.cx.state).unwrap_or_default();
    let mut new = gaps_in(after)?;
    new.retain(|gap| !known.iter().any(|old| old.intersection(*gap) == *gap));
    let first = span_text(cx, *new.first()?);
    Some(format!(
        "this leaves {} in the next three months; first, nobody is on call {first}",
        count_of(new.len(), "new gap")
    ))
}

fn former_member_warning(cx: &AppContext, after: &State, id: TeamId) -> Option<String> {
    let team = after.teams.get(&id)?;
    let has_shifts = |user: UserId| {
        after
            .schedules
            .referrers(user)
            .any(|schedule| team.schedules.contains(&schedule.id) && schedule.includes_user(user, cx.now))
    };
    let members = cx.cx.state.teams.get(&id)?.members.iter().map(|member| member.user);
    let former = members.filter(|user| team.role_of(*user).is_none() && has_shifts(*user));
    let names = some_of(former.filter_map(|user| after.user_name(user)), LISTED_MAX);
    (!names.is_empty()).then(|| format!("the team's schedules will still include {names}"))
}

fn heartbeat_warning(cx: &AppContext, after: &State, id: HeartbeatId) -> Option<String> {
    let heartbeat = after.heartbeats.get(&id)?;
    if heartbeat.paused {
        return Some("a missed ping will not page anyone".to_owned());
    }
    let due_at = heartbeat.beat.due_at?;
    if cx.cx.state.heartbeats.get(&id)?.beat.due_at == Some(due_at) {
        return None;
    }
    if due_at <= cx.cx.deps().clock.now() {
        return Some("the last ping is too old for these settings, so saving opens an incident".to_owned());
    }
    Some(format!("the next ping is now due by {}", cx.time(due_at)))
}

fn demotion_warning(cx: &AppContext, after: &State, id: UserId) -> Option<String> {
    if id == cx.user.id && !Principal::of_user(after.users.get(&id)?).is_admin() {
        return Some(
            "this is your own account, and only another admin can give you this role back".to_owned(),
        );
    }
    if may_respond(after, id) || !may_respond(&cx.cx.state, id) {
        return None;
    }
    let schedules = after.schedules.referrers(id).filter(|schedule| schedule.includes_user(id, cx.now));
    let names = some_of(schedules.map(|schedule| &schedule.name), LISTED_MAX);
    (!names.is_empty()).then(|| format!("an observer is still paged, and this user stays on call in {names}"))
}

fn window_warning(cx: &AppContext, after: &State, id: MaintenanceWindowId) -> Option<String> {
    let window = after.windows.get(&id)?;
    let covered = after.services.values().filter(|service| after.window_covers(window, service.id));
    let services = some_of(covered.map(|service| &service.name), LISTED_MAX);
    let alerts = if window.condition.is_some() { "matching alerts" } else { "alerts" };
    let when = span_text(cx, Span { start: window.start, end: window.end });
    let repeats = if window.weekly.is_some() { ", and in every later occurrence" } else { "" };
    let mut warning =
        format!("new {alerts} on {services} will not page {when} ({}){repeats}", cx.reader.zone.name());
    if cx.cx.state.windows.get(&id).is_some_and(|old| old.is_running(cx.now)) {
        warning += ". Held incidents that it no longer covers will page when you save";
    }
    Some(warning)
}

/// Tries a rule's condition on past alerts.
async fn add_matches(cx: &AppContext, service: Option<ServiceId>, rule: &Value, view: &mut PlanView) {
    let condition = rule["when"].as_str().map(str::to_owned);
    if condition.is_none() {
        view.warn("this rule has no condition, so it applies to every alert");
    }
    let include_protected_teams = rule["include_protected_teams"] == true;
    let trial =
        EventRule { name: "trial".to_owned(), condition, include_protected_teams, ..EventRule::default() };
    let call =
        service.into_iter().fold(endpoints::TRY_RULE.send(One(trial)), |call, id| call.with(SERVICE_IDS, id));
    match cx.call(call).await {
        Ok(One(report)) => {
            let totals = report.notes.iter().map(|note| (Prose::new(note).0, String::new()));
            let examples = report.rows.iter().rev().take(LISTED_MAX).map(|row| {
                (
                    format!("#{} {}", row.incident_number, row.alert),
                    format!("{} · {} · {}", row.service, cx.time_of(&row.created_at), row.effect),
                )
            });
            view.add_section("In the last 30 days", totals.chain(examples));
        }
        Err(error) => view.warn(format!("the rule could not be tried on past alerts: {}", error.text())),
    }
}
