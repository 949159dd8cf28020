//! Translates each integration into a service with its routes, templates and heartbeat, and records who was paged
//! for the integration's past alerts.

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

/// The heartbeat interval, in seconds, to use when the real interval is unknown. A guess that is too short would
/// cause false pages, so this is the longest interval that Grafana OnCall allows.
const UNKNOWN_PERIOD: u64 = 24 * 60 * 60;
/// The time before Grafana OnCall starts escalating an alert group. A group that resolved sooner was never
/// escalated.
const ESCALATES_AFTER: Duration = Duration::from_secs(10);
/// A dedup key template that groups alerts only if their bodies are identical.
const WHOLE_BODY: &str = "{{ event }}";

/// The kind of payload that an integration receives. The integration's routes and templates are evaluated against
/// this payload.
#[derive(Clone, Copy, PartialEq)]
enum SourceKind {
    /// A webhook body, with the default dedup key template and resolve condition.
    Webhook {
        key: &'static str,
        resolve_if: &'static str,
    },
    /// An Alertmanager alert group.
    Group,
    /// The individual alerts of an Alertmanager group, as received by what Grafana OnCall calls a legacy
    /// integration.
    Legacy,
    OldGrafana,
    Email,
    Sns,
    /// The integration has no alert source, and is used only for manual paging.
    Manual,
}

pub(super) fn service(
    out: &mut Builder,
    account: &Account,
    database: Option<&Database>,
    chains: &Chains,
    integration: &Field,
) {
    let title = text(&integration["name"]);
    let source = source_kind(account, integration);
    let token = text(&integration["link"]).trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let may_resolve = database.is_none_or(|database| !database.never_resolving.contains(token));
    let templates = templates(out, integration, source, may_resolve);
    let description = non_blank(&integration["description_short"]);
    let address = non_blank(&integration["inbound_email"]);
    // Grafana OnCall has two maintenance modes, and alerts are not escalated in either.
    let maintenance = integration["maintenance_mode"].one_of(&[("maintenance", ()), ("debug", ())]);
    let maintenance_end =
        time(&integration["maintenance_end_at"]).filter(|end| maintenance.is_some() && *end > out.now);
    let has_heartbeat = integration["heartbeat"].is_object();
    let default = route_service(out, account, chains, title, &integration["default_route"]);
    // `team_id` is not needed, because a service belongs to its policy's teams.
    integration.ignore(&["id", "team_id", "maintenance_started_at", "heartbeat.link"]);
    out.list_unread("integrations", title, integration);

    let routes = routes(out, account, chains, integration, source);
    let is_routed = !routes.is_empty() || default.is_none();
    let preprocessing =
        if integration.is_understood() { Preprocessing::Understood } else { Preprocessing::Incomplete };
    let earlier_rules = out.file.event_rules.as_ref().map_or(0, Vec::len);
    let index = out.service(preprocessing, title, default, routes);
    // Grafana OnCall deduplicates alerts separately for each route, so an alert that gets worse and matches a
    // different route pages again. Prefix the dedup key with the route number to do the same.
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
    past_alerts(out, account, chains, integration, &name, templates.is_some());
    let settings = Settings {
        email_incident_creation: (source == SourceKind::Email).then_some(Opening::OnNewEmailSubject),
        integration_email: address,
        templates,
        ..Settings::default()
    };
    let kind = Some(kind(integration, source).name().to_owned());
    let settings = Some(settings).filter(|settings| !settings.is_empty());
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
    // The API reports the same type for legacy and current integrations, so check the payloads.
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
        // Only the webhook kind supports templates.
        SourceKind::Webhook { .. } | SourceKind::Legacy | SourceKind::Manual => IntegrationKind::Webhook,
    }
}

