//! Translates event orchestrations to event rules. Rulesets and legacy service event rules are reported but not
//! translated.
//!
//! The keys of each orchestration or ruleset are added to a dedicated service, and global rules route events from
//! there. Events that match no rule page an administrator, unless PagerDuty is known to have suppressed them.

use std::collections::BTreeSet;

use pd_base::kind::{EVENTS_V2, Kind};
use pd_domain::event::ellipsis;
use pd_domain::event::expression::{CHARS_MAX, pcl};
use pd_domain::event::rule::{NAME_CHARS_MAX, PAUSE_MAX};
use pd_wire::configuration::{DurationValue, Integration, Orchestration, Rule, Service};
use serde_json::Value;

use super::{Account, METADATA_FIELDS, Names, native_orchestration, read, services, verbatim};
use crate::builder::Builder;
use crate::field::{Field, items, non_blank, text};
use crate::json::{self, literal};
use crate::routes::{Preprocessing, RULES_MAX, UNCERTAIN_SUPPRESSION};

const SEVERITIES: [&str; 4] = ["critical", "error", "warning", "info"];
const PRIORITIES: [&str; 5] = ["P1", "P2", "P3", "P4", "P5"];
/// Metadata fields on a list of rules.
const RULE_LIST_METADATA: [&str; 5] = ["type", "parent", "created_by", "updated_by", "version"];

/// The `pd` service that holds the keys of an orchestration or a ruleset.
pub(super) struct EntryPoint {
    pub(super) service: String,
    /// The name of the service's first integration.
    pub(super) integration: String,
    /// The `pd` names of the services that the source's rules route to.
    pub(super) routes_to: BTreeSet<String>,
    pub(super) routes_anywhere: bool,
}

/// Translates the account's orchestrations and returns their entry points. Must be called after services have been
/// translated.
pub(super) fn translate(out: &mut Builder, account: &Account, names: &Names) -> Vec<EntryPoint> {
    let priorities: Names = account
        .priorities
        .iter()
        .map(|priority| (json::id(priority), json::text(&priority["name"]).to_owned()))
        .collect();
    let mut services = out.file.services.take().unwrap_or_default();
    for raw in &account.services {
        let name = names.get(&json::id(raw));
        if let Some(service) = services.iter_mut().find(|service| Some(&service.name) == name) {
            service_rules(out, raw, service, &priorities);
        }
    }
    let mut router = Router { names, services, keys: BTreeSet::new() };
    let mut entry_points = Vec::new();
    for raw in &account.orchestrations {
        entry_points
            .extend(read(out, "event orchestrations", raw, |out, field| router.orchestration(out, field)));
    }
    for raw in &account.rulesets {
        entry_points.extend(read(out, "rulesets", raw, |out, field| router.ruleset(out, field)));
    }
    out.file.services = Some(router.services);
    entry_points
}

/// Removes suppression, delays and auto-resolve from a service. Use this when `pd` might route alerts to the
/// service that the source account would have routed elsewhere.
pub(super) fn unsilence(out: &mut Builder, service: &mut Service) {
    let mut had_any = service.auto_resolve_timeout.take().is_some() | service.auto_pause.take().is_some();
    for rule in service.event_rules.iter_mut().flatten() {
        had_any |= take_silence(rule);
    }
    had_any |= service.orchestration.as_mut().is_some_and(native_orchestration::take_silence);
    if had_any {
        out.skip(&service.name, UNCERTAIN_SUPPRESSION);
    }
}

/// Removes the actions that could silence an alert, and returns whether there were any. Setting a low severity
/// counts as such an action, because it may result in a low-urgency incident, which does not wake anyone.
fn take_silence(rule: &mut Rule) -> bool {
    let had_any = std::mem::take(&mut rule.suppress)
        | std::mem::take(&mut rule.drop)
        | rule.pause.take().is_some()
        | rule.severity.take_if(|severity| severity == "warning" || severity == "info").is_some();
    // A rule must have at least one action.
    rule.stop |= had_any;
    had_any
}

/// Returns the enabled rules in the first set, each with its title. Reports all other rules as skipped.
fn first_set<'a>(out: &mut Builder, owner: &str, path: &'a Field) -> Vec<(String, &'a Field)> {
    path.ignore(&RULE_LIST_METADATA);
    path.ignore(&METADATA_FIELDS);
    let mut found = Vec::new();
    for set in items(&path["sets"]) {
        for (number, rule) in (1..).zip(items(&set["rules"])) {
            let title = format!("{number}. {}", text(&rule["label"])).trim_end_matches([' ', '.']).to_owned();
            if set["id"] != "start" {
                rule.mark_all_read();
                out.skip(
                    &format!("{owner} / {}", text(&set["id"])),
                    "additional rule sets in orchestrations",
                );
            } else if rule["disabled"] == true {
                rule.mark_all_read();
                out.skip(&format!("{owner} / {title}"), "disabled orchestration rules");
            } else {
                found.push((title, rule));
            }
        }
    }
    found
}

