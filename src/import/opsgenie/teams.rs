//! Makes the services of a team: its routing rules become routes, its notification policies event rules.

use pd_domain::event::ellipsis;
use pd_domain::event::rule::NAME_CHARS_MAX;
use pd_sources::opsgenie::TEAMS_DETAIL;
use pd_wire::configuration::seconds::{DAY, length};
use pd_wire::configuration::{Rule, Service};

use super::conditions::{Filter, Test, filter};
use super::escalations::Escalations;
use super::rewrites::{self, Alert, Rewrite, policy_filter};
use super::{delay, enabled};
use crate::builder::Builder;
use crate::field::{Field, items, non_blank, text};
use crate::routes::{Preprocessing, RULES_MAX, Route, UNCERTAIN_SUPPRESSION, checked};

/// What decides about the alerts of a team, or of another responder.
#[derive(Default)]
pub(super) struct Flow {
    pub(super) name: String,
    rewrites: Vec<Rewrite>,
    policies: Vec<NotificationPolicy>,
    routes: Vec<RoutingRule>,
    /// `None`: nobody.
    default: Option<Service>,
    /// Whether the default rule has something that was not understood.
    is_uncertain: bool,
}

struct RoutingRule {
    name: String,
    filter: Result<Filter, &'static str>,
    to: Option<Service>,
}

struct NotificationPolicy {
    name: String,
    filter: Option<Filter>,
    suppress: bool,
    /// These two in seconds.
    pause: Option<u64>,
    close: Option<u64>,
}

const UNREAD: &str = "unsupported fields";

impl Flow {
    pub(super) fn for_responder(paging: Service) -> Self {
        Self { name: paging.escalation_policy.clone(), default: Some(paging), ..Self::default() }
    }

    pub(super) fn for_team(
        out: &mut Builder,
        account: &Field,
        escalations: &mut Escalations<'_>,
        team: &Field,
    ) -> Self {
        let mut flow = Self { name: text(&team["name"]).to_owned(), ..Self::default() };
        let mut default = None;
        for (number, rule) in (1..).zip(enabled(&team["routes"])) {
            let (filter, to) = (filter(rule, "criteria"), escalations.paging(out, &rule["notify"]));
            rule.ignore(&["timezone"]);
            let is_default = rule["isDefault"] == true;
            let filter =
                filter.and_then(|filter| if rule.is_understood() { Ok(filter) } else { Err(UNREAD) });
            if !is_default {
                let name = non_blank(&rule["name"]).unwrap_or_else(|| format!("rule {number}"));
                flow.routes.push(RoutingRule { name, filter, to });
                continue;
            }
            if !filter.is_ok_and(|filter| filter.checks.is_empty()) {
                out.skip(
                    &flow.name,
                    "time restrictions and conditions on default routing rules (they always apply in pd)",
                );
                flow.is_uncertain = true;
            }
            default = Some(to);
        }
        flow.default = default.unwrap_or_else(|| {
            out.skip(&flow.name, "teams without a default routing rule (their alerts page an admin)");
            Some(out.fallback_service())
        });
        flow.rewrites = rewrites::policies(out, account, &team["alertPolicies"]);
        flow.policies =
            enabled(&team["policies"]).into_iter().map(|it| notification_policy(out, account, it)).collect();
        flow
    }

