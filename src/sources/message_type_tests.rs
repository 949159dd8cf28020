//! Tests how the different messages from each alert source are deduplicated, ordered and titled.
#![allow(clippy::unwrap_used, reason = "tests")]

use pd_base::time::Timestamp;
use pd_domain::event::EventAction::{Resolve, Trigger};
use pd_domain::event::Severity;
use pd_domain::event::source_order::SourceOrder::{Changed, Numbered, Period};
use serde_json::{Value, json};

use super::tests::{body, translate};
use super::{NewEvent, Translation};

fn translate_json(kind: &str, body: &Value) -> Translation {
    translate(kind, &body.to_string())
}

fn first_event(kind: &str, body: &Value) -> NewEvent {
    translate_json(kind, body).events.remove(0)
}

fn time(text: &str) -> Timestamp {
    Timestamp::parse(text).unwrap()
}

fn sns(topic: &str, subject: &str, message: &str) -> Value {
    json!({"Type": "Notification", "TopicArn": topic, "Subject": subject, "Message": message})
}

fn grafana(alerts: &[(Value, Value)]) -> Value {
    let alert = |(labels, annotations): &(Value, Value)| json!({"labels": labels, "annotations": annotations, "startsAt": "2026-01-05T07:00:00Z"});
    json!({"orgId": 1, "alerts": alerts.iter().map(alert).collect::<Value>()})
}

