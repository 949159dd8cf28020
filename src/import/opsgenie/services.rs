//! Makes a service of each team, with its routing, policies, integrations, heartbeats and maintenance.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::Settings;
use pd_base::kind::Kind;
use pd_wire::configuration::{Heartbeat, Integration, Rule, Window};
use serde_json::{Value, json};

use super::conditions::condition;
use super::escalations::{Escalations, default_route};
use super::{Account, Keys, delay, in_seconds};
use crate::builder::{Builder, Route};
use crate::json::{given, id, items, literal, text, time};
use crate::layers::{DAY, length};

/// Types of integrations whose senders use the Alert API.
const API_TYPES: [&str; 5] = ["API", "Prometheus", "Grafana", "GrafanaV2", "Zabbix"];
/// Types that only send from Opsgenie.
const OUTGOING_TYPES: [&str; 5] = ["Webhook", "Slack", "SlackApp", "MSTeams", "MSTeamsV2"];

pub(super) fn services(out: &mut Builder, account: &Account, keys: &Keys) {
    let mut escalations = Escalations::new(out, account);
    let mut owners: BTreeMap<_, _> =
        account.teams.iter().map(|it| (id(it), team(out, &mut escalations, it))).collect();
    // The service of what belongs to this team, or pages this responder.
    let mut service_of = |out: &mut Builder, name: &str, whom: &Value| {
        if id(whom).is_empty() {
            out.skip(name, "integrations and heartbeats without a team; alerts that name no responder page an administrator");
        }
        *owners.entry(id(whom)).or_insert_with(|| {
            let paging = escalations.paging(out, whom).unwrap_or_else(|| out.spare());
            out.service(&paging.escalation_policy.clone(), Some(paging), Vec::new())
        })
    };
    let (mut unused, mut places) = (keys.0.clone(), BTreeMap::new());
    for it in &account.integrations {
        let Some(new) = integration(out, it, &mut unused) else { continue };
        let responders = &it["details"]["responders"];
        if responders[1].is_object() {
            out.skip(&new.name, "responders of an integration after the first");
        }
        let owner = given(&it["teamId"]).map_or_else(|| responders[0].clone(), |id| json!({"id": id}));
        let index = service_of(out, &new.name, &owner);
        if it["details"]["suppressNotifications"] == true {
            let (name, when) = (
                out.unique_name(Kind::EventRule, &new.name),
                Some(format!("integration == {}", literal(&new.name))),
            );
            out.service_at(index)
                .event_rules
                .get_or_insert_default()
                .insert(0, Rule { name, when, suppress: true, ..Rule::default() });
        }
        places.insert(id(it), (index, new.name.clone()));
        out.service_at(index).integrations.get_or_insert_default().push(new);
    }
    unused.keys().for_each(|name| out.skip(name, "keys for which no integration has that name"));
    for it in &account.heartbeats {
        let name = text(&it["name"]).to_owned();
        let index = service_of(out, &name, &it["ownerTeam"]);
        let period = Some(length(in_seconds(&it["interval"], &it["intervalUnit"]).clamp(60, 366 * DAY)));
        let new = Heartbeat {
            name,
            service: out.service_at(index).name.clone(),
            period,
            paused: Some(it["enabled"] == false),
            ..Heartbeat::default()
        };
        out.file.heartbeats.get_or_insert_default().push(new);
    }
    account.maintenance.iter().for_each(|it| window(out, it, &places));
    for it in account.alert_policies.iter().filter(|it| it["enabled"] != false) {
        out.skip(text(&it["name"]), "policies that rewrite alerts; `pd rule add --set` does that here");
    }
}

