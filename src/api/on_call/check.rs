//! `GET /check`: verifies that escalation policies always reach someone over the coming weeks.

use std::time::Duration;

use pd_base::zone::Zone;
use pd_domain::analysis::check::{Finding, FindingKind, Rendered, check as prove, schedules_in_use};
use pd_domain::id::UserId;
use pd_domain::span::Span;
use pd_domain::user::Urgency;
use pd_wire::endpoints;
use pd_wire::rest::analysis as wire;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::Reference;

use super::check_scope::CheckScope;
use super::{addresses, last_resort};
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::listing::TeamFilter;
use crate::rest::ranges::check_cost;
use crate::routes::Routes;
use crate::view::View;
use crate::view::analysis_text::{self, PROBLEM, WARNING};

const WEEKS_DEFAULT: u64 = 4;
const WEEKS_MAX: u64 = 26;
/// Maximum number of findings in a response.
const FINDINGS_MAX: usize = 2_000;
/// Maximum number of spans listed for each finding.
const SPANS_MAX: usize = 100;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::CHECK_COVERAGE, check)
}

async fn check(cx: RequestContext) -> ApiResult<One<wire::Check>> {
    let range = range(&cx)?;
    let scope = CheckScope::parse(&cx)?;
    let state = &cx.state;
    let mut rendered = Rendered::new(range);
    for id in schedules_in_use(state) {
        check_cost(state.render_cost(id, range))?;
        rendered.render(state, id);
        // Yield so that other requests can proceed.
        tokio::task::yield_now().await;
    }
    let mut found = prove(state, &rendered, &cx.deps().settings.channels);
    let view = cx.view()?;
    let settings = &cx.deps().settings;
    let mut unusable = addresses::unusable(&view, &settings.channels);
    unusable.extend(last_resort::only_on_console(&view));
    unusable.extend(crate::calendars::findings::all(&view));
    unusable.extend(crate::sign_in::sessions::not_joined(&view));
    unusable.extend(crate::services::event_rules::findings(&view, &TeamFilter::parse(&cx.query, state)?));
    unusable.extend(crate::sign_in::sessions::teams_not_synced(&view));
    found.retain(|finding| scope.includes(kind(&finding.kind), subject(&view, &finding.kind).as_ref()));
    unusable.retain(|finding| scope.includes(&finding.kind, finding.subject.as_ref()));
    let count = found.len() + unusable.len();
    let problems = found.iter().filter(|finding| finding.is_problem()).count()
        + unusable.iter().filter(|finding| finding.severity == PROBLEM).count();
    let mut findings: Vec<_> =
        found.iter().take(FINDINGS_MAX).map(|finding| to_wire(&view, finding)).collect();
    findings.extend(unusable);
    let mut notes = crate::services::first_ping::findings(&view);
    notes.retain(|finding| scope.includes(&finding.kind, finding.subject.as_ref()));
    let total = count + notes.len();
    findings.extend(notes);
    findings.sort_by_key(|finding| finding.severity != PROBLEM);
    findings.truncate(FINDINGS_MAX);
    Ok(One(wire::Check {
        ok: problems == 0,
        since: range.start.to_iso(),
        until: range.end.to_iso(),
        problems,
        warnings: count - problems,
        policies: scope.count(&state.policies),
        services: scope.count(&state.services),
        schedules: scope.count(&state.schedules),
        users: scope.count(&state.users),
        more: total - findings.len(),
        findings,
    }))
}

fn range(cx: &RequestContext) -> Result<Span, Error> {
    let weeks = match cx.query.get("weeks") {
        None => WEEKS_DEFAULT,
        Some(text) => {
            let weeks = text.parse().ok().filter(|weeks| (1..=WEEKS_MAX).contains(weeks));
            let invalid = || Error::invalid(format!("weeks: `{text}` is not a number from 1 to {WEEKS_MAX}"));
            weeks.ok_or_else(invalid)?
        }
    };
    let start = cx.deps().clock.now();
    Ok(Span { start, end: start.plus(Duration::from_secs(weeks * 7 * 24 * 60 * 60)) })
}

