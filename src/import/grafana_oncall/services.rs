//! Makes a service of each integration, with its routes, templates and heartbeat, and notes what became of its alerts.

use std::time::Duration;

use pd_base::integration::settings::{Opening, Settings, Templates};
use pd_base::integration::{IntegrationKind, key_from_grafana_oncall};
use pd_domain::event::expression::{Condition, Template};
use pd_domain::user::Urgency;
use pd_wire::configuration::seconds::length;
use pd_wire::configuration::{Heartbeat, Integration, Service, Window};
use serde_json::Value;

use super::chains::Chains;
use super::{Account, Database, jinja, patterns};
use crate::builder::Builder;
use crate::field::{Field, non_blank, text, time};
use crate::json;
use crate::routes::{Preprocessing, Route};
use crate::routing::{PastAlert, Reached};

/// Its longest period of a heartbeat, in seconds: a shorter guess would page for nothing.
const UNKNOWN_PERIOD: u64 = 24 * 60 * 60;
/// An alert group that is resolved so soon was not escalated.
const ESCALATES_AFTER: Duration = Duration::from_secs(10);
/// A key that merges only equal bodies.
const WHOLE_BODY: &str = "{{ event }}";

/// What an integration takes: its routes and templates see that.
#[derive(Clone, Copy, PartialEq)]
enum SourceKind {
    /// A body whose default templates are this key and this condition.
    Webhook {
        key: &'static str,
        resolve_if: &'static str,
    },
    /// A group of Alertmanager.
    Group,
    /// Each alert of such a group, in an integration that is called legacy there.
    Legacy,
    OldGrafana,
    Email,
    Sns,
    /// People page by hand.
    Manual,
}

pub(super) fn service(
    out: &mut Builder,
    account: &Account,
    database: Option<&Database>,
    chains: &Chains,
    it: &Field,
) {
    let (title, source) = (text(&it["name"]), source_kind(account, it));
    let token = text(&it["link"]).trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let may_resolve = database.is_none_or(|database| !database.never_resolving.contains(token));
    let templates = templates(out, it, source, may_resolve);
    let (description, address) = (non_blank(&it["description_short"]), non_blank(&it["inbound_email"]));
    // In both of its modes nothing is escalated.
    let maintenance = it["maintenance_mode"].one_of(&[("maintenance", ()), ("debug", ())]);
    let maintenance_end =
        time(&it["maintenance_end_at"]).filter(|end| maintenance.is_some() && *end > out.now);
    let has_heartbeat = it["heartbeat"].is_object();
    let default = route_service(out, account, chains, title, &it["default_route"]);
    // Services belong to the teams of their policies.
    it.ignore(&["id", "team_id", "maintenance_started_at", "heartbeat.link"]);
    out.list_unread("integrations", title, it);

    let routes = routes(out, account, chains, it, source);
    let is_routed = !routes.is_empty() || default.is_none();
    let before = if it.is_understood() { Preprocessing::Understood } else { Preprocessing::Incomplete };
    let earlier_rules = out.file.event_rules.as_ref().map_or(0, Vec::len);
    let index = out.service(before, title, default, routes);
    // Each route has groups of its own, so an alert that gets worse pages by the route that it fits then.
    for (number, rule) in (1..).zip(out.file.event_rules.iter_mut().flatten().skip(earlier_rules)) {
        rule.set.insert("dedup_key".to_owned(), format!("{number}/{{{{ dedup_key }}}}"));
    }

    let name = out.service_at(index).name.clone();
    let key = Some(key_from_grafana_oncall(token))
        .filter(|key| key.len() == 32 && key.chars().all(|c| c.is_ascii_alphanumeric()));
    if key.is_none() && source != SourceKind::Manual {
        out.skip(&name, "integrations that need a new key or address (see `pd integration show`)");
    }
    if source == SourceKind::OldGrafana {
        out.skip(&name, "grouping by alert name (pd pages for each alert instance)");
    }
    if has_heartbeat {
        heartbeat(out, &name, key.clone(), database.and_then(|database| database.periods.get(token)));
        if is_routed {
            out.skip(&name, "routes for missed heartbeats (pd uses the default route, or pages an admin)");
        }
    }
    if let Some(end) = maintenance_end {
        let window = Window {
            description: format!("Maintenance of {name}"),
            services: out.with_routed(index),
            end: Some(end.to_iso()),
            ..Window::default()
        };
        out.file.maintenance_windows.get_or_insert_default().push(window);
    }
    past_alerts(out, account, chains, it, &name, templates.is_some());
    let settings = Settings {
        email_incident_creation: (source == SourceKind::Email).then_some(Opening::OnNewEmailSubject),
        integration_email: address,
        templates,
        ..Settings::default()
    };
    let (kind, settings) =
        (Some(kind(it, source).name().to_owned()), Some(settings).filter(|it| !it.is_empty()));
    let service = out.service_at(index);
    service.description = description;
    service.integrations = Some(vec![Integration { name, kind, key, settings, ..Integration::default() }]);
}

