//! Translates event orchestrations to event rules, and lists rulesets and the event rules of services.
//!
//! The keys of an orchestration or a ruleset get a service of their own, from which global rules route. What no rule takes
//! pages an administrator, unless PagerDuty is known to have suppressed it.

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
/// Of a list of rules.
const RULE_LIST_METADATA: [&str; 5] = ["type", "parent", "created_by", "updated_by", "version"];

/// The service here that has the keys of an orchestration or a ruleset.
pub(super) struct EntryPoint {
    pub(super) service: String,
    /// The first of its integrations.
    pub(super) integration: String,
    /// The services that its rules there name, by their names here.
    pub(super) routes_to: BTreeSet<String>,
    pub(super) routes_anywhere: bool,
}

/// Call it when the services are translated.
pub(super) fn translate(out: &mut Builder, account: &Account, names: &Names) -> Vec<EntryPoint> {
    let priorities: Names =
        account.priorities.iter().map(|it| (json::id(it), json::text(&it["name"]).to_owned())).collect();
    let mut services = out.file.services.take().unwrap_or_default();
    for given in &account.services {
        let name = names.get(&json::id(given));
        if let Some(service) = services.iter_mut().find(|it| Some(&it.name) == name) {
            service_rules(out, given, service, &priorities);
        }
    }
    let mut router = Router { names, services, keys: BTreeSet::new() };
    let mut entrances = Vec::new();
    for given in &account.orchestrations {
        entrances.extend(read(out, "event orchestrations", given, |out, it| router.orchestration(out, it)));
    }
    for given in &account.rulesets {
        entrances.extend(read(out, "rulesets", given, |out, it| router.ruleset(out, it)));
    }
    out.file.services = Some(router.services);
    entrances
}

/// For a service that may get alerts here which it never got there.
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

/// Returns whether it had any. A low severity may mean a low urgency, which wakes nobody.
fn take_silence(rule: &mut Rule) -> bool {
    let had_any = std::mem::take(&mut rule.suppress)
        | std::mem::take(&mut rule.drop)
        | rule.pause.take().is_some()
        | rule.severity.take_if(|it| it == "warning" || it == "info").is_some();
    // A rule must do something.
    rule.stop |= had_any;
    had_any
}

/// The rules of the first set that are switched on, each with its title. Lists the others.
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