fn to_wire(view: &View<'_>, finding: &Finding) -> wire::Finding {
    let zone = Zone::named_or_utc(&finding.time_zone);
    let period = |span: &Span| wire::Period { start: zone.to_iso(span.start), end: zone.to_iso(span.end) };
    let level = match &finding.kind {
        FindingKind::LevelReachesNobody { level, .. } => Some(*level),
        _ => None,
    };
    let mut summary = analysis_text::finding(view, finding);
    if let FindingKind::UserUnreachable { user, .. } = &finding.kind
        && let Some(commands) = rule_commands(view, *user, &finding.urgencies)
    {
        summary = format!("{summary}; run {commands}");
    }
    wire::Finding {
        severity: if finding.is_problem() { PROBLEM } else { WARNING }.to_owned(),
        kind: kind(&finding.kind).to_owned(),
        summary,
        subject: subject(view, &finding.kind),
        level,
        urgencies: finding.urgencies.iter().map(|urgency| urgency.as_str().to_owned()).collect(),
        always: finding.spans.is_empty(),
        spans: finding.spans.iter().take(SPANS_MAX).map(period).collect(),
        more_spans: finding.spans.len().saturating_sub(SPANS_MAX),
        time_zone: finding.time_zone.to_string(),
    }
}

/// Returns the commands that make a user reachable at these urgencies, if they have a working contact method.
fn rule_commands(view: &View<'_>, user: UserId, urgencies: &[Urgency]) -> Option<String> {
    let user = view.state.users.get(&user)?;
    let method = user.contact_methods.iter().find(|method| {
        view.channels.contains(&method.channel)
            && !method.health.has_failed()
            && method.health.opted_out_at().is_none()
    })?;
    let user_argument = addresses::user_argument(view, user);
    // Fall back to the ID where the type would be ambiguous.
    let same_type = user.contact_methods.iter().filter(|other| other.channel == method.channel).count();
    let method_argument =
        if same_type == 1 { method.channel.name().to_owned() } else { method.id.to_string() };
    let command = |urgency: &Urgency| {
        format!("`pd user rule add {user_argument} {method_argument} --urgency {}`", urgency.as_str())
    };
    Some(urgencies.iter().map(command).collect::<Vec<_>>().join(" and "))
}

fn kind(finding_kind: &FindingKind) -> &'static str {
    match finding_kind {
        FindingKind::PolicyReachesNobody { .. } => "policy_reaches_nobody",
        FindingKind::PolicyWithoutLevel { .. } => "policy_without_level",
        FindingKind::ServiceReachesNobody { .. } => "service_reaches_nobody",
        FindingKind::LevelReachesNobody { .. } => "level_reaches_nobody",
        FindingKind::ServiceWithoutSource { .. } => "service_without_integration",
        FindingKind::ScheduleGap { .. } => "schedule_gap",
        FindingKind::OverridesRunOut { .. } => "overrides_run_out",
        FindingKind::LayerAbsent { .. } => "layer_absent",
        FindingKind::ShiftConflict { .. } => "shift_conflict",
        FindingKind::UserUnreachable { .. } => "user_unreachable",
        FindingKind::UserWithoutRule { .. } => "user_without_rule",
        FindingKind::LastResortUnreachable { .. } => "last_resort_unreachable",
    }
}

fn subject(view: &View<'_>, finding_kind: &FindingKind) -> Option<Reference> {
    Some(match finding_kind {
        FindingKind::PolicyReachesNobody { policy, .. }
        | FindingKind::PolicyWithoutLevel { policy }
        | FindingKind::LevelReachesNobody { policy, .. } => view.reference(*policy),
        FindingKind::ServiceReachesNobody { service, .. } | FindingKind::ServiceWithoutSource { service } => {
            view.reference(*service)
        }
        FindingKind::ScheduleGap { schedule, .. }
        | FindingKind::OverridesRunOut { schedule, .. }
        | FindingKind::ShiftConflict { schedule, .. }
        | FindingKind::LayerAbsent { schedule, .. } => view.reference(*schedule),
        FindingKind::UserUnreachable { user, .. } | FindingKind::UserWithoutRule { user, .. } => {
            view.reference(*user)
        }
        FindingKind::LastResortUnreachable { user } => return user.map(|user| view.reference(user)),
    })
}
