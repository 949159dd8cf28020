//! `/app/services`: a read-only list of services and escalation policies. Each entry shows its `pd check` findings
//! and the command that edits it.

use askama::Template;
use axum::extract::Query;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_base::config::exact_duration;
use pd_base::encoding::shell_quote;
use pd_base::text::some_of;
use pd_domain::access::Access::Observe;
use pd_domain::event::rule::{Rule, RuleScope};
use pd_domain::id::ObjectId;
use pd_domain::object::{Object, Table};
use pd_domain::on_call::policy::{EscalationPolicy, Strategy, Target};
use pd_domain::service::{Grouping, Service, UrgencyRule};
use pd_wire::endpoints;
use pd_wire::rest::analysis::{Check, Finding};
use pd_wire::rest::envelope::One;
use serde::Deserialize;

use super::context::AppContext;
use super::frame::{self, Frame, SERVICES, Tab};
use super::manual_page::on_call_now;

/// Maximum number of cards on the page. The others can be found by searching.
const CARDS_MAX: usize = 40;
const FINDINGS_MAX: usize = 50;
const RULES_MAX: usize = 10;

pub(crate) fn routes() -> Routes {
    Routes::default().get("/app/services", Observe, services).get("/app/policies", Observe, policies).get(
        "/app/check",
        Observe,
        check,
    )
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct SearchQuery {
    q: String,
}

#[derive(Template)]
#[template(path = "services.html")]
struct Screen {
    frame: Frame,
    tabs: Vec<Tab>,
    /// The kind of object on the cards, or `None` if the screen lists all findings instead.
    kind: Option<&'static str>,
    words: String,
    cards: Vec<Card>,
    check: Check,
}

struct Card {
    href: String,
    name: String,
    /// The status badge, as (CSS class, label, link).
    state: Option<(&'static str, String, String)>,
    facts: Vec<(String, String)>,
    findings: Vec<Finding>,
    command: String,
}

async fn services(cx: AppContext, Query(search): Query<SearchQuery>) -> ApiResult {
    let check = findings(&cx).await;
    let view = cx.cx.view()?;
    let cards = matching(&view.state.services, &search).map(|found_service| Card {
        state: Some(state(&view, found_service)),
        ..card(found_service, &check, service(&view, found_service))
    });
    show(&cx, "services", cards.collect(), search, check)
}

async fn policies(cx: AppContext, Query(search): Query<SearchQuery>) -> ApiResult {
    let check = findings(&cx).await;
    let view = cx.cx.view()?;
    let cards = matching(&view.state.policies, &search)
        .map(|found_policy| card(found_policy, &check, policy(&view, found_policy)));
    show(&cx, "policies", cards.collect(), search, check)
}

async fn check(cx: AppContext) -> ApiResult {
    show(&cx, "check", Vec::new(), SearchQuery::default(), findings(&cx).await)
}

/// Runs the coverage check. If the check itself fails, the failure is reported as a finding.
async fn findings(cx: &AppContext) -> Check {
    cx.call(endpoints::CHECK_COVERAGE.call()).await.map_or_else(
        |error| {
            let finding = Finding {
                severity: "warning".to_owned(),
                summary: format!("check failed: {}", error.text()),
                ..Finding::default()
            };
            Check { warnings: 1, findings: vec![finding], ..Check::default() }
        },
        |One(check)| check,
    )
}

fn show(
    cx: &AppContext,
    page: &'static str,
    cards: Vec<Card>,
    search: SearchQuery,
    mut check: Check,
) -> ApiResult {
    let count = check.problems + check.warnings;
    let tabs = [
        ("services", "Services".to_owned()),
        ("policies", "Policies".to_owned()),
        ("check", format!("Findings {count}")),
    ];
    let tabs = tabs
        .map(|(path, label)| Tab { href: format!("/app/{path}"), label, is_current: path == page })
        .into();
    check.more += check.findings.len().saturating_sub(FINDINGS_MAX);
    check.findings.truncate(FINDINGS_MAX);
    let kind = Some(page).filter(|page| *page != "check");
    frame::show(&Screen { frame: cx.frame(SERVICES, ""), tabs, kind, words: search.q, cards, check })
}

fn matching<'a, T: Object>(
    table: &'a Table<T>,
    search: &SearchQuery,
) -> impl Iterator<Item = &'a T> + use<'a, T> {
    let words = search.q.trim().to_lowercase();
    let all = table.by_name().filter_map(|id| table.get(&id));
    all.map(|object| &**object)
        .filter(move |object| object.name().to_lowercase().contains(&words))
        .take(CARDS_MAX)
}

fn card<T: Object>(object: &T, check: &Check, mut facts: Vec<(String, String)>) -> Card {
    let id: ObjectId = object.id().into();
    facts.retain(|(_, value)| !value.is_empty());
    Card {
        href: format!("/app/{}/{id}", T::KIND.names().plural),
        name: object.name().to_owned(),
        state: None,
        facts,
        findings: check
            .findings
            .iter()
            .filter(|finding| finding.subject.as_ref().is_some_and(|subject| subject.id == id.as_str()))
            .cloned()
            .collect(),
        command: edit_command(object),
    }
}

pub(crate) fn edit_command<T: Object>(object: &T) -> String {
    format!("pd {} edit {}", T::KIND.names().command.unwrap_or_default(), shell_quote(object.name()))
}

pub(crate) fn state(view: &View<'_>, service: &Service) -> (&'static str, String, String) {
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

pub(crate) fn service(view: &View<'_>, service: &Service) -> Vec<(String, String)> {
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
    let facts = [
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
    ];
    facts.map(|(name, value)| (name.to_owned(), value)).into()
}

/// Lists the rules that are in effect, and points out those that keep alerts from paging.
fn rule_names<'a>(rules: impl Iterator<Item = &'a Rule>) -> String {
    let label = |rule: &Rule| {
        if rule.silences() { format!("{} (silences alerts)", rule.name) } else { rule.name.to_string() }
    };
    some_of(rules.filter(|rule| rule.is_active()).map(label), RULES_MAX)
}

pub(crate) fn policy(view: &View<'_>, policy: &EscalationPolicy) -> Vec<(String, String)> {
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
    let services = Vec::from_iter(
        view.state.services.referrers(policy.id).take(CARDS_MAX).map(|service| &*service.name),
    )
    .join(", ");
    levels.chain(rounds).chain([("Services".to_owned(), services)]).collect()
}