fn condition(rule: &Field) -> Result<String, &'static str> {
    pcl::any_of(items(&rule["conditions"]).map(|condition| text(&condition["expression"])))
}

/// Imports a service's orchestration unchanged if it is fully supported. Otherwise, converts the orchestration's
/// first rule set to event rules, of which the first match wins.
fn service_rules(out: &mut Builder, raw: &Value, service: &mut Service, priorities: &Names) {
    let path = Field::from(raw["orchestration"].clone());
    if json::items(&raw["rules"]).next().is_some() {
        out.skip(&service.name, "legacy service event rules (pd pages for their alerts)");
    }
    // Conditions behave the same only for Events API v2. For other integration types, `pd` and PagerDuty populate
    // the event fields differently.
    let is_events_v2_only = service
        .integrations
        .iter()
        .flatten()
        .all(|integration| integration.kind.as_deref().is_none_or(|kind| kind == EVENTS_V2));
    if raw["active"] == true
        && is_events_v2_only
        && let Some(whole) = native_orchestration::translate(&raw["orchestration"], priorities)
    {
        service.orchestration = Some(whole).filter(|whole| *whole != Orchestration::default());
        return;
    }
    let mut found = first_set(out, &service.name, &path);
    if !path["catch_all"].is_default() {
        found.push(("all others".to_owned(), &path["catch_all"]));
    }
    if raw["active"] != true {
        if !found.is_empty() {
            out.skip(&service.name, "inactive service orchestrations");
        }
        return;
    }
    let mut before = if is_events_v2_only { Preprocessing::Understood } else { Preprocessing::Incomplete };
    let mut rules = Vec::new();
    for (name, source_rule) in found {
        let title = format!("{} / {name}", service.name);
        let room =
            if rules.len() < RULES_MAX { Ok(()) } else { Err("no room left under the service's rule limit") };
        let when = match room.and_then(|()| condition(source_rule)) {
            Ok(when) => Some(when).filter(|when| when != "true"),
            Err(reason) => {
                source_rule.mark_all_read();
                out.skip(&title, &format!("orchestration rules with {reason}"));
                before = Preprocessing::Incomplete;
                continue;
            }
        };
        let name = ellipsis(&name, NAME_CHARS_MAX).to_string();
        let mut rule = Rule { name, when, stop: true, ..actions(&source_rule["actions"], priorities) };
        if !source_rule.is_understood() {
            before = Preprocessing::Incomplete;
        }
        if before == Preprocessing::Incomplete && take_silence(&mut rule) {
            out.skip(&title, UNCERTAIN_SUPPRESSION);
        }
        rules.push(rule);
    }
    out.list_unread("service orchestrations", &service.name, &path);
    service.event_rules = Some(rules).filter(|rules| !rules.is_empty());
}

/// Translates a rule's actions. Actions that a `pd` rule cannot perform are left unread.
fn actions(actions: &Field, priorities: &Names) -> Rule {
    let priority =
        |id: &Value| priorities.get(id.as_str()?).filter(|name| PRIORITIES.contains(&name.as_str()));
    let pause = |value: &Value| value.as_u64().filter(|seconds| (1..=PAUSE_MAX.as_secs()).contains(seconds));
    // Reject notes with braces, which `pd` would interpret as a template.
    let note =
        |value: &Value| json::non_blank(value).filter(|note| !note.contains('{') && note.len() <= CHARS_MAX);
    Rule {
        suppress: actions["suppress"] == true,
        pause: actions["suspend"].read(pause).map(DurationValue::Seconds),
        severity: actions["severity"]
            .one_of(&SEVERITIES.map(|severity| (severity, severity)))
            .map(str::to_owned),
        priority: actions["priority"].read(priority).cloned(),
        note: actions["annotate"].read(note),
        ..Rule::default()
    }
}

struct Router<'a> {
    /// The service names, keyed by ID in the source.
    names: &'a Names,
    services: Vec<Service>,
    /// The routing keys that have already been assigned to an entry point.
    keys: BTreeSet<String>,
}

