//! Translates payloads meant for Grafana OnCall. Grouping and resolution follow the default templates of each
//! Grafana OnCall integration type.

use pd_domain::event::EventAction;
use serde_json::{Map, Value, json};

use super::json::{first_text, links, text};
use super::{NewEvent, Translation, alertmanager, grafana};

const CLIENT: &str = "a webhook";

/// Translates a Grafana OnCall "formatted webhook" payload that was sent to a generic endpoint.
pub(super) fn translate(body: &Value) -> Option<Translation> {
    let key = Some(text(&body["alert_uid"])).filter(|key| !key.is_empty())?;
    Some(Translation::of([event(CLIENT, body, is_ok(body), key)]))
}

/// Translates a payload the way a Grafana OnCall integration of type `kind` would. Returns `None` if the payload
/// needs no special handling and should be translated as usual.
pub fn as_grafana_oncall(kind: &str, body: &Value) -> Option<Translation> {
    let mut events = match kind {
        "alertmanager" | "grafana_alerting" => vec![group(body)?],
        "grafana" => match body["alerts"].as_array() {
            Some(alerts) => alerts.iter().map(legacy_grafana).collect(),
            None => vec![legacy_grafana(body)],
        },
        "kapacitor" => {
            vec![event("Kapacitor", body, text(&body["level"]).starts_with("OK"), text(&body["id"]))]
        }
        "webhook" if body.get("is_oncall_heartbeat").is_none() => {
            vec![event(CLIENT, body, is_ok(body), body.to_string())]
        }
        "webhook" | "formatted_webhook" | "zabbix" | "elastalert" => {
            vec![event(CLIENT, body, is_ok(body), text(&body["alert_uid"]))]
        }
        _ => return None,
    };
    // Each trigger without a key opens a separate alert, so a resolve without a key has nothing to match.
    events.retain(|event| !event.key.is_empty() || event.action == EventAction::Trigger);
    Some(Translation::of(events))
}

fn is_ok(body: &Value) -> bool {
    text(&body["state"]).eq_ignore_ascii_case("ok")
}

/// Builds an event that has the whole payload as its details. Imported routes need the payload, because they match
/// on its fields.
fn event(client: &'static str, body: &Value, is_resolved: bool, key: String) -> NewEvent {
    let titles = ["title", "summary", "subject", "message", "ruleName", "id"].map(|name| &body[name]);
    let title = first_text(titles.into_iter().chain([&body["labels"]["alertname"]]));
    let sources = ["link_to_upstream_details", "url", "ruleUrl", "generatorURL"];
    NewEvent {
        summary: title.lines().next().unwrap_or_default().to_owned(),
        details: body
            .as_object()
            .cloned()
            .unwrap_or_else(|| Map::from_iter([("value".into(), body.clone())])),
        links: links(sources.map(|name| ("Source", &body[name]))),
        images: links([("Image", &body["image_url"]), ("Image", &body["imageUrl"])]),
        ..NewEvent::trigger_or_resolve(client, is_resolved, key)
    }
}

/// Translates an Alertmanager group into a single alert, which takes its fields from the group's first firing
/// alert.
fn group(body: &Value) -> Option<NewEvent> {
    let key = Some(text(&body["groupKey"])).filter(|key| !key.is_empty())?;
    let alerts = body["alerts"].as_array()?;
    let with_status = |status: &'static str| alerts.iter().filter(move |alert| alert["status"] == status);
    let is_resolved = body["status"] == "resolved";
    // Derive the event's ordering key from the most recently started alert in the group.
    let latest = |name: &str| alerts.iter().filter_map(|alert| alertmanager::time(&alert[name])).max();
    let order = alertmanager::period(latest("startsAt"), latest("endsAt").filter(|_| is_resolved));
    let mut group = event("Alertmanager", body, is_resolved, key).ordered(order).updating_title();
    for (name, status) in [("numFiring", "firing"), ("numResolved", "resolved")] {
        group.details.entry(name).or_insert(with_status(status).count().into());
    }
    let first = with_status("firing").chain(alerts).next();
    let single = json!({"orgId": body["orgId"], "alerts": [first]});
    let translate = if body["orgId"].is_null() { alertmanager::translate } else { grafana::translate };
    let Some(representative) =
        translate(&single).and_then(|translation| translation.events.into_iter().next())
    else {
        return Some(group);
    };
    let more = with_status("firing").count().saturating_sub(1);
    let summary = if more == 0 {
        representative.summary
    } else {
        format!("{} (and {more} more)", representative.summary)
    };
    let NewEvent { source, severity, class, links, images, client, .. } = representative;
    Some(NewEvent { summary, source, severity, class, links, images, client, ..group })
}

