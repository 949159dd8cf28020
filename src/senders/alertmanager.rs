//! Alertmanager's webhook, version 4: a group of alerts, each with its own status and fingerprint.

use pd_pipeline::door::lenient;
use serde_json::Value;

use super::event::left_out;
use super::json::{first_text, links, pick, text};
use super::{NewEvent, Translation};

pub(super) fn translate(body: &Value) -> Option<Translation> {
    group(body, "Alertmanager", |_, _| {})
}

/// `extend` adds what only another sender of this format has.
pub(super) fn group(
    body: &Value,
    client: &'static str,
    extend: fn(&mut NewEvent, &Value),
) -> Option<Translation> {
    let alerts =
        body["alerts"].as_array().filter(|all| all.first().is_some_and(|it| it["labels"].is_object()))?;
    let events = alerts.iter().map(|given| {
        let mut event = alert(given, client);
        extend(&mut event, given);
        event
    });
    let truncated = body["truncatedAlerts"].as_u64().filter(|count| *count > 0);
    let is_over = body["status"] == "resolved";
    Some(Translation::of(
        events.chain(truncated.map(|count| left_out(client, is_over, &text(&body["groupKey"]), count))),
    ))
}

fn alert(alert: &Value, client: &'static str) -> NewEvent {
    let (labels, notes) = (&alert["labels"], &alert["annotations"]);
    // Old versions have no fingerprint; it stands for the labels.
    let key =
        Some(text(&alert["fingerprint"])).filter(|it| !it.is_empty()).unwrap_or_else(|| labels.to_string());
    let source = first_text(["instance", "host", "pod", "node", "service", "job"].map(|name| &labels[name]));
    let (class, said) =
        (text(&labels["alertname"]), first_text([&notes["summary"], &notes["title"], &notes["message"]]));
    NewEvent {
        summary: match (said.is_empty(), source.is_empty()) {
            (false, _) => said,
            (true, false) => format!("{class} on {source}"),
            (true, true) => class.clone(),
        },
        source,
        class,
        severity: lenient::severity(&first_text([&labels["severity"], &labels["priority"]])),
        component: text(&labels["job"]),
        group: first_text([&labels["namespace"], &labels["cluster"], &labels["grafana_folder"]]),
        timestamp: text(&alert["startsAt"]),
        details: pick(alert, &["annotations", "labels"]),
        links: links([
            ("Runbook", &notes["runbook_url"]),
            ("Runbook", &notes["runbook"]),
            ("Dashboard", &notes["dashboard_url"]),
            ("Source", &alert["generatorURL"]),
        ]),
        ..NewEvent::of_state(client, alert["status"] == "resolved", key)
    }
}