/// Translates an integration's templates. Returns `None` if none are needed, which is the case when the integration
/// type in the URL path is enough to parse the payload. A template that cannot be translated is replaced by a safe
/// fallback, which never merges different alerts and never resolves an alert.
fn templates(
    out: &mut Builder,
    integration: &Field,
    source: SourceKind,
    may_resolve: bool,
) -> Option<Templates> {
    let name = text(&integration["name"]);
    let all = &integration["templates"];
    let supported = ["grouping_key", "resolve_signal", "acknowledge_signal"];
    if all.entries().any(|(template, value)| !supported.contains(&template) && !value.is_default()) {
        out.skip(name, "title, message and link templates");
    }
    all.mark_all_read();
    let [grouping, resolving, acknowledging] = supported.map(|template| non_blank(&all[template]));
    let is_customized = grouping.is_some() || resolving.is_some() || acknowledging.is_some() || !may_resolve;
    let SourceKind::Webhook { key, resolve_if } = source else {
        if is_customized {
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
        let condition = jinja::condition(&template, "event")
            .filter(|expression| Condition::new(expression).error().is_none());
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
    is_customized.then_some(templates)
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
        let condition = condition(route, source);
        let to = route_service(out, account, chains, name, route);
        route.ignore(&["position"]);
        out.list_unread("routes", name, route);
        let condition = if route.is_understood() { condition } else { Err("unsupported fields") };
        Route { name: format!("route {number}"), condition, to }
    };
    (1..).zip(all).map(route).collect()
}

/// Translates a route's condition. For events received on a Grafana OnCall path, `custom_details` holds the whole
/// body.
fn condition(route: &Field, source: SourceKind) -> Result<String, &'static str> {
    let term = text(&route["routing_regex"]);
    let condition = match (text(&route["routing_type"]), source) {
        (_, SourceKind::Sns | SourceKind::Manual) => {
            return Err("an alert source whose payload is different in pd");
        }
        // Older versions have only regex routes, and omit the type.
        ("regex" | "", SourceKind::Email) if !term.contains(['"', '^', '$']) => {
            patterns::in_text(term, "(summary ~ ' ' ~ source ~ ' ' ~ custom_details.body)")
        }
        (_, SourceKind::Email) => None,
        ("regex" | "", _) => patterns::in_json(term, "custom_details"),
        // Alertmanager groups have no top-level labels or annotations. A route that uses them may therefore belong
        // to a legacy integration. Such an integration goes undetected if it has no recent alerts.
        ("jinja2", SourceKind::Group)
            if ["payload.labels", "payload.annotations"].iter().any(|path| term.contains(path)) =>
        {
            None
        }
        ("jinja2", _) => jinja::condition(term, "custom_details"),
        _ => return Err("labels"),
    };
    condition.filter(|_| !term.is_empty()).ok_or("unsupported templates or regular expressions")
}

/// Returns the service that a route leads to, or `None` if the route has no escalation chain.
fn route_service(
    out: &mut Builder,
    account: &Account,
    chains: &Chains,
    name: &str,
    route: &Field,
) -> Option<Service> {
    let has_slack = || account.users.iter().any(|user| user["slack"].is_object());
    for (chat, settings) in
        route.entries().filter(|(_, settings)| settings.entries().any(|(field, _)| field == "enabled"))
    {
        // Slack is enabled on routes by default, and then posts to the default channel. Report that default only if
        // some user has a Slack account.
        if settings["enabled"] == true
            && (chat != "slack" || !settings["channel_id"].is_default() || has_slack())
        {
            out.skip(name, "chat notifications on routes (create team channels with `pd channel create`)");
        }
        settings.mark_all_read();
    }
    route.ignore(&["id"]);
    let chain = route["escalation_chain_id"].as_str()?;
    Some(chains.get(chain).cloned().flatten().unwrap_or_else(|| out.fallback_service()))
}

/// Adds the integration's heartbeat. Every Grafana OnCall integration has a heartbeat, which becomes active only
/// after its first ping, just as in `pd`.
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

/// Records the past alerts that arrived through the integration's URL and whose route still exists.
fn past_alerts(
    out: &mut Builder,
    account: &Account,
    chains: &Chains,
    integration: &Field,
    name: &str,
    has_templates: bool,
) {
    let past = |group: &Value| {
        let at = json::time(&group["created_at"])?;
        let payload = &group["payload"];
        let resolved_immediately =
            json::time(&group["resolved_at"]).is_some_and(|end| end < at.plus(ESCALATES_AFTER));
        if resolved_immediately || payload.is_null() || payload.get("is_oncall_heartbeat").is_some() {
            return None;
        }
        let route = account
            .routes
            .get(&integration["id"])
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
            let events = pd_sources::as_grafana_oncall(text(&integration["type"]), payload)?.events;
            serde_json::from_slice(&events.first()?.encode()).ok()?
        };
        let title = json::text(&group["title"]).trim().to_owned();
        Some(PastAlert { service: name.to_owned(), integration: name.to_owned(), title, at, body, reached })
    };
    out.alerts.extend(alert_groups(account, integration).filter_map(past));
}