/// Translates a rule notification from Grafana before version 9, or a single alert from a later version.
///
/// Grafana OnCall groups alerts from later versions by name, and resolves a group when its last alert resolves. In
/// `pd`, the first resolve event would close every alert with the same key, so these alerts are keyed by their
/// labels instead.
fn legacy_grafana(body: &Value) -> NewEvent {
    let key = match (text(&body["ruleName"]), body.get("labels")) {
        (rule, _) if !rule.is_empty() => rule,
        (_, labels) => labels.unwrap_or(body).to_string(),
    };
    event("Grafana", body, body["state"] == "ok" || body["status"] == "resolved", key)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use pd_domain::event::source_order::SourceOrder;

    use super::*;

    /// Returns the number of open alerts after each payload.
    fn open_after(kind: &str, bodies: &Value) -> Vec<usize> {
        let mut open = BTreeSet::new();
        let mut counts = Vec::new();
        for (number, body) in bodies.as_array().into_iter().flatten().enumerate() {
            for event in as_grafana_oncall(kind, body).into_iter().flat_map(|translation| translation.events)
            {
                let key = if event.key.is_empty() { format!("own {number}") } else { event.key };
                _ = if event.action == EventAction::Trigger { open.insert(key) } else { open.remove(&key) };
            }
            counts.push(open.len());
        }
        counts
    }

    fn group_of(alerts: &[(&str, &str)]) -> Value {
        let status = if alerts.iter().any(|(status, _)| *status == "firing") { "firing" } else { "resolved" };
        let alert = |(status, instance): &(&str, &str)| json!({"status": status, "labels": {"alertname": "Down", "instance": instance}});
        json!({"groupKey": "a", "receiver": "team-db", "status": status, "alerts": Vec::from_iter(alerts.iter().map(alert))})
    }

    /// The expected counts come from Grafana OnCall's own engine.
    #[test]
    fn alerts_open_and_resolve_as_in_grafana_oncall() {
        let formatted = json!([
            {"alert_uid": "1", "title": "a"}, {"alert_uid": "1", "title": "b"}, {"title": "a"}, {"title": "a"},
            {"title": "a", "state": "ok"}, {"alert_uid": "1", "status": "resolved"}, {"alert_uid": "1", "state": "Ok"},
            {"alert_uid": "2", "state": "resolved"}, {"alert_uid": 7}, {"alert_uid": 7, "state": "OK"},
        ]);
        for kind in ["formatted_webhook", "zabbix", "elastalert"] {
            assert_eq!(open_after(kind, &formatted), [1, 1, 2, 3, 3, 3, 2, 3, 4, 3], "{kind}");
        }
        let any = json!([
            {"message": "down", "host": "a"}, {"message": "down", "host": "b"}, {"message": "down", "host": "b"},
            {"message": "door", "status": "closed"}, {"message": "down", "host": "a", "state": "ok"},
            {"alert_uid": "1", "n": 1}, {"alert_uid": "1", "n": 2}, {"event_action": "resolve", "dedup_key": "x"},
            [{"a": 1}, {"a": 2}],
            {"is_oncall_heartbeat": true, "alert_uid": "h", "n": 1}, {"is_oncall_heartbeat": true, "alert_uid": "h", "state": "ok"},
        ]);
        assert_eq!(open_after("webhook", &any), [1, 2, 2, 3, 3, 4, 5, 6, 7, 8, 7]);
        let kapacitor = json!([
            {"id": "cpu", "level": "CRITICAL"}, {"id": "cpu", "level": "WARNING"}, {"id": "mem", "level": "INFO"},
            {"id": "cpu", "level": "OK"}, {"id": "mem", "level": "ok"},
        ]);
        assert_eq!(open_after("kapacitor", &kapacitor), [1, 1, 2, 1, 1]);
        let grafana = json!([
            {"ruleName": "Disk", "title": "[Alerting] Disk", "state": "alerting"}, {"ruleName": "Disk", "state": "no_data"},
            {"ruleName": "Load", "state": "paused"}, {"ruleName": "Disk", "title": "[OK] Disk", "state": "ok"},
            group_of(&[("firing", "1")]), group_of(&[("resolved", "1")]),
        ]);
        assert_eq!(open_after("grafana", &grafana), [1, 1, 2, 1, 2, 1]);
        let groups = json!([
            group_of(&[("firing", "1")]),
            group_of(&[("firing", "1"), ("firing", "2")]),
            group_of(&[("resolved", "1"), ("firing", "2")]),
            group_of(&[("resolved", "2")]),
        ]);
        assert_eq!(open_after("alertmanager", &groups), [1, 1, 1, 0]);
        assert_eq!(open_after("grafana_alerting", &groups), [1, 1, 1, 0]);
    }

    #[test]
    fn group_takes_its_title_from_first_firing_alert() {
        let body = group_of(&[("resolved", "db-1"), ("firing", "db-2"), ("firing", "db-3")]);
        let events = as_grafana_oncall("alertmanager", &body).unwrap_or_default().events;
        assert_eq!(events[0].summary, "Down on db-2 (and 1 more)");
        assert_eq!(
            (&events[0].details["receiver"], &events[0].details["numFiring"]),
            (&json!("team-db"), &json!(2))
        );
        assert_eq!(as_grafana_oncall("alertmanager", &json!({"message": "no group"})), None);
        assert_eq!(as_grafana_oncall("amazon_sns", &body), None);
    }

    #[test]
    fn group_uses_latest_alert_start_time_for_ordering() {
        let mut body = group_of(&[("firing", "db-1"), ("firing", "db-2")]);
        (body["alerts"][0]["startsAt"], body["alerts"][1]["startsAt"]) =
            ("2026-01-05T08:00:00Z".into(), "2026-01-05T07:00:00Z".into());
        let order = alertmanager::time(&body["alerts"][0]["startsAt"])
            .map(|start| SourceOrder::Period { start, end: None });
        assert_eq!(
            as_grafana_oncall("alertmanager", &body).unwrap_or_default().events[0].event_options.order,
            order
        );
        assert!(order.is_some());
    }
}
