//! Alertmanager's webhook, version 4: a group of alerts, each with its own status and fingerprint.

use std::collections::BTreeMap;

use pd_base::time::Timestamp;
use pd_domain::event::source_order::SourceOrder;
use pd_domain::event::{EventAction, Severity};
use serde_json::Value;

use super::json::{first_text, links, pick, text};
use super::translation::Group;
use super::{NewEvent, Translation};
use crate::events_v2::lenient;

/// Labels that say what is affected, the best first.
const SOURCES: [&str; 10] =
    ["instance", "host", "pod", "node", "hostname", "nodename", "server", "container", "service", "job"];
/// So many labels are added to a title that others have, too.
const TITLE_LABELS_MAX: usize = 4;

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
    let (mut translation, mut labels) = (Translation::default(), Vec::new());
    for given in alerts {
        let mut event = alert(given, client);
        if let Some(why) = ignore_reason(given).filter(|_| event.action == EventAction::Trigger) {
            translation.ignore(&event.class, why);
            continue;
        }
        event.details.extend(pick(body, &["receiver"]));
        extend(&mut event, given);
        translation.push(event);
        labels.push(&given["labels"]);
    }
    disambiguate_titles(&mut translation.events, &labels);
    // `status` is only about the alerts that `max_alerts` has left; newer versions also say it of all.
    let reason = text(&body["notification_reason"]);
    let is_over = body["status"] == "resolved" && matches!(&*reason, "" | "all alerts resolved");
    if !is_over {
        translation.omitted.count_triggers(body["truncatedAlerts"].as_u64().unwrap_or_default(), None);
    }
    let times = |name: &'static str| alerts.iter().filter_map(move |it| time(&it[name]));
    let end = times("endsAt").max().filter(|_| is_over);
    let order = period(times("startsAt").min(), end);
    translation.group = Some(Group { key: text(&body["groupKey"]), is_resolved: is_over, order });
    Some(translation)
}

/// For a further part of a body: the first has counted them.
pub(super) fn remove_truncated_count(body: &mut Value) {
    body.as_object_mut().and_then(|fields| fields.remove("truncatedAlerts"));
}

/// Why one of the two helper alerts of kube-prometheus means nothing here.
fn ignore_reason(alert: &Value) -> Option<&'static str> {
    match alert["labels"]["alertname"].as_str().filter(|_| alert["labels"]["severity"] == "none")? {
        "Watchdog" => Some(
            "this alert always fires: send it to a URL from `pd heartbeat create` to get paged when it stops",
        ),
        "InfoInhibitor" => Some("this alert only inhibits other alerts: route it to a null receiver"),
        _ => None,
    }
}

/// `None` also for Go's zero, the year 1.
pub(super) fn time(given: &Value) -> Option<Timestamp> {
    Timestamp::parse(given.as_str()?).filter(|at| *at > Timestamp::EPOCH)
}

/// Scripts end an alert by posting it with any past end and no start. Alertmanager then takes the end for the start.
pub(super) fn period(start: Option<Timestamp>, end: Option<Timestamp>) -> Option<SourceOrder> {
    Some(SourceOrder::Period { start: start?, end }).filter(|_| start != end)
}

fn alert(alert: &Value, client: &'static str) -> NewEvent {
    let (labels, notes) = (&alert["labels"], &alert["annotations"]);
    // Old versions have no fingerprint; it stands for the labels.
    let key =
        Some(text(&alert["fingerprint"])).filter(|it| !it.is_empty()).unwrap_or_else(|| labels.to_string());
    let (source, is_over) = (first_text(SOURCES.map(|name| &labels[name])), alert["status"] == "resolved");
    let (class, said) =
        (text(&labels["alertname"]), first_text([&notes["summary"], &notes["title"], &notes["message"]]));
    let severity = first_text([&labels["severity"], &labels["priority"]]);
    let end = time(&alert["endsAt"]).filter(|_| is_over);
    NewEvent {
        summary: title(&said, &class, &source),
        source,
        class,
        severity: if severity == "none" { Some(Severity::Info) } else { lenient::severity(&severity) },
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
        ..NewEvent::trigger_or_resolve(client, is_over, key)
    }
    .ordered(period(time(&alert["startsAt"]), end))
}

/// A text message has little more than the title, so it names what is affected.
pub(super) fn title(summary: &str, rule: &str, source: &str) -> String {
    let host = source.rsplit_once(':').map_or(source, |(host, _)| host);
    match (summary, source) {
        ("", "") => rule.to_owned(),
        ("", _) => format!("{rule} on {source}"),
        _ if summary.contains(host) => summary.to_owned(),
        _ => format!("{summary} ({source})"),
    }
}

/// Adds to equal titles the labels in which their alerts differ.
fn disambiguate_titles(events: &mut [NewEvent], labels: &[&Value]) {
    let mut by_title: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (n, event) in events.iter().enumerate() {
        by_title.entry(event.summary.clone()).or_default().push(n);
    }
    for twins in by_title.values().filter(|twins| twins.len() > 1) {
        let own = |n: &usize| labels[*n].as_object().into_iter().flatten();
        let mut counts: BTreeMap<_, usize> = BTreeMap::new();
        twins
            .iter()
            .flat_map(own)
            .for_each(|(name, value)| *counts.entry((name, text(value))).or_default() += 1);
        for n in twins {
            let differing = own(n).filter(|(name, value)| counts[&(*name, text(value))] < twins.len());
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
