//! Creates a team's services. Routing rules become routes, and notification policies become event rules.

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

/// The policies and routing rules that handle alerts for a team or another responder.
#[derive(Default)]
pub(super) struct Flow {
    pub(super) name: String,
    rewrites: Vec<Rewrite>,
    policies: Vec<NotificationPolicy>,
    routes: Vec<RoutingRule>,
    /// The default route's destination, or `None` if it pages no one.
    default: Option<Service>,
    /// Whether the default rule has settings that could not be translated.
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
    /// How long to delay notifications, in seconds.
    pause: Option<u64>,
    /// How long to wait before closing the alert automatically, in seconds.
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
            let filter = filter(rule, "criteria");
            let to = escalations.paging(out, &rule["notify"]);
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
        flow.policies = enabled(&team["policies"])
            .into_iter()
            .map(|policy| notification_policy(out, account, policy))
            .collect();
        flow
    }

    /// Adds the flow's services, and returns the index of the service that receives alerts first.
    ///
    /// `alert` has already passed through the global policies. `scope` matches the alerts that the team's policies
    /// apply to, which are those that have no other team.
    pub(super) fn services(&self, out: &mut Builder, mut alert: Alert, scope: &Test) -> usize {
        alert.apply(scope, &self.rewrites);
        let (rules, mut auto_closes) = self.policy_rules(out, &alert, scope);
        let mut routes: Vec<_> = self
            .routes
            .iter()
            .map(|rule| (rule, rule.filter.as_ref().map(|filter| alert.test(filter))))
            .collect();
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
        let is_certain = guessed.is_empty() && !self.is_uncertain && !alert.may_be_redirected();
        // The number of event rules is limited. Add routes that exist only for auto-close while there is still
        // plenty of room for the routes that page.
        let has_room = out.file.event_rules.as_ref().map_or(0, Vec::len) < RULES_MAX / 2;
        let is_complete = is_certain && routes.iter().all(|(_, test)| test.is_ok());
        for auto_close in auto_closes
            .extract_if(.., |auto_close| auto_close.when != Test::ALWAYS && !(is_complete && has_room))
        {
            let reason = if is_complete {
                "auto-close settings that exceed the limits for global event rules"
            } else {
                UNCERTAIN_SUPPRESSION
            };
            out.skip(auto_close.name, reason);
        }
        let mut all = Vec::new();
        let mut default = self.default.clone();
        for (rule, test) in routes {
            let mut to = rule.to.clone();
            if let Ok(test) = &test {
                all.extend(auto_close_routes(&rule.name, test, &mut to, &auto_closes));
            }
            let condition =
                test.map_err(|reason| *reason).map(|test| test.text().unwrap_or_else(|| "false".to_owned()));
            all.push(Route { name: rule.name.clone(), condition, to });
        }
        all.extend(auto_close_routes("default", &Test::ALWAYS, &mut default, &auto_closes));
        let first = out.file.services.as_ref().map_or(0, Vec::len);
        let index = out.service(
            if is_certain { Preprocessing::Understood } else { Preprocessing::Incomplete },
            &self.name,
            default,
            all,
        );
        for service in (first..=index).filter(|_| !rules.is_empty()) {
            out.service_at(service).event_rules.get_or_insert_default().extend_from_slice(&rules);
        }
        index
    }

    /// Returns the event rules to add to each of the flow's services, and the auto-close policies with their
    /// conditions.
    fn policy_rules(
        &self,
        out: &mut Builder,
        alert: &Alert,
        scope: &Test,
    ) -> (Vec<Rule>, Vec<AutoClose<'_>>) {
        let mut rules = Vec::new();
        let mut auto_closes = Vec::new();
        for (priority, name, when) in alert.priorities() {
            let rule = Rule { priority: Some(priority.to_owned()), ..Rule::default() };
            add_rule(out, &mut rules, name, when, rule);
        }
        // Only the first matching policy applies.
        let mut unmatched = scope.clone();
        let mut is_complete = !alert.may_be_redirected();
        for policy in &self.policies {
            let matches = policy.filter.as_ref().map_or(Test::UNKNOWN, |filter| alert.test(filter));
            is_complete &= matches.is_certain;
            if is_complete && let Some(when) = scope.and(&matches).text() {
                let rule = Rule {
                    stop: true,
                    suppress: policy.suppress,
                    pause: policy.pause.map(length),
                    ..Rule::default()
                };
                is_complete = add_rule(out, &mut rules, &policy.name, when, rule);
                auto_closes.extend(policy.close.filter(|_| is_complete).map(|after| AutoClose {
                    name: &policy.name,
                    when: unmatched.and(&matches),
                    after,
                }));
            }
            if !is_complete
                && policy.filter.is_some()
                && (policy.suppress || policy.pause.or(policy.close).is_some())
            {
                out.skip(&policy.name, UNCERTAIN_SUPPRESSION);
            }
            unmatched = unmatched.and(&matches.negated());
        }
        (rules, auto_closes)
    }

    /// Returns the service that a heartbeat's alert is routed to, and whether the result matches Opsgenie's
    /// behavior exactly. The route is chosen during the import, because heartbeats bypass event rules.
    pub(super) fn route_heartbeat(&self, mut alert: Alert) -> (Option<Service>, bool) {
        alert.apply(&Test::ALWAYS, &self.rewrites);
        let never = |filter: &Filter| alert.test(filter) == Test::NEVER;
        let mut is_exact = !alert.may_be_redirected() && !self.is_uncertain;
        is_exact &= self.policies.iter().all(|policy| policy.filter.as_ref().is_some_and(never));
        let mut to = &self.default;
        for rule in &self.routes {
            let test = rule.filter.as_ref().map_or(Test::UNKNOWN, |filter| alert.test(filter));
            is_exact &= test == Test::NEVER || test == Test::ALWAYS;
            if test == Test::ALWAYS {
                to = &rule.to;
                break;
            }
        }
        let is_exact = is_exact && to.is_some();
        let to = to.clone().or_else(|| self.default.clone());
        (to.map(|to| Service { auto_pause: to.auto_pause.clone().filter(|_| is_exact), ..to }), is_exact)
    }
}

