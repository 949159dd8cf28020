//! Prepares the alerts of past incidents for replay through the imported rules.

use pd_domain::user::Urgency;
use serde_json::{Value, json};

use super::orchestrations::EntryPoint;
use super::services::Catalog;
use crate::builder::Builder;
use crate::json::{id, items, text, time};
use crate::routing::{PastAlert, Reached};

pub(super) fn alerts(out: &mut Builder, incidents: &[Value], catalog: &Catalog, entry_points: &[EntryPoint]) {
    for incident in incidents {
        let alert = &incident["alert"];
        let service = id(&incident["service"]);
        let Some(name) = catalog.services.get(&service) else { continue };
        let is_disabled =
            out.file.services.iter().flatten().any(|imported| imported.name == *name && imported.disabled);
        // Skip disabled services, and alerts that were merged into this incident from another service.
        if is_disabled || id(&alert["service"]) != service {
            continue;
        }
        let (Some(at), Some(reached)) = (time(&alert["created_at"]), reached(incident, catalog)) else {
            continue;
        };
        let from = match catalog.integrations.get(&id(&alert["integration"])) {
            None if id(&alert["integration"]).is_empty() => find_entry_point(out, name, entry_points),
            known => known.cloned(),
        };
        let Some((service, integration)) = from else { continue };
        let title = text(&alert["summary"]).to_owned();
        out.alerts.push(PastAlert { service, integration, title, at, body: event(alert), reached });
    }
}

/// Returns the policy that the incident first paged, or `None` if that is unknown because someone reassigned the
/// incident.
fn reached(incident: &Value, catalog: &Catalog) -> Option<Reached> {
    let mut urgency =
        [Urgency::High, Urgency::Low].into_iter().find(|urgency| incident["urgency"] == urgency.as_str());
    for entry in items(&incident["log"]) {
        match text(&entry["type"]) {
            "delegate_log_entry" => return None,
            "assign_log_entry" if text(&entry["agent"]["type"]).starts_with("user") => return None,
            "urgency_change_log_entry" => urgency = None,
            _ => {}
        }
    }
    let name = catalog.policies.get(&id(&incident["escalation_policy"]))?.clone();
    Some(Reached::Policy { name, urgency })
}

/// Returns the service and integration that received an alert that was routed to `service`, or `None` unless there
/// is exactly one candidate. This is needed for alerts that arrived through an orchestration or a ruleset, because
/// PagerDuty does not record which one received them.
fn find_entry_point(
    out: &mut Builder,
    service: &str,
    entry_points: &[EntryPoint],
) -> Option<(String, String)> {
    let named: Vec<_> =
        entry_points.iter().filter(|entry_point| entry_point.routes_to.contains(service)).collect();
    let candidates = if named.is_empty() {
        entry_points.iter().filter(|entry_point| entry_point.routes_anywhere).collect()
    } else {
        named
    };
    if candidates.len() > 1 {
        out.skip(
            service,
            "routing verification for alerts that could have come from several orchestrations or rulesets",
        );
    }
    let [only] = candidates[..] else { return None };
    Some((only.service.clone(), only.integration.clone()))
}

/// Reconstructs the Events API v2 request that the alert source would have sent.
fn event(alert: &Value) -> Value {
    let common = &alert["body"]["cef_details"];
    let either = |first: &Value, second: &Value| if first.is_null() { second.clone() } else { first.clone() };
    json!({
        "event_action": "trigger", "dedup_key": alert["alert_key"],
        "client": common["client"], "client_url": common["client_url"],
        "payload": {
            "summary": either(&common["description"], &alert["summary"]),
            "source": either(&common["source_origin"], &json!("unknown")),
            "severity": either(&alert["severity"], &json!("critical")),
            "component": common["source_component"], "group": common["service_group"], "class": common["event_class"],
            "custom_details": either(&common["details"], &alert["body"]["details"]),
        },
    })
}