fn alert_groups<'a>(account: &'a Account, integration: &'a Field) -> impl Iterator<Item = &'a Value> {
    account.alert_groups.iter().filter(|group| group["integration_id"] == text(&integration["id"]))
}

fn source_kind(account: &Account, integration: &Field) -> SourceKind {
    const IS_OK: &str = "event.state|string|upper == 'OK'";
    let formatted = SourceKind::Webhook { key: "{{ event.alert_uid }}", resolve_if: IS_OK };
    // The API gives both the same type.
    let is_legacy = alert_groups(account, integration).any(|group| group["payload"]["labels"].is_object());
    let group = if is_legacy { SourceKind::Legacy } else { SourceKind::Group };
    let any = SourceKind::Webhook { key: WHOLE_BODY, resolve_if: IS_OK };
    let types = [
        ("webhook", any),
        ("formatted_webhook", formatted),
        ("zabbix", formatted),
        ("elastalert", formatted),
        (
            "kapacitor",
            SourceKind::Webhook { key: "{{ event.id }}", resolve_if: "event.level is startingwith('OK')" },
        ),
        ("alertmanager", group),
        ("grafana_alerting", group),
        ("grafana", SourceKind::OldGrafana),
        ("inbound_email", SourceKind::Email),
        ("amazon_sns", SourceKind::Sns),
        ("direct_paging", SourceKind::Manual),
        ("manual", SourceKind::Manual),
        ("maintenance", SourceKind::Manual),
    ];
    integration["type"].one_of(&types).unwrap_or(any)
}

fn kind(integration: &Field, source: SourceKind) -> IntegrationKind {
    match source {
        SourceKind::Group if integration["type"] == "alertmanager" => IntegrationKind::Alertmanager,
        SourceKind::Group | SourceKind::OldGrafana => IntegrationKind::Grafana,
        SourceKind::Email => IntegrationKind::Email,
        SourceKind::Sns => IntegrationKind::Cloudwatch,
        // Only this kind has templates.
        SourceKind::Webhook { .. } | SourceKind::Legacy | SourceKind::Manual => IntegrationKind::Webhook,
    }
}

/// `None`: the type in the sender's path says all. A template that is left out merges and resolves nothing.
fn templates(
    out: &mut Builder,
    integration: &Field,
    source: SourceKind,
    may_resolve: bool,
) -> Option<Templates> {
    let (name, all) = (text(&integration["name"]), &integration["templates"]);
    let own = ["grouping_key", "resolve_signal", "acknowledge_signal"];
    if all.entries().any(|(template, it)| !own.contains(&template) && !it.is_default()) {
        out.skip(name, "title, message and link templates");
    }
    all.mark_all_read();
    let [grouping, resolving, acknowledging] = own.map(|template| non_blank(&all[template]));
    let has_own = grouping.is_some() || resolving.is_some() || acknowledging.is_some() || !may_resolve;
    let SourceKind::Webhook { key, resolve_if } = source else {
        if has_own {
            out.skip(
                name,
                "custom grouping and resolve templates for this integration type (pd uses its defaults)",
            );
        }
        return (source == SourceKind::Legacy).then(|| Templates {
            each: Some("alerts".to_owned()),
            dedup_key: Some("{{ event.labels }}".to_owned()),
            resolve_if: Some("event.status == 'resolved'".to_owned()),
            summary: Some("{{ event.labels.alertname }}".to_owned()),
            ..Templates::default()
        });
    };
    let dedup_key = grouping.map_or_else(
        || key.to_owned(),
        |template| {
            jinja::key(&template, "event").filter(|key| Template::new(key).error().is_none()).unwrap_or_else(|| {
                out.skip(name, "grouping templates that use more than field references (their alerts are grouped only if the payloads are identical)");
                WHOLE_BODY.to_owned()
            })
        },
    );
    let mut condition = |template: String| {
        let condition =
            jinja::condition(&template, "event").filter(|it| Condition::new(it).error().is_none());
        condition.unwrap_or_else(|| {
            out.skip(
                name,
                "resolve or acknowledge templates that contain anything but comparisons (they never match in pd)",
            );
            "false".to_owned()
        })
    };
    let resolve_if = resolving.map_or_else(|| resolve_if.to_owned(), &mut condition);
    let templates = Templates {
        dedup_key: Some(dedup_key),
        resolve_if: Some(if may_resolve { resolve_if } else { "false".to_owned() }),
        acknowledge_if: acknowledging.map(condition),
        ..Templates::default()
    };
    has_own.then_some(templates)
}