/// Matches alerts that have a single team.
pub(super) fn one_team() -> Test {
    Test::of(format!("custom_details.{TEAMS_DETAIL} is undefined"))
}

struct AutoClose<'a> {
    name: &'a str,
    when: Test,
    /// The auto-close timeout, in seconds.
    after: u64,
}

/// Returns the extra routes that implement auto-close policies.
///
/// In `pd`, auto-close is a service setting, so the alerts that a policy closes need their own route. That route is
/// placed before the one that they would normally take. If a policy closes every alert, its timeout is set on `to`
/// instead.
fn auto_close_routes(
    name: &str,
    matches: &Test,
    to: &mut Option<Service>,
    auto_closes: &[AutoClose<'_>],
) -> Vec<Route> {
    let Some(to) = to else { return Vec::new() };
    let mut routes = Vec::new();
    for auto_close in auto_closes {
        let closes = Service { auto_resolve_timeout: Some(length(auto_close.after)), ..to.clone() };
        if auto_close.when == Test::ALWAYS {
            *to = closes;
        } else if let Some(when) = matches.and(&auto_close.when).text() {
            routes.push(Route {
                name: format!("{name} / {}", auto_close.name),
                condition: Ok(when),
                to: Some(closes),
            });
        }
    }
    routes
}

/// Adds the rule if it is within the limits for a service's event rules, and returns whether it was added.
fn add_rule(out: &mut Builder, rules: &mut Vec<Rule>, name: &str, when: String, rule: Rule) -> bool {
    let Some(when) = checked(when).ok().filter(|_| rules.len() + 1 < RULES_MAX) else {
        out.skip(name, "actions and policies whose conditions exceed the limits for event rules");
        return false;
    };
    // The number makes the name unique within the list.
    let name = ellipsis(&format!("{} {name}", rules.len() + 1), NAME_CHARS_MAX).to_string();
    rules.push(Rule { name, when: Some(when), ..rule });
    true
}

fn notification_policy(out: &mut Builder, account: &Field, policy: &Field) -> NotificationPolicy {
    let name = text(&policy["name"]).to_owned();
    let delayed = &policy["delayAction"];
    let filter = policy_filter(account, policy);
    let is_fixed_duration = delayed["delayOption"] == "for-duration" || delayed["delayOption"].is_default();
    let pause =
        Some(delay(&delayed["duration"])).filter(|pause| is_fixed_duration && (1..=DAY).contains(pause));
    let close = Some(delay(&policy["autoCloseAction"]["duration"])).filter(|after| *after > 0);
    let unsupported = ["autoRestartAction", "deduplicationAction"].map(|action| !policy[action].is_default());
    if unsupported.contains(&true) || (pause.is_none() && !delayed.is_default()) {
        out.skip(&name, "notification policy actions other than suppress, close, and delay for up to a day");
        delayed.ignore(&["delayOption", "untilHour", "untilMinute"]);
    }
    let suppress = policy["suppress"] == true;
    policy.ignore(&["type", "policyDescription", "autoRestartAction", "deduplicationAction"]);
    let filter = filter.and_then(|filter| if policy.is_understood() { Ok(filter) } else { Err(UNREAD) });
    let filter =
        filter.map_err(|reason| out.skip(&name, &format!("notification policies with {reason}"))).ok();
    NotificationPolicy { name, filter, suppress, pause, close }
}

pub(super) fn default_route(team: &Field) -> Option<&Field> {
    items(&team["routes"]).find(|rule| rule["isDefault"] == true).map(|rule| &rule["notify"])
}
