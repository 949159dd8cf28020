//! Tests for requests with more alerts than fit into one journal entry, and for templates that would read too much
//! data.
#![allow(clippy::unwrap_used, reason = "tests")]

use pd_base::integration::IntegrationKind;
use pd_domain::event::EventAction::{Resolve, Trigger};
use pd_domain::event::Severity;
use serde_json::{Value, json};

use super::tests::{body, translator};
use super::{Translation, Translator};

fn group(count: usize, status: &str) -> Value {
    let mut group: Value = serde_json::from_str(&body("alertmanager").replace("firing", status)).unwrap();
    let mut alert = group["alerts"][0].take();
    let numbered = |n: usize| {
        (alert["fingerprint"], alert["labels"]["instance"]) =
            (format!("{n:016x}").into(), format!("db-{n}").into());
        alert["labels"]["env"] = "prod".into();
        alert.clone()
    };
    group["alerts"] = (0..count).map(numbered).collect();
    group
}

/// Translates and encodes a payload, and returns the translation as it would be stored.
fn encoded(translator: &Translator, body: &Value) -> Translation {
    let long = translator.long_webhook(IntegrationKind::Webhook, body.to_string().as_bytes(), None);
    let mut translation = long.unwrap_or_else(|| translator.webhook(IntegrationKind::Webhook, body));
    let bodies = translation.encode();
    assert_eq!(bodies.len(), translation.events.len());
    assert!(bodies.iter().map(|stored| stored.len() + 300).sum::<usize>() < 1 << 20);
    translation
}

#[test]
fn one_overflow_alert_represents_all_omitted_alerts() {
    let plain = Translator::default();
    assert_eq!(
        encoded(&plain, &group(1_200, "firing")).events.len(),
        1_200,
        "alerts should lose their details before any alert is omitted"
    );
    for count in [2_500, 15_000] {
        let [mut firing, mut resolved] =
            ["firing", "resolved"].map(|status| encoded(&plain, &group(count, status)));
        let rest = firing.events.pop().unwrap();
        let end = resolved.events.pop().unwrap();
        assert!(firing.events.len() > 1_200 && firing.events.iter().all(|event| event.key.len() == 16));
        assert!(
            rest.summary
                .starts_with(&format!("{} more alerts from Alertmanager", count - firing.events.len()))
        );
        assert_eq!((rest.action, rest.severity), (Trigger, Some(Severity::Critical)));
        assert_eq!((end.action, end.key), (Resolve, rest.key));
        assert!(
            resolved.events.len() >= firing.events.len()
                && resolved.events.iter().all(|event| event.action == Resolve)
        );
        assert!(resolved.ignored.unwrap().contains("too many events in one request"));
    }
}

#[test]
fn overflow_alert_resolves_only_when_whole_group_resolves() {
    for (status, reason, action) in [
        ("firing", "", Trigger),
        ("resolved", "", Resolve),
        ("resolved", "all alerts resolved", Resolve),
        ("resolved", "some alerts resolved", Trigger),
    ] {
        let mut body = group(2, status);
        (body["truncatedAlerts"], body["notification_reason"]) = (7.into(), reason.into());
        let last = encoded(&Translator::default(), &body).events.remove(2);
        assert_eq!((last.action, last.summary.starts_with("7 more alerts")), (action, action == Trigger));
    }
}

#[test]
fn oversized_list_of_recoveries_triggers_no_overflow_alert() {
    let list = |status: &str| (0..80_000).map(|n| json!({"title": n, "status": status})).collect::<Value>();
    assert!(encoded(&Translator::default(), &list("ok")).events.iter().all(|event| event.action == Resolve));
    let nested = translator("templates.each = 'data.list'").unwrap();
    let events = encoded(&nested, &json!({"data": {"list": list("down")}})).events;
    assert!(events.last().unwrap().summary.starts_with(&format!("{} more", 80_001 - events.len())));
}

#[test]
fn templates_share_one_budget_per_request() {
    let body = json!({"name": "x", "list": (0..10_000).map(|n| json!({"n": n})).collect::<Value>()});
    let translated = |summary: &str| {
        let settings =
            format!("[templates]\neach = 'list'\ndedup_key = '{{{{ event.n }}}}'\nsummary = '{summary}'");
        encoded(&translator(&settings).unwrap(), &body).events
    };
    assert!(translated("{{ group.name }}").len() > 1_500);
    let events = translated("{{ group.list }}");
    assert!((100..150).contains(&events.len()), "{}", events.len());
    assert!(events.last().unwrap().summary.starts_with(&format!("{} more", 10_001 - events.len())));
}