#[test]
fn only_equivalent_messages_share_a_dedup_key() {
    let cpu = "**Firing**\n\nalertname = High CPU";
    let database = "**Firing**\n\nalertname = Database down";
    let kuma = |text: &str| json!({"heartbeat": null, "monitor": null, "msg": text});
    let certificate = |name: &str, days: u8| {
        kuma(&format!(
            "[{name}][https://{name}.example.org] server certificate {name} will expire in {days} days"
        ))
    };
    let disk = |host: &str, used: &str| json!({"title": "disk full", "description": used, "host": host});
    let long = format!("[FIRING:1] {}", "x".repeat(89));
    for (one, other, same_alert) in [
        (sns("a", "High CPU", cpu), sns("a", "Database down", database), false),
        (sns("a", "High CPU", "**Firing**"), sns("a", "Database down", "**Firing**"), false),
        (sns("a", "Alert", cpu), sns("a", "Alert", database), false),
        (sns("a", "High CPU", cpu), sns("b", "High CPU", cpu), false),
        (sns("a", "High CPU", cpu), sns("a", "High CPU", cpu), true),
        (sns("a", "[FIRING:1] CPU", cpu), sns("a", "[FIRING:2, RESOLVED:1] CPU", "more"), true),
        (sns("a", "[FIRING:1] CPU", cpu), sns("a", "[RESOLVED] CPU", "**Resolved**"), true),
        (sns("a", "[FIRING:1] ", cpu), sns("a", "[FIRING:1] ", database), false),
        (sns("a", &long, cpu), sns("a", &long, database), false),
        (
            sns("a", "down", r#"{"title":"db","status":"down"}"#),
            sns("a", "up", r#"{"title":"db","status":"up"}"#),
            true,
        ),
        (json!({"text": cpu}), json!({"text": database}), false),
        (disk("db-1", "91% used"), disk("db-1", "93% used"), true),
        (disk("db-1", "91% used"), disk("db-2", "91% used"), false),
        (certificate("shop", 21), certificate("shop", 7), true),
        (certificate("shop", 21), certificate("wiki", 21), false),
        (
            kuma("Domain name a.org will expire in 14 days"),
            kuma("Domain name a.org will expire in 7 days"),
            true,
        ),
    ] {
        assert_eq!(
            first_event("webhook", &one).key == first_event("webhook", &other).key,
            same_alert,
            "{one} {other}"
        );
    }
}

#[test]
fn alert_is_resolved_only_by_unambiguous_recovery_status() {
    for (body, action) in [
        (json!({"title": "disk full", "description": "40% used", "status": "resolved"}), Resolve),
        (json!({"title": "db", "event_type": "monitor.changed", "status": "up"}), Resolve),
        (json!({"title": "db", "status": "ok", "state": "alerting"}), Trigger),
        (json!({"title": "db", "status": "paused"}), Trigger),
        (sns("a", "[RESOLVED] CPU", "**Resolved**"), Resolve),
        (sns("a", "[RESOLVED] ", "**Resolved**"), Resolve),
        (sns("a", "Not [RESOLVED] yet", "text"), Trigger),
    ] {
        assert_eq!(first_event("webhook", &body).action, action, "{body}");
    }
}

#[test]
fn event_order_is_extracted_for_each_source() {
    let seven = time("2026-01-05T07:00:00Z");
    let start = time("2026-01-05T07:00:00.123Z");
    let resolved = [("firing", "resolved"), ("0001-01-01T00", "2026-01-05T08")];
    for (name, changes, order) in [
        ("alertmanager", &[][..], Some(Period { start, end: None })),
        ("alertmanager", &resolved[..1], Some(Period { start, end: None })),
        ("alertmanager", &resolved, Some(Period { start, end: Some(time("2026-01-05T08:00:00Z")) })),
        ("alertmanager", &[resolved[0], ("0001-01-01T00:00:00", "2026-01-05T07:00:00.123")], None),
        ("grafana", &[], Some(Period { start: seven, end: None })),
        ("cloudwatch", &[], Some(Changed(seven))),
        ("eventbridge", &[], Some(Changed(seven))),
        ("uptime-kuma", &[], Some(Changed(seven))),
        ("datadog", &[], Some(Changed(seven))),
        ("datadog", &[("1767596400000", "$DATE")], None),
        ("pingdom", &[], Some(Changed(seven))),
        ("azure-monitor", &[], Some(Changed(seven))),
        ("github", &[], Some(Numbered(812, 1))),
        ("github", &[("812,", "812, \"run_attempt\": 2,")], Some(Numbered(812, 2))),
        ("github-deployment", &[], Some(Numbered(70, 901))),
        ("zabbix", &[], Some(Numbered(0, 1))),
        ("zabbix", &[("\"1\"", "\"0\"")], Some(Numbered(1, 1))),
        ("sentry", &[], None),
    ] {
        let text = changes.iter().fold(body(name), |text, (from, to)| text.replace(from, to));
        assert_eq!(translate(name, &text).events[0].event_options.order, order, "{name} {changes:?}");
    }
}

#[test]
fn titles_are_descriptive_and_distinct() {
    let down = json!({"summary": "The shop is down"});
    let full = json!({"summary": "Disk is full"});
    let disk = |instance: &str, mount: &str| {
        (json!({"instance": instance, "mount": mount, "team": "ops"}), full.clone())
    };
    let about_query = |name: &str| (json!({"alertname": name, "rulename": "Shop down"}), down.clone());
    let firing_without_data = (
        json!({"alertname": "Shop down"}),
        json!({"summary": "The shop is down", "grafana_state_reason": "NoData"}),
    );
    for (body, titles) in [
        (grafana(&[about_query("DatasourceNoData")]), &["No data: Shop down"][..]),
        (grafana(&[about_query("DatasourceError")]), &["Query failed: Shop down"]),
        (grafana(&[firing_without_data]), &["No data: Shop down"]),
        (grafana(&[(json!({"alertname": "Shop down"}), down.clone())]), &["The shop is down"]),
        (grafana(&[disk("db-1", "/"), disk("db-2", "/")]), &["Disk is full (db-1)", "Disk is full (db-2)"]),
        (
            grafana(&[disk("db-1", "/"), disk("db-1", "/var")]),
            &["Disk is full (db-1) [mount=/]", "Disk is full (db-1) [mount=/var]"],
        ),
        (
            grafana(&[(json!({"instance": "db-1:9100"}), json!({"summary": "db-1 is slow"}))]),
            &["db-1 is slow"],
        ),
        (
            grafana(&[(json!({"alertname": "TestAlert", "instance": "Grafana"}), json!({}))]),
            &["Test from Grafana"],
        ),
        (json!({"heartbeat": null, "monitor": null, "msg": "pd Testing"}), &["Test from Uptime Kuma: pd"]),
        (json!({"event_id": "{EVENT.ID}", "event_value": "{EVENT.VALUE}"}), &["Test from Zabbix"]),
        (json!({"title": "disk full", "description": "91% used"}), &["disk full"]),
    ] {
        assert_eq!(
            translate_json("webhook", &body).events.iter().map(|event| &*event.summary).collect::<Vec<_>>(),
            titles
        );
    }
}

#[test]
fn watchdog_alert_is_ignored_with_hint_to_create_heartbeat() {
    let alert = |name: &str, severity: &str| json!({"labels": {"alertname": name, "severity": severity}});
    let alerts = [alert("Watchdog", "none"), alert("Watchdog", "critical"), alert("Note", "none")];
    let translation = translate_json("alertmanager", &json!({"alerts": alerts}));
    assert!(
        translation.ignored.unwrap().contains("pd heartbeat create")
            && translation.ignored_about == "Watchdog"
    );
    assert_eq!(
        translation.events.iter().map(|event| event.severity).collect::<Vec<_>>(),
        [Severity::Critical, Severity::Info].map(Some)
    );
}

#[test]
fn eventbridge_no_data_alert_is_tracked_separately_from_alarm() {
    let through_sns = |text: String| translate_json("cloudwatch", &sns("topic", "", &text));
    let in_state = |state: &str| through_sns(body("eventbridge").replace("ALARM", state));
    let [alarm, ok, no_data] = ["ALARM", "OK", "INSUFFICIENT_DATA"].map(|state| in_state(state).events);
    assert_eq!(
        (&*alarm[0].summary, &*alarm[0].source, alarm[0].action),
        ("Queue is long", "orders", Trigger)
    );
    assert_eq!(alarm[0].key, translate("cloudwatch", &body("cloudwatch")).events[0].key);
    assert_eq!((&*no_data[0].summary, no_data.len()), ("No data: Queue is long", 1));
    let resolved_keys = |events: &[NewEvent]| -> Vec<String> {
        events.iter().filter(|event| event.action == Resolve).map(|event| event.key.clone()).collect()
    };
    assert_eq!(resolved_keys(&ok), [&*alarm[0].key, &*no_data[0].key]);
    assert_eq!(resolved_keys(&alarm), [&*no_data[0].key]);
    let changed = through_sns(body("eventbridge").replace("State Change", "Configuration Change"));
    assert!(changed.events.is_empty() && changed.ignored_about == "Queue is long");
}

#[test]
fn azure_alert_includes_metric_value_and_link() {
    let event = translate("azure-monitor", &body("azure-monitor")).events.remove(0);
    let text = String::from_utf8(event.encode()).unwrap();
    assert!(
        ["Percentage CPU", "97.5", "https://portal.example.org/1"]
            .iter()
            .all(|expected| text.contains(expected)),
        "{text}"
    );
}

#[test]
fn azure_budget_alert_uses_description_as_title() {
    let mut alert: Value = serde_json::from_str(&body("azure-monitor")).unwrap();
    alert["data"]["essentials"]["description"] = json!("Your spend for budget shop is now $1,100.00");
    assert_eq!(first_event("azure-monitor", &alert).summary, "CPU above 90 %");
    alert["data"]["essentials"]["alertRule"] = Value::Null;
    assert_eq!(first_event("azure-monitor", &alert).summary, "Your spend for budget shop is now $1,100.00");
}

#[test]
fn failed_dependabot_run_is_ignored() {
    for (event, path, alerts) in [
        ("dynamic", json!("dynamic/dependabot/dependabot-updates"), 0),
        ("dynamic", Value::Null, 0),
        ("dynamic", json!("dynamic/pages/pages-build-deployment"), 1),
        ("schedule", json!(".github/workflows/dependabot.yml"), 1),
    ] {
        let mut run: Value = serde_json::from_str(&body("github")).unwrap();
        run["workflow_run"]["event"] = json!(event);
        run["workflow_run"]["path"] = path.clone();
        assert_eq!(translate_json("github", &run).events.len(), alerts, "{event} {path}");
    }
}

#[test]
fn suggested_sns_subscription_retries_for_about_an_hour() {
    let kind = pd_base::integration::IntegrationKind::Cloudwatch;
    let printed = super::instructions::instructions(kind, "https://pd.example.org", "KEY", "");
    let quoted = printed.split_once(" --attributes '").unwrap().1.trim_end_matches('\'');
    let attributes: Value = serde_json::from_str(quoted).unwrap();
    let policy: Value = serde_json::from_str(attributes["DeliveryPolicy"].as_str().unwrap()).unwrap();
    let number = |name: &str| policy["healthyRetryPolicy"][name].as_u64().unwrap();
    assert!(number("numRetries") <= 100);
    assert!(number("numRetries") * number("minDelayTarget") >= 55 * 60);
    assert!(number("numRetries") * number("maxDelayTarget") <= 60 * 60);
}