    /// Adds its services, and returns the index of the first that alerts come to. `alert` has passed the global policies.
    /// `scope` holds for the alerts that have no other team: only these get a team's policies.
    pub(super) fn services(&self, out: &mut Builder, mut alert: Alert, scope: &Test) -> usize {
        alert.apply(scope, &self.rewrites);
        let (rules, mut closings) = self.policy_rules(out, &alert, scope);
        let mut routes: Vec<_> =
            self.routes.iter().map(|rule| (rule, rule.filter.as_ref().map(|it| alert.test(it)))).collect();
        routes.retain(|(_, test)| *test != Ok(Test::NEVER));
        let guessed = routes.iter().filter(|(_, test)| test.as_ref().is_ok_and(|test| !test.is_certain));
        let guessed = guessed.map(|(rule, _)| format!("{} / {}", self.name, rule.name)).collect::<Vec<_>>();
        for name in &guessed {
            out.skip(
                name,
                "routes that depend on changes made by templates or by skipped actions and policies \
                (pd routes on the original alert)",
            );
        }
        let is_sure = guessed.is_empty() && !self.is_uncertain && !alert.may_be_redirected();
        // Routes that only close must leave room for those that page.
        let has_room = out.file.event_rules.as_ref().map_or(0, Vec::len) < RULES_MAX / 2;
        let is_whole = is_sure && routes.iter().all(|(_, test)| test.is_ok());
        for closing in closings.extract_if(.., |it| it.when != Test::ALWAYS && !(is_whole && has_room)) {
            let why = if is_whole {
                "auto-close settings that exceed the limits for global event rules"
            } else {
                UNCERTAIN_SUPPRESSION
            };
            out.skip(closing.name, why);
        }
        let (mut all, mut default) = (Vec::new(), self.default.clone());
        for (rule, test) in routes {
            let mut to = rule.to.clone();
            if let Ok(test) = &test {
                all.extend(auto_close_routes(&rule.name, test, &mut to, &closings));
            }
            let condition =
                test.map_err(|why| *why).map(|test| test.text().unwrap_or_else(|| "false".to_owned()));
            all.push(Route { name: rule.name.clone(), condition, to });
        }
        all.extend(auto_close_routes("default", &Test::ALWAYS, &mut default, &closings));
        let first = out.file.services.as_ref().map_or(0, Vec::len);
        let index = out.service(
            if is_sure { Preprocessing::Understood } else { Preprocessing::Incomplete },
            &self.name,
            default,
            all,
        );
        for service in (first..=index).filter(|_| !rules.is_empty()) {
            out.service_at(service).event_rules.get_or_insert_default().extend_from_slice(&rules);
        }
        index
    }

    /// The event rules of each of its services, and the policies that close alerts with their conditions.
    fn policy_rules(
        &self,
        out: &mut Builder,
        alert: &Alert,
        scope: &Test,
    ) -> (Vec<Rule>, Vec<AutoClose<'_>>) {
        let (mut rules, mut closings) = (Vec::new(), Vec::new());
        for (priority, name, when) in alert.priorities() {
            let rule = Rule { priority: Some(priority.to_owned()), ..Rule::default() };
            add_rule(out, &mut rules, name, when, rule);
        }
        // At most one policy applies: the first that fits.
        let (mut open, mut is_whole) = (scope.clone(), !alert.may_be_redirected());
        for policy in &self.policies {
            let fits = policy.filter.as_ref().map_or(Test::UNKNOWN, |filter| alert.test(filter));
            is_whole &= fits.is_certain;
            if is_whole && let Some(when) = scope.and(&fits).text() {
                let rule = Rule {
                    stop: true,
                    suppress: policy.suppress,
                    pause: policy.pause.map(length),
                    ..Rule::default()
                };
                is_whole = add_rule(out, &mut rules, &policy.name, when, rule);
                closings.extend(policy.close.filter(|_| is_whole).map(|after| AutoClose {
                    name: &policy.name,
                    when: open.and(&fits),
                    after,
                }));
            }
            if !is_whole
                && policy.filter.is_some()
                && (policy.suppress || policy.pause.or(policy.close).is_some())
            {
                out.skip(&policy.name, UNCERTAIN_SUPPRESSION);
            }
            open = open.and(&fits.negated());
        }
        (rules, closings)
    }