fn team(out: &mut Builder, escalations: &mut Escalations, team: &Value) -> usize {
    let routes = items(&team["routes"]).filter(|it| it["isDefault"] != true);
    let routes = routes
        .map(|it| Route {
            name: text(&it["name"]).to_owned(),
            condition: condition(it, &it["criteria"]),
            to: escalations.paging(out, &it["notify"]),
        })
        .collect();
    let default = escalations.paging(out, default_route(team));
    let index = out.service(text(&team["name"]), default, routes);
    // The first policy that fits wins, so those after one that is left out could silence too much.
    let mut is_whole = true;
    for it in items(&team["policies"]).filter(|it| it["enabled"] != false) {
        let name = text(&it["name"]);
        let Some(when) = condition(it, &it["filter"]).ok().filter(|_| is_whole) else {
            out.skip(name, "notification policies with hours or regular expressions, and those after them");
            is_whole = false;
            continue;
        };
        let pause =
            Some(delay(&it["delayAction"]["duration"])).filter(|it| (1..=DAY).contains(it)).map(length);
        let close = Some(delay(&it["autoCloseAction"]["duration"]))
            .filter(|it| *it > 0 && when == "true")
            .map(length);
        let actions = ["delayAction", "autoCloseAction", "autoRestartAction", "deduplicationAction"];
        if actions.iter().filter(|name| it[**name].is_object()).count() > pause.iter().chain(&close).count() {
            out.skip(name, "actions of notification policies other than to suppress, to delay for a time, and to close all");
        }
        let rule = Rule {
            name: out.unique_name(Kind::EventRule, name),
            when: Some(when),
            stop: true,
            suppress: it["suppress"] == true,
            pause,
            ..Rule::default()
        };
        let names = out.with_routed(index);
        for service in out.file.services.iter_mut().flatten().filter(|it| names.contains(&it.name)) {
            service.event_rules.get_or_insert_default().push(rule.clone());
            service.auto_resolve_timeout = service.auto_resolve_timeout.take().or(close.clone());
        }
    }
    index
}

fn integration(out: &mut Builder, it: &Value, keys: &mut BTreeMap<String, String>) -> Option<Integration> {
    let (name, given_kind) = (text(&it["name"]).trim(), text(&it["type"]));
    let key = keys.remove(&name.to_lowercase());
    if it["enabled"] == false || OUTGOING_TYPES.contains(&given_kind) {
        out.skip(name, "integrations that are disabled or only send; see `pd channel` and `pd webhook`");
        return None;
    }
    if items(&it["actions"]["ignore"]).next().is_some() || it["actions"]["create"][1].is_object() {
        out.skip(name, "filters of integrations; `pd rule add` does that here");
    }
    let kind = if API_TYPES.contains(&given_kind) {
        IntegrationKind::Opsgenie
    } else {
        given_kind.parse().unwrap_or(IntegrationKind::Webhook)
    };
    if kind != IntegrationKind::Opsgenie || key.is_none() {
        out.skip(name, "senders that need a new key or URL, which `pd integration show` prints");
    }
    let address =
        given(&it["details"]["emailAddress"]).unwrap_or_else(|| format!("{}@opsgenie.invalid", id(it)));
    let settings = (kind == IntegrationKind::Email)
        .then(|| Settings { integration_email: Some(address), ..Settings::default() });
    Some(Integration {
        name: name.to_owned(),
        kind: Some(kind.name().to_owned()),
        key,
        secret: None,
        settings,
    })
}

/// It covers only the alerts of its integrations, not all of their services.
fn window(out: &mut Builder, it: &Value, places: &BTreeMap<String, (usize, String)>) {
    let description = given(&it["description"]).unwrap_or_else(|| id(it));
    let (start, end) = (time(&it["time"]["startDate"]), time(&it["time"]["endDate"]));
    if it["status"] == "cancelled" || end.is_some_and(|end| end <= out.now) {
        return;
    }
    let found: Vec<_> = items(&it["rules"]).filter_map(|rule| places.get(&id(&rule["entity"]))).collect();
    if end.is_none() || found.len() < items(&it["rules"]).count() {
        out.skip(&description, "maintenance of policies, or without an end");
    }
    let Some(end) = end.filter(|_| !found.is_empty()) else { return };
    let services: BTreeSet<_> = found.iter().flat_map(|(index, _)| out.with_routed(*index)).collect();
    let when: Vec<_> = found.iter().map(|(_, name)| format!("integration == {}", literal(name))).collect();
    let start = start.filter(|start| *start > out.now).map(|it| it.to_iso());
    let window = Window {
        description,
        services: Vec::from_iter(services),
        when: Some(when.join(" or ")),
        start,
        end: Some(end.to_iso()),
        weekly: None,
    };
    out.file.maintenance_windows.get_or_insert_default().push(window);
}
