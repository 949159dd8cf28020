//! Translates Alertmanager's webhook (version 4), which carries a group of alerts, each with its own status and
//! fingerprint.

use std::collections::BTreeMap;

use pd_base::time::Timestamp;
use pd_domain::event::source_order::SourceOrder;
use pd_domain::event::{EventAction, Severity};
use serde_json::Value;

use super::json::{first_text, links, pick, text};
use super::translation::Group;
use super::{NewEvent, Translation};
use crate::events_v2::lenient;

/// Labels that identify the affected system, in order of preference.
const SOURCES: [&str; 10] =
    ["instance", "host", "pod", "node", "hostname", "nodename", "server", "container", "service", "job"];
/// Maximum number of labels appended to a title to distinguish it from identical titles.
const TITLE_LABELS_MAX: usize = 4;

pub(super) fn translate(body: &Value) -> Option<Translation> {
    group(body, "Alertmanager", |_, _| {})
}

/// Translates a group of alerts. `extend` lets other sources that use this format add their own fields to each
/// event.
pub(super) fn group(
    body: &Value,
    client: &'static str,
    extend: fn(&mut NewEvent, &Value),
) -> Option<Translation> {
    let alerts = body["alerts"]
        .as_array()
        .filter(|alerts| alerts.first().is_some_and(|first| first["labels"].is_object()))?;
    let mut translation = Translation::default();
    let mut labels = Vec::new();
    for raw_alert in alerts {
        let mut event = alert(raw_alert, client);
        if let Some(reason) = ignore_reason(raw_alert).filter(|_| event.action == EventAction::Trigger) {
            translation.ignore(&event.class, reason);
            continue;
        }
        event.details.extend(pick(body, &["receiver"]));
        extend(&mut event, raw_alert);
        translation.push(event);
        labels.push(&raw_alert["labels"]);
    }
    disambiguate_titles(&mut translation.events, &labels);
    // `status` covers only the alerts that remain after `max_alerts` truncation. Newer Alertmanager versions report
    // the state of the whole group in `notification_reason`.
    let reason = text(&body["notification_reason"]);
    let is_resolved = body["status"] == "resolved" && matches!(&*reason, "" | "all alerts resolved");
    if !is_resolved {
        translation.omitted.count_triggers(body["truncatedAlerts"].as_u64().unwrap_or_default(), None);
    }
    let times = |name: &'static str| alerts.iter().filter_map(move |entry| time(&entry[name]));
    let end = times("endsAt").max().filter(|_| is_resolved);
    let order = period(times("startsAt").min(), end);
    translation.group = Some(Group { key: text(&body["groupKey"]), is_resolved, order });
    Some(translation)
}

/// Removes `truncatedAlerts` from a later part of a split payload, because the first part has already counted those
/// alerts.
pub(super) fn remove_truncated_count(body: &mut Value) {
    body.as_object_mut().and_then(|fields| fields.remove("truncatedAlerts"));
}

/// Returns the reason to ignore the alert if it is one of the two helper alerts in kube-prometheus.
fn ignore_reason(alert: &Value) -> Option<&'static str> {
    match alert["labels"]["alertname"].as_str().filter(|_| alert["labels"]["severity"] == "none")? {
        "Watchdog" => Some(
            "this alert always fires: send it to a URL from `pd heartbeat create` to get paged when it stops",
        ),
        "InfoInhibitor" => Some("this alert only inhibits other alerts: route it to a null receiver"),
        _ => None,
    }
}

/// Parses a timestamp. Returns `None` for Go's zero time, which is in the year 1.
pub(super) fn time(value: &Value) -> Option<Timestamp> {
    Timestamp::parse(value.as_str()?).filter(|at| *at > Timestamp::EPOCH)
}

/// Returns the period during which an alert fired, or `None` if its start is unknown.
///
/// The start also counts as unknown if it equals the end. Scripts resolve an alert by posting it with an arbitrary
/// past end time and no start time, and Alertmanager then copies the end time to the start time.
pub(super) fn period(start: Option<Timestamp>, end: Option<Timestamp>) -> Option<SourceOrder> {
    (start != end).then_some(SourceOrder::Period { start: start?, end })
}

fn alert(alert: &Value, client: &'static str) -> NewEvent {
    let labels = &alert["labels"];
    let annotations = &alert["annotations"];
    // Old Alertmanager versions send no fingerprint. A fingerprint is derived from the labels, so the labels work
    // just as well as a key.
    let key = Some(text(&alert["fingerprint"]))
        .filter(|fingerprint| !fingerprint.is_empty())
        .unwrap_or_else(|| labels.to_string());
    let source = first_text(SOURCES.map(|name| &labels[name]));
    let is_resolved = alert["status"] == "resolved";
    let class = text(&labels["alertname"]);
    let summary = first_text([&annotations["summary"], &annotations["title"], &annotations["message"]]);
    let severity = first_text([&labels["severity"], &labels["priority"]]);
    let end = time(&alert["endsAt"]).filter(|_| is_resolved);
    NewEvent {
        summary: title(&summary, &class, &source),
        source,
        class,
        severity: if severity == "none" { Some(Severity::Info) } else { lenient::severity(&severity) },
        component: text(&labels["job"]),
        group: first_text([&labels["namespace"], &labels["cluster"], &labels["grafana_folder"]]),
        timestamp: text(&alert["startsAt"]),
        details: pick(alert, &["annotations", "labels"]),
        links: links([
            ("Runbook", &annotations["runbook_url"]),
            ("Runbook", &annotations["runbook"]),
            ("Dashboard", &annotations["dashboard_url"]),
            ("Source", &alert["generatorURL"]),
        ]),
        ..NewEvent::trigger_or_resolve(client, is_resolved, key)
    }
    .ordered(period(time(&alert["startsAt"]), end))
}

/// Builds a title that names the affected system. An SMS contains little more than the title, so the name has to
/// appear there.
pub(super) fn title(summary: &str, rule: &str, source: &str) -> String {
    let host = source.rsplit_once(':').map_or(source, |(host, _)| host);
    match (summary, source) {
        ("", "") => rule.to_owned(),
        ("", _) => format!("{rule} on {source}"),
        _ if summary.contains(host) => summary.to_owned(),
        _ => format!("{summary} ({source})"),
    }
}

/// Makes identical titles distinct by appending the labels that differ between their alerts.
fn disambiguate_titles(events: &mut [NewEvent], labels: &[&Value]) {
    let mut by_title: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (n, event) in events.iter().enumerate() {
        by_title.entry(event.summary.clone()).or_default().push(n);
    }
    for duplicates in by_title.values().filter(|indices| indices.len() > 1) {
        let labels_of = |n: &usize| labels[*n].as_object().into_iter().flatten();
        let mut counts: BTreeMap<_, usize> = BTreeMap::new();
        duplicates
            .iter()
            .flat_map(labels_of)
            .for_each(|(name, value)| *counts.entry((name, text(value))).or_default() += 1);
        for n in duplicates {
            let differing =
                labels_of(n).filter(|(name, value)| counts[&(*name, text(value))] < duplicates.len());
            let named: Vec<_> = differing
                .take(TITLE_LABELS_MAX)
                .map(|(name, value)| format!("{name}={}", text(value)))
                .collect();
            if !named.is_empty() {
                events[*n].summary += &format!(" [{}]", named.join(", "));
            }
        }
    }
}
