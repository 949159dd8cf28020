//! Translates escalation chains to policies, and makes a service of each integration.

use std::collections::BTreeMap;

use pd_base::integration::settings::Settings;
use pd_base::integration::{IntegrationKind, key_of_grafana_oncall};
use pd_wire::configuration::{Heartbeat, Integration, Policy, Service, Window};
use serde_json::Value;

use super::{Account, Database, people};
use crate::builder::{Builder, Route, Step};
use crate::json::{given, id, items, literal, number, text, time};
use crate::layers::length;

/// How often Grafana OnCall repeats a chain.
const REPEATS: u8 = 5;
/// Its longest period of a heartbeat, in seconds: a shorter guess would page for nothing.
const UNKNOWN_PERIOD: u64 = 24 * 60 * 60;

pub(super) fn services(out: &mut Builder, account: &Account, database: &Database) {
    let chains: BTreeMap<_, _> = account.chains.iter().map(|it| (id(it), chain(out, account, it))).collect();
    let paging = |out: &mut Builder, route: &Value| {
        let chain = route["escalation_chain_id"].as_str()?;
        Some(chains.get(chain).cloned().flatten().unwrap_or_else(|| out.spare()))
    };
    for it in &account.integrations {
        let routes =
            (1..).zip(account.routes.of(&it["id"])).filter(|(_, it)| it["is_the_last_route"] != true);
        let routes = routes
            .map(|(number, it)| Route {
                name: format!("route {number}"),
                condition: condition(it),
                to: paging(out, it),
            })
            .collect();
        let default = paging(out, &it["default_route"]);
        let index = out.service(text(&it["name"]), default, routes);
        integration(out, index, it, database);
    }
}

/// There a regular expression is searched in the request's JSON. Only words mean the same in an event here.
fn condition(route: &Value) -> Result<String, &'static str> {
    let words: Vec<_> = text(&route["routing_regex"])
        .split('|')
        .map(|it| it.trim_start_matches(".*").trim_end_matches(".*"))
        .collect();
    let is_plain =
        |word: &&str| !word.is_empty() && word.chars().all(|c| c.is_alphanumeric() || "-_ ".contains(c));
    if route["routing_type"] != "regex" || !words.iter().all(is_plain) {
        return Err("templates, labels, or regular expressions that are more than words");
    }
    Ok(words
        .iter()
        .map(|word| format!("{} in custom_details|string", literal(word)))
        .collect::<Vec<_>>()
        .join(" or "))
}

fn chain(out: &mut Builder, account: &Account, chain: &Value) -> Option<Service> {
    let (name, all) = (text(&chain["name"]), account.steps.of(&chain["id"]));
    if (0..).zip(all).any(|(position, it)| number(&it["position"]) != position) {
        out.skip(
            name,
            "steps that the API does not show, such as important round robin; compare these chains",
        );
    }
    let mut policy =
        Policy { name: name.to_owned(), teams: out.team_names(text(&chain["team_id"])), ..Policy::default() };
    let (mut steps, mut after, mut resolve_after) = (Vec::new(), 0_u64, None);
    for it in all {
        let mut page = |targets, round_robin| steps.push(Step { after, targets, round_robin });
        match text(&it["type"]) {
            "" => {}
            "wait" => after = after.saturating_add(number(&it["duration"])),
            "notify_persons" => page(out.user_targets(items(&it["persons_to_notify"]).map(text)), false),
            "notify_person_next_each_time" => {
                page(out.user_targets(items(&it["persons_to_notify_next_each_time"]).map(text)), true)
            }
            kind @ "notify_on_call_from_schedule" => page(out.schedule_targets(text(&it[kind])), false),
            "notify_team_members" => {
                page(out.user_targets(people::members(account, &it["team_to_notify"])), false)
            }
            "repeat_escalation" => policy.num_loops = REPEATS,
            "resolve" if after > 0 => {
                resolve_after = Some(after.saturating_mul(u64::from(policy.num_loops) + 1))
            }
            other => out.skip(name, &format!("steps of the type {other}")),
        }
    }
    let has = |important: bool| all.iter().any(|it| it["important"] == important);
    if has(true) && has(false) {
        out.skip(name, "default steps beside important ones; here all are of high urgency");
    }
    if !has(true) {
        out.skip(name, "chains without an important step have low urgency here, which keeps to quiet hours");
    }
    let last_wait = steps.last().map_or(0, |last| after - last.after);
    let urgency = Some(if has(true) { "high" } else { "low" }.to_owned());
    Some(Service {
        urgency,
        auto_resolve_timeout: resolve_after.map(length),
        ..out.policy(policy, steps, last_wait)?
    })
}

fn integration(out: &mut Builder, index: usize, it: &Value, database: &Database) {
    let name = out.service_at(index).name.clone();
    let token = text(&it["link"]).trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let key = Some(key_of_grafana_oncall(token))
        .filter(|key| key.len() == 32 && key.chars().all(|c| c.is_ascii_alphanumeric()));
    let address = given(&it["inbound_email"]).filter(|_| it["type"] == "inbound_email");
    let kind = match text(&it["type"]).trim_start_matches("legacy_") {
        _ if address.is_some() => IntegrationKind::Email,
        "alertmanager" => IntegrationKind::Alertmanager,
        "grafana" | "grafana_alerting" => IntegrationKind::Grafana,
        "amazon_sns" => IntegrationKind::Cloudwatch,
        _ => IntegrationKind::Webhook,
    };
    if key.is_none() && it["type"] != "direct_paging" {
        out.skip(&name, "senders that need a new key or address, which `pd integration show` prints");
    }
    if ["grouping_key", "resolve_signal", "acknowledge_signal"]
        .iter()
        .any(|template| it["templates"][template].is_string())
    {
        out.skip(&name, "templates of integrations; `pd integration test` shows how a body is read here");
    }
    if it["heartbeat"].is_object() {
        let period = database.periods.get(token).and_then(|it| it.parse().ok()).unwrap_or_else(|| {
            out.skip(&name, "periods of heartbeats, which only --database gives; here they are a day");
            UNKNOWN_PERIOD
        });
        let heartbeat = Heartbeat {
            name: name.clone(),
            service: name.clone(),
            period: Some(length(period.max(60))),
            key: key.clone(),
            ..Heartbeat::default()
        };
        out.file.heartbeats.get_or_insert_default().push(heartbeat);
    }
    if let Some(end) =
        time(&it["maintenance_end_at"]).filter(|end| it["maintenance_mode"].is_string() && *end > out.now)
    {
        let window = Window {
            description: format!("Maintenance of {name}"),
            services: out.with_routed(index),
            end: Some(end.to_iso()),
            ..Window::default()
        };
        out.file.maintenance_windows.get_or_insert_default().push(window);
    }
    let settings =
        address.map(|address| Settings { integration_email: Some(address), ..Settings::default() });
    out.service_at(index).integrations =
        Some(vec![Integration { name, kind: Some(kind.name().to_owned()), key, secret: None, settings }]);
}