fn routes(
    out: &mut Builder,
    account: &Account,
    chains: &Chains,
    integration: &Field,
    source: SourceKind,
) -> Vec<Route> {
    let name = text(&integration["name"]);
    let all =
        account.routes.get(&integration["id"]).iter().filter(|route| route["is_the_last_route"] != true);
    let route = |(number, route): (usize, &Field)| {
        let (condition, to) = (condition(route, source), route_service(out, account, chains, name, route));
        route.ignore(&["position"]);
        out.list_unread("routes", name, route);
        let condition = if route.is_understood() { condition } else { Err("unsupported fields") };
        Route { name: format!("route {number}"), condition, to }
    };
    (1..).zip(all).map(route).collect()
}

/// The details of an event from one of its paths are the whole body.
fn condition(route: &Field, source: SourceKind) -> Result<String, &'static str> {
    let term = text(&route["routing_regex"]);
    let condition = match (text(&route["routing_type"]), source) {
        (_, SourceKind::Sns | SourceKind::Manual) => {
            return Err("an alert source whose payload is different in pd");
        }
        // Older versions have no other type.
        ("regex" | "", SourceKind::Email) if !term.contains(['"', '^', '$']) => {
            patterns::in_text(term, "(summary ~ ' ' ~ source ~ ' ' ~ custom_details.body)")
        }
        (_, SourceKind::Email) => None,
        ("regex" | "", _) => patterns::in_json(term, "custom_details"),
        // A group has no such fields: the integration may be a legacy one without recent alerts.
        ("jinja2", SourceKind::Group)
            if ["payload.labels", "payload.annotations"].iter().any(|it| term.contains(it)) =>
        {
            None
        }
        ("jinja2", _) => jinja::condition(term, "custom_details"),
        _ => return Err("labels"),
    };
    condition.filter(|_| !term.is_empty()).ok_or("unsupported templates or regular expressions")
}

/// Where a route leads. `None`: it has no chain.
fn route_service(
    out: &mut Builder,
    account: &Account,
    chains: &Chains,
    name: &str,
    route: &Field,
) -> Option<Service> {
    let has_slack = || account.users.iter().any(|user| user["slack"].is_object());
    for (chat, it) in route.entries().filter(|(_, it)| it.entries().any(|(field, _)| field == "enabled")) {
        // Slack is on by default, and means the default channel then.
        if it["enabled"] == true && (chat != "slack" || !it["channel_id"].is_default() || has_slack()) {
            out.skip(name, "chat notifications on routes (create team channels with `pd channel create`)");
        }
        it.mark_all_read();
    }
    route.ignore(&["id"]);
    let chain = route["escalation_chain_id"].as_str()?;
    Some(chains.get(chain).cloned().flatten().unwrap_or_else(|| out.fallback_service()))
}

/// Each integration has one there, which counts after its first ping, as here.
fn heartbeat(out: &mut Builder, name: &str, key: Option<String>, period: Option<&String>) {
    let period = period.and_then(|period| period.parse().ok()).unwrap_or_else(|| {
        out.skip(name, "heartbeat intervals (importing them requires --database; set to one day)");
        UNKNOWN_PERIOD
    });
    let heartbeat = Heartbeat {
        name: name.to_owned(),
        service: name.to_owned(),
        period: Some(length(period.max(60))),
        paused: (period == 0).then_some(true),
        key,
        ..Heartbeat::default()
    };
    out.file.heartbeats.get_or_insert_default().push(heartbeat);
}

/// Those that came by its path, and whose route still exists.
fn past_alerts(
    out: &mut Builder,
    account: &Account,
    chains: &Chains,
    it: &Field,
    name: &str,
    has_templates: bool,
) {
    let past = |group: &Value| {
        let (at, payload) = (json::time(&group["created_at"])?, &group["payload"]);
        let ended_at_once =
            json::time(&group["resolved_at"]).is_some_and(|end| end < at.plus(ESCALATES_AFTER));
        if ended_at_once || payload.is_null() || payload.get("is_oncall_heartbeat").is_some() {
            return None;
        }
        let route = account
            .routes
            .get(&it["id"])
            .iter()
            .find(|route| route["id"] == json::text(&group["route_id"]))?;
        let reached = chains.get(text(&route["escalation_chain_id"])).and_then(Option::as_ref).map_or(
            Reached::Nobody,
            |to| {
                let urgency = if to.urgency.as_deref() == Some("low") { Urgency::Low } else { Urgency::High };
                Reached::Policy { name: to.escalation_policy.clone(), urgency: Some(urgency) }
            },
        );
        let body = if has_templates {
            payload.clone()
        } else {
            let events = pd_sources::as_grafana_oncall(text(&it["type"]), payload)?.events;
            serde_json::from_slice(&events.first()?.encode()).ok()?
        };
        let title = json::text(&group["title"]).trim().to_owned();
        Some(PastAlert { service: name.to_owned(), integration: name.to_owned(), title, at, body, reached })
    };
    out.alerts.extend(alert_groups(account, it).filter_map(past));
}