    /// Whom the alert of a heartbeat pages, and whether all is as it is there. Heartbeats pass no event rules.
    pub(super) fn route_heartbeat(&self, mut alert: Alert) -> (Option<Service>, bool) {
        alert.apply(&Test::ALWAYS, &self.rewrites);
        let never = |filter: &Filter| alert.test(filter) == Test::NEVER;
        let mut is_same = !alert.may_be_redirected() && !self.is_uncertain;
        is_same &= self.policies.iter().all(|policy| policy.filter.as_ref().is_some_and(never));
        let mut to = &self.default;
        for rule in &self.routes {
            let test = rule.filter.as_ref().map_or(Test::UNKNOWN, |filter| alert.test(filter));
            is_same &= test == Test::NEVER || test == Test::ALWAYS;
            if test == Test::ALWAYS {
                to = &rule.to;
                break;
            }
        }
        let is_same = is_same && to.is_some();
        let to = to.clone().or_else(|| self.default.clone());
        (to.map(|to| Service { auto_pause: to.auto_pause.clone().filter(|_| is_same), ..to }), is_same)
    }
}

/// Holds for alerts that have one team.
pub(super) fn one_team() -> Test {
    Test::of(format!("custom_details.{TEAMS_DETAIL} is undefined"))
}

struct AutoClose<'a> {
    name: &'a str,
    when: Test,
    /// In seconds.
    after: u64,
}

/// Only a service closes alerts, so those that a policy closes take a route of their own, before the one that fits them. If
/// that is all of them, `to` closes them.
fn auto_close_routes(
    name: &str,
    fits: &Test,
    to: &mut Option<Service>,
    closings: &[AutoClose<'_>],
) -> Vec<Route> {
    let Some(to) = to else { return Vec::new() };
    let mut routes = Vec::new();
    for closing in closings {
        let closes = Service { auto_resolve_timeout: Some(length(closing.after)), ..to.clone() };
        if closing.when == Test::ALWAYS {
            *to = closes;
        } else if let Some(when) = fits.and(&closing.when).text() {
            routes.push(Route {
                name: format!("{name} / {}", closing.name),
                condition: Ok(when),
                to: Some(closes),
            });
        }
    }
    routes
}

/// Returns whether a service can have it.
fn add_rule(out: &mut Builder, rules: &mut Vec<Rule>, name: &str, when: String, rule: Rule) -> bool {
    let Some(when) = checked(when).ok().filter(|_| rules.len() + 1 < RULES_MAX) else {
        out.skip(name, "actions and policies whose conditions exceed the limits for event rules");
        return false;
    };
    // The number makes it unique in its list.
    let name = ellipsis(&format!("{} {name}", rules.len() + 1), NAME_CHARS_MAX).to_string();
    rules.push(Rule { name, when: Some(when), ..rule });
    true
}

fn notification_policy(out: &mut Builder, account: &Field, policy: &Field) -> NotificationPolicy {
    let (name, delayed) = (text(&policy["name"]).to_owned(), &policy["delayAction"]);
    let filter = policy_filter(account, policy);
    let is_for_a_time = delayed["delayOption"] == "for-duration" || delayed["delayOption"].is_default();
    let pause = Some(delay(&delayed["duration"])).filter(|pause| is_for_a_time && (1..=DAY).contains(pause));
    let close = Some(delay(&policy["autoCloseAction"]["duration"])).filter(|after| *after > 0);
    let others = ["autoRestartAction", "deduplicationAction"].map(|action| !policy[action].is_default());
    if others.contains(&true) || (pause.is_none() && !delayed.is_default()) {
        out.skip(&name, "notification policy actions other than suppress, close, and delay for up to a day");
        delayed.ignore(&["delayOption", "untilHour", "untilMinute"]);
    }
    let suppress = policy["suppress"] == true;
    policy.ignore(&["type", "policyDescription", "autoRestartAction", "deduplicationAction"]);
    let filter = filter.and_then(|filter| if policy.is_understood() { Ok(filter) } else { Err(UNREAD) });
    let filter = filter.map_err(|why| out.skip(&name, &format!("notification policies with {why}"))).ok();
    NotificationPolicy { name, filter, suppress, pause, close }
}

pub(super) fn default_route(team: &Field) -> Option<&Field> {
    items(&team["routes"]).find(|rule| rule["isDefault"] == true).map(|rule| &rule["notify"])
}