/// Keeps an orchestration that is fully supported. Of any other, the first set becomes event rules, of which the first
/// that matches decides.
fn service_rules(out: &mut Builder, given: &Value, service: &mut Service, priorities: &Names) {
    let path = Field::from(given["orchestration"].clone());
    if json::items(&given["rules"]).next().is_some() {
        out.skip(&service.name, "legacy service event rules (pd pages for their alerts)");
    }
    // Other formats fill the fields that conditions read in another way here.
    let takes_only_events = service
        .integrations
        .iter()
        .flatten()
        .all(|integration| integration.kind.as_deref().is_none_or(|kind| kind == EVENTS_V2));
    if given["active"] == true
        && takes_only_events
        && let Some(whole) = native_orchestration::translate(&given["orchestration"], priorities)
    {
        service.orchestration = Some(whole).filter(|whole| *whole != Orchestration::default());
        return;
    }
    let mut found = first_set(out, &service.name, &path);
    if !path["catch_all"].is_default() {
        found.push(("all others".to_owned(), &path["catch_all"]));
    }
    if given["active"] != true {
        if !found.is_empty() {
            out.skip(&service.name, "inactive service orchestrations");
        }
        return;
    }
    let (mut before, mut rules) =
        (if takes_only_events { Preprocessing::Understood } else { Preprocessing::Incomplete }, Vec::new());
    for (name, given) in found {
        let title = format!("{} / {name}", service.name);
        let room =
            if rules.len() < RULES_MAX { Ok(()) } else { Err("no room left under the service's rule limit") };
        let when = match room.and_then(|()| condition(given)) {
            Ok(when) => Some(when).filter(|when| when != "true"),
            Err(why) => {
                given.mark_all_read();
                out.skip(&title, &format!("orchestration rules with {why}"));
                before = Preprocessing::Incomplete;
                continue;
            }
        };
        let name = ellipsis(&name, NAME_CHARS_MAX).to_string();
        let mut rule = Rule { name, when, stop: true, ..actions(&given["actions"], priorities) };
        if !given.is_understood() {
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

/// Leaves unread what a rule here cannot do.
fn actions(actions: &Field, priorities: &Names) -> Rule {
    let priority =
        |id: &Value| priorities.get(id.as_str()?).filter(|name| PRIORITIES.contains(&name.as_str()));
    let pause = |it: &Value| it.as_u64().filter(|seconds| (1..=PAUSE_MAX.as_secs()).contains(seconds));
    // Braces would be a template here.
    let note = |it: &Value| json::non_blank(it).filter(|note| !note.contains('{') && note.len() <= CHARS_MAX);
    Rule {
        suppress: actions["suppress"] == true,
        pause: actions["suspend"].read(pause).map(DurationValue::Seconds),
        severity: actions["severity"].one_of(&SEVERITIES.map(|it| (it, it))).map(str::to_owned),
        priority: actions["priority"].read(priority).cloned(),
        note: actions["annotate"].read(note),
        ..Rule::default()
    }
}

struct Router<'a> {
    /// Of the services.
    names: &'a Names,
    services: Vec<Service>,
    /// Those that an entrance has already.
    keys: BTreeSet<String>,
}

impl Router<'_> {
    fn orchestration(&mut self, out: &mut Builder, given: &Field) -> Option<EntryPoint> {
        given.ignore(&[
            "team",
            "routes",
            "created_by",
            "updated_by",
            "version",
            "integrations.parameters.type",
        ]);
        let keys =
            items(&given["integrations"]).map(|it| (text(&it["label"]), &it["parameters"]["routing_key"]));
        let (mut service, mut entrance) = self.entry_point(out, given, keys)?;
        let (global, router) = (&given["global"], &given["router"]);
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
            if let Err(why) = self.route(out, &title, route, before, &mut entrance) {
                route.mark_all_read();
                out.skip(
                    &title,
                    &format!("routes with {why} (their alerts take the next route, or page an admin)"),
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
        Some(entrance)
    }

    /// Adds a global rule. The error is what keeps it from being one.
    fn route(
        &mut self,
        out: &mut Builder,
        title: &str,
        route: &Field,
        before: Preprocessing,
        entrance: &mut EntryPoint,
    ) -> Result<(), &'static str> {
        if route["actions"]["dynamic_route_to"].is_object() {
            entrance.routes_anywhere = true;
            return Err("a dynamic target service");
        }
        let name = self.names.get(text(&route["actions"]["route_to"]));
        let target = self.services.iter_mut().find(|it| Some(&it.name) == name);
        let target = target.ok_or("a target service that was not imported")?;
        entrance.routes_to.insert(target.name.clone());
        let when = format!("service == {} and ({})", literal(&entrance.service), condition(route)?);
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
        let (name, route) = (out.unique_name(Kind::EventRule, title), Some(target.name.clone()));
        out.file.event_rules.get_or_insert_default().push(Rule {
            name,
            when,
            route,
            stop: true,
            ..Rule::default()
        });
        Ok(())
    }

    fn ruleset(&mut self, out: &mut Builder, given: &Field) -> Option<EntryPoint> {
        given.ignore(&["type", "team", "creator", "updater"]);
        let (service, entrance) =
            self.entry_point(out, given, items(&given["routing_keys"]).map(|key| ("", key)))?;
        out.skip(&service.name, "ruleset rules (events sent to their keys page an admin)");
        self.services.push(service);
        Some(EntryPoint { routes_anywhere: true, ..entrance })
    }

    /// A service for these keys, each with its label. `None`: there is none that could be used.
    fn entry_point<'k>(
        &mut self,
        out: &mut Builder,
        owner: &Field,
        keys: impl Iterator<Item = (&'k str, &'k Field)>,
    ) -> Option<(Service, EntryPoint)> {
        let (owner_name, mut integrations) = (non_blank(&owner["name"]).unwrap_or_default(), Vec::new());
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
        let entrance = EntryPoint {
            service: name.clone(),
            integration,
            routes_to: BTreeSet::new(),
            routes_anywhere: false,
        };
        let description = verbatim(&owner["description"]);
        Some((
            Service { name, description, integrations: Some(integrations), ..out.fallback_service() },
            entrance,
        ))
    }
}