impl Router<'_> {
    fn orchestration(&mut self, out: &mut Builder, orchestration: &Field) -> Option<EntryPoint> {
        orchestration.ignore(&[
            "team",
            "routes",
            "created_by",
            "updated_by",
            "version",
            "integrations.parameters.type",
        ]);
        let keys = items(&orchestration["integrations"])
            .map(|integration| (text(&integration["label"]), &integration["parameters"]["routing_key"]));
        let (mut service, mut entry_point) = self.entry_point(out, orchestration, keys)?;
        let global = &orchestration["global"];
        let router = &orchestration["router"];
        let has_global =
            !first_set(out, &service.name, global).is_empty() || !global["catch_all"].is_default();
        if has_global {
            out.skip(
                &service.name,
                "global orchestration rules, which change or suppress events before routing",
            );
        }
        let mut before = if global.is_object() && !has_global {
            Preprocessing::Understood
        } else {
            Preprocessing::Incomplete
        };
        global.mark_all_read();
        let mut routes = first_set(out, &service.name, router);
        let suppresses = router["catch_all"]["actions"]["route_to"] == "unrouted";
        if !suppresses && router.is_object() {
            routes.push(("all others".to_owned(), &router["catch_all"]));
        }
        for (title, route) in routes {
            let title = format!("{} / {title}", service.name);
            if let Err(reason) = self.route(out, &title, route, before, &mut entry_point) {
                route.mark_all_read();
                out.skip(
                    &title,
                    &format!("routes with {reason} (their alerts take the next route, or page an admin)"),
                );
                before = Preprocessing::Incomplete;
            }
        }
        match before {
            _ if !suppresses => {}
            Preprocessing::Understood => {
                let rule = Rule { name: "unrouted".to_owned(), suppress: true, ..Rule::default() };
                service.event_rules = Some(vec![rule]);
            }
            Preprocessing::Incomplete => {
                out.skip(&format!("{} / unrouted", service.name), UNCERTAIN_SUPPRESSION)
            }
        }
        self.services.push(service);
        Some(entry_point)
    }

    /// Adds a global rule for the route. The error explains why the route cannot be imported.
    fn route(
        &mut self,
        out: &mut Builder,
        title: &str,
        route: &Field,
        before: Preprocessing,
        entry_point: &mut EntryPoint,
    ) -> Result<(), &'static str> {
        if route["actions"]["dynamic_route_to"].is_object() {
            entry_point.routes_anywhere = true;
            return Err("a dynamic target service");
        }
        let name = self.names.get(text(&route["actions"]["route_to"]));
        let target = self.services.iter_mut().find(|service| Some(&service.name) == name);
        let target = target.ok_or("a target service that was not imported")?;
        entry_point.routes_to.insert(target.name.clone());
        let when = format!("service == {} and ({})", literal(&entry_point.service), condition(route)?);
        let when = Some(out.checked_global(when)?);
        if !route.is_understood() {
            return Err("unsupported fields");
        }
        if before == Preprocessing::Incomplete {
            if target.disabled {
                return Err("a route to a disabled service that comes after a rule that was not imported");
            }
            unsilence(out, target);
        }
        let name = out.unique_name(Kind::EventRule, title);
        let route = Some(target.name.clone());
        out.file.event_rules.get_or_insert_default().push(Rule {
            name,
            when,
            route,
            stop: true,
            ..Rule::default()
        });
        Ok(())
    }

    fn ruleset(&mut self, out: &mut Builder, ruleset: &Field) -> Option<EntryPoint> {
        ruleset.ignore(&["type", "team", "creator", "updater"]);
        let (service, entry_point) =
            self.entry_point(out, ruleset, items(&ruleset["routing_keys"]).map(|key| ("", key)))?;
        out.skip(&service.name, "ruleset rules (events sent to their keys page an admin)");
        self.services.push(service);
        Some(EntryPoint { routes_anywhere: true, ..entry_point })
    }

    /// Creates a service that holds `keys`, which are pairs of label and key. Returns `None` if none of the keys
    /// can be used.
    fn entry_point<'k>(
        &mut self,
        out: &mut Builder,
        owner: &Field,
        keys: impl Iterator<Item = (&'k str, &'k Field)>,
    ) -> Option<(Service, EntryPoint)> {
        let owner_name = non_blank(&owner["name"]).unwrap_or_default();
        let mut integrations = Vec::new();
        for (label, key) in keys {
            let name = if label.trim().is_empty() { "Events" } else { label.trim() }.to_owned();
            match services::key(key) {
                Some(key) if !self.keys.insert(key.clone()) => {}
                Some(key) => {
                    integrations.push(Integration { name, key: Some(key), ..Integration::default() })
                }
                None => {
                    out.skip(&owner_name, "orchestration and ruleset keys that are not valid pd routing keys")
                }
            }
        }
        let Some(integration) = integrations.first().map(|first| first.name.clone()) else {
            owner.mark_all_read();
            out.skip(&owner_name, "orchestrations and rulesets without their own key");
            return None;
        };
        let name = out.unique_name(Kind::Service, &owner_name);
        let entry_point = EntryPoint {
            service: name.clone(),
            integration,
            routes_to: BTreeSet::new(),
            routes_anywhere: false,
        };
        let description = verbatim(&owner["description"]);
        Some((
            Service { name, description, integrations: Some(integrations), ..out.fallback_service() },
            entry_point,
        ))
    }
}
