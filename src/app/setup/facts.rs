//! Summarizes configuration objects as labeled values, for both lists and pages.

use pd_api::view::View;
use pd_base::config::exact_duration;
use pd_base::text::{count_of, some_of};
use pd_domain::event::rule::{Rule, RuleScope};
use pd_domain::notification::team_channel::TeamChannel;
use pd_domain::object::Object as _;
use pd_domain::on_call::policy::{EscalationPolicy, Strategy, Target};
use pd_domain::on_call::schedule::Schedule;
use pd_domain::service::heartbeat::Heartbeat;
use pd_domain::service::maintenance::MaintenanceWindow;
use pd_domain::service::{Grouping, Service, UrgencyRule};
use pd_domain::user::User;
use pd_domain::user::team::Team;

use crate::context::AppContext;
use crate::manual_page::on_call_now;
use crate::on_call::until;

const NAMES_MAX: usize = 10;

/// Labels and values. Empty values are not shown.
pub(super) type Facts = Vec<(String, String)>;

fn facts<const N: usize>(pairs: [(&str, String); N]) -> Facts {
    pairs.map(|(label, value)| (label.to_owned(), value)).into()
}

/// Returns a service's status badge, as (CSS class, label, link).
pub(super) fn state(view: &View<'_>, service: &Service) -> (&'static str, String, String) {
    let open = view.state.open_counts.get(&service.id).copied().unwrap_or_default();
    let in_maintenance = view
        .state
        .windows
        .values()
        .any(|window| window.is_running(view.now) && view.state.window_covers(window, service.id));
    let (class, label) = match (open.triggered, open.acknowledged) {
        (count @ 1.., _) => ("triggered", format!("● {count} triggered")),
        (_, count @ 1..) => ("acknowledged", format!("◐ {count} acknowledged")),
        _ if service.disabled => ("held", "○ Disabled".to_owned()),
        _ if in_maintenance => ("held", "○ In maintenance".to_owned()),
        _ => ("resolved", "✓ No incidents".to_owned()),
    };
    (class, label, format!("/app/incidents?of={}", service.id))
}

pub(super) fn service(view: &View<'_>, service: &Service) -> Facts {
    let urgency = match service.urgency_rule {
        UrgencyRule::Constant(urgency) => urgency.as_str(),
        UrgencyRule::SeverityBased => "based on severity",
        UrgencyRule::SupportHours { .. } => "based on support hours",
    };
    let grouping = service.grouping.as_ref().map(|grouping| match grouping {
        Grouping::Time(_) => "by time".to_owned(),
        Grouping::Fields { fields, within, .. } => {
            format!("by {}, within {}", fields.join(", "), exact_duration(*within))
        }
    });
    let heartbeats = view.state.heartbeats.referrers(service.id).map(|heartbeat| heartbeat.name());
    let global = view.state.global_rules().iter().filter(|rule| view.state.rule_applies_to(rule, service.id));
    let own =
        view.state.rules.get(&RuleScope::Service(service.id)).into_iter().flat_map(|rules| rules.iter());
    facts([
        ("Description", service.description.as_deref().unwrap_or_default().to_owned()),
        ("Policy", view.name(service.escalation_policy).into_owned()),
        ("Urgency", urgency.to_owned()),
        ("Grouping", grouping.unwrap_or_default()),
        ("Global rules", rule_names(global)),
        ("Event rules", rule_names(own)),
        (
            "Alert sources",
            Vec::from_iter(
                service.integrations.iter().map(|integration| &*integration.name).chain(heartbeats),
            )
            .join(", "),
        ),
    ])
}

/// Lists the rules that are in effect, and points out those that keep alerts from paging.
fn rule_names<'a>(rules: impl Iterator<Item = &'a Rule>) -> String {
    let label = |rule: &Rule| {
        if rule.silences() { format!("{} (silences alerts)", rule.name) } else { rule.name.to_string() }
    };
    some_of(rules.filter(|rule| rule.is_active()).map(label), NAMES_MAX)
}

pub(super) fn policy(view: &View<'_>, policy: &EscalationPolicy) -> Facts {
    let on_call = on_call_now(view, vec![policy.id]).remove(&policy.id).unwrap_or_default();
    let levels = (1..).zip(&policy.rules).map(|(level, rule)| {
        let targets = rule.targets.iter().map(|target| match *target {
            Target::User(id) => view.name(id).into_owned(),
            Target::Schedule(id) => format!("schedule {}", view.name(id)),
            Target::Team(id) => format!("team {}", view.name(id)),
        });
        let strategy = if rule.strategy == Strategy::RoundRobin { " (round-robin)" } else { "" };
        let now = on_call.get(&level).map_or_else(|| "nobody".to_owned(), |users| view.user_names(users));
        let text = format!(
            "{}{strategy}\ncurrently {now}; escalates after {}",
            Vec::from_iter(targets).join(", "),
            exact_duration(rule.delay)
        );
        (format!("Level {level}"), text)
    });
    let rounds = (policy.num_loops > 0).then(|| ("Rounds".to_owned(), (policy.num_loops + 1).to_string()));
    let services = some_of(view.state.services.referrers(policy.id).map(|service| &service.name), NAMES_MAX);
    levels.chain(rounds).chain([("Services".to_owned(), services)]).collect()
}

pub(super) fn schedule(cx: &AppContext, view: &View<'_>, schedule: &Schedule) -> Facts {
    let now = match view.state.resolve_schedule(schedule).shift(cx.now) {
        Some(shift) => format!("{}, {}", cx.person(shift.on_call.user), until(cx, shift.span.end)),
        None => "nobody".to_owned(),
    };
    facts([
        ("Description", schedule.description.as_deref().unwrap_or_default().to_owned()),
        ("On call now", now),
        ("Time zone", schedule.time_zone.to_string()),
    ])
}

pub(super) fn team(team: &Team) -> Facts {
    let protection =
        team.is_protected().then(|| format!("Non-members are at most {}s", team.default_role.as_str()));
    facts([
        ("Description", team.description.as_deref().unwrap_or_default().to_owned()),
        ("Size", count_of(team.members.len(), "member")),
        ("Protected", protection.unwrap_or_default()),
    ])
}

pub(super) fn user(cx: &AppContext, user: &User) -> Facts {
    facts([
        ("Email", cx.cx.open_or_empty(user, &user.email)),
        ("Role", user.role.access().role_name().to_owned()),
        ("Time zone", user.time_zone.to_string()),
    ])
}

pub(super) fn heartbeat(view: &View<'_>, heartbeat: &Heartbeat) -> Facts {
    let expected = match &heartbeat.cron {
        _ if heartbeat.paused => "never (paused)".to_owned(),
        Some(cron) => format!("{} in {}", cron.expression, cron.time_zone),
        None => format!("every {}", exact_duration(heartbeat.period)),
    };
    facts([
        ("Service", view.name(heartbeat.service).into_owned()),
        ("Expected", expected),
        ("Grace period", exact_duration(heartbeat.grace)),
    ])
}

pub(super) fn window(cx: &AppContext, view: &View<'_>, window: &MaintenanceWindow) -> Facts {
    let services = some_of(window.services.iter().map(|id| view.name(*id)), NAMES_MAX);
    facts([
        ("Status", if window.is_running(cx.now) { "in progress" } else { "not in progress" }.to_owned()),
        ("Starts", cx.reader.zone.format_with_zone(window.start)),
        ("Ends", cx.reader.zone.format_with_zone(window.end)),
        ("Repeats", window.weekly.as_ref().map_or("", |_| "weekly").to_owned()),
        ("Covers", if services.is_empty() { "all services".to_owned() } else { services }),
        (
            "Only if",
            window.condition.as_ref().map(|condition| condition.source().to_string()).unwrap_or_default(),
        ),
    ])
}

pub(super) fn channel(view: &View<'_>, channel: &TeamChannel) -> Facts {
    let policies = some_of(view.state.policies.referrers(channel.id).map(|policy| &policy.name), NAMES_MAX);
    let user_group = channel.on_call.as_ref().and_then(|sync| sync.user_group.as_ref());
    facts([
        ("Type", channel.channel.spec().label.to_owned()),
        ("Incidents of", if policies.is_empty() { "no escalation policy yet".to_owned() } else { policies }),
        ("Handoffs of", some_of(channel.handoffs.iter().map(|id| view.name(*id)), NAMES_MAX)),
        (
            "Shows who is on call for",
            some_of(channel.on_call_schedules().iter().map(|id| view.name(*id)), NAMES_MAX),
        ),
        ("User group", user_group.map(|handle| format!("@{handle}")).unwrap_or_default()),
    ])
}

/// Says what a rule does to paging, and for which events.
pub(super) fn rule(rule: &Rule) -> String {
    let effect = match rule.actions.pause {
        _ if rule.disabled => "disabled".to_owned(),
        _ if rule.shadow => "in shadow mode".to_owned(),
        _ if rule.silences() => "silences alerts".to_owned(),
        Some(pause) => format!("delays pages by {}", exact_duration(pause)),
        None => "active".to_owned(),
    };
    match &rule.condition {
        Some(condition) => format!("{effect}, if {}", condition.source()),
        None => format!("{effect}, for every event"),
    }
}
