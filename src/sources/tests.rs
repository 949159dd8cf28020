//! Tests that translate each alert source's payloads, including malformed ones.
#![allow(clippy::unwrap_used, reason = "tests")]

use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::{Value, json};

use super::json::{form, parse_any};
use super::*;
use pd_domain::event::EventAction::{Acknowledge, Resolve, Trigger};
use pd_wire::event::Enqueue;

/// Test cases. Each has a fixture name, the text replacement that turns the fixture into a recovery, and the first
/// event's expected key, severity, source, summary and link count.
const BODIES: [(&str, [&str; 2], &str); 13] = [
    ("alertmanager", ["firing", "resolved"], "1a2b3c4d5e6f7081|critical|db-1|Disk of db-1 is full|2"),
    ("grafana", ["firing", "resolved"], "c0ffee00c0ffee00|-|checkout|Slow checkout on checkout|3"),
    (
        "cloudwatch",
        ["ALARM", "OK"],
        "arn:aws:cloudwatch:eu-central-1:123456789012:alarm:Queue is long|-|orders|Queue is long|1",
    ),
    (
        "datadog",
        ["Triggered", "Recovered"],
        "7412589630|critical|web-1|[Triggered on {host:web-1}] Load is high|1",
    ),
    ("zabbix", ["\"1\"", "\"0\""], "4711|warning|app-1|Swap is nearly used up|1"),
    (
        "uptime-kuma",
        [": 0,", ": 1,"],
        "monitor/7|critical|shop.example.org|Shop is down: timeout of 48000ms exceeded|1",
    ),
    ("sentry", ["triggered", "resolved"], "issue/90210|critical|shop.checkout|KeyError: basket|1"),
    ("sentry-metric", ["critical", "resolved"], "metric/12|critical|shop|Failed orders|1"),
    (
        "github",
        ["failure", "success"],
        "example/shop/workflow/55|-|example/shop|Workflow Nightly failed on main of example/shop|1",
    ),
    (
        "github-deployment",
        ["failure", "success"],
        "example/shop/deployment/production|-|example/shop|Deployment of example/shop v2.4.1 to production failed|1",
    ),
    (
        "azure-monitor",
        ["Fired", "Resolved"],
        "/subscriptions/1/providers/Microsoft.AlertsManagement/alerts/2|critical|vm-1|CPU above 90 %|1",
    ),
    ("google-cloud", ["open", "closed"], "0.abc|warning|api|Latency of api is above 2 s|1"),
    ("pingdom", ["DOWN", "UP"], "31|critical|shop.example.org|Shop is down: Timeout|1"),
];

pub(super) fn file(path: &str) -> Option<String> {
    std::fs::read_to_string(format!("{}/../../{path}", env!("CARGO_MANIFEST_DIR"))).ok()
}

pub(super) fn body(name: &str) -> String {
    file(&format!("tests/payloads/{name}.json")).unwrap()
}

pub(super) fn translator(settings: &str) -> Result<Translator, String> {
    Translator::new(&toml::from_str(settings).unwrap())
}

/// Translates `body`. `name` is an integration kind or the name of an example settings file. If it is neither, the
/// alert source is detected automatically.
pub(super) fn translate(name: &str, body: &str) -> Translation {
    let translator = translator(&file(&format!("docs/senders/{name}.toml")).unwrap_or_default()).unwrap();
    translator.webhook(name.parse().unwrap_or(IntegrationKind::Webhook), &parse_any(body.as_bytes(), None))
}

fn describe(event: &NewEvent) -> String {
    format!(
        "{}|{}|{}|{}|{}",
        event.key,
        event.severity.map_or("-", |severity| severity.as_str()),
        event.source,
        event.summary,
        event.links.len()
    )
}

#[test]
fn trigger_and_resolve_share_a_dedup_key() {
    for (name, [firing, recovery], expected) in BODIES {
        let triggered = translate(name, &body(name));
        let resolved = translate(name, &body(name).replace(firing, recovery));
        let first = &triggered.events[0];
        let last = &resolved.events[0];
        assert_eq!((first.action, describe(first).as_str()), (Trigger, expected), "{name}");
        assert_eq!((last.action, &last.key), (Resolve, &first.key), "{name}");
        assert!(!String::from_utf8(first.encode()).unwrap().contains("not for pages"), "{name}");
        if name.parse::<IntegrationKind>().is_ok() {
            assert_eq!(
                translate("webhook", &body(name)),
                triggered,
                "the {name} payload should be detected automatically"
            );
        }
    }
}

#[test]
fn non_alert_payloads_are_ignored() {
    for (name, from, to) in [
        ("github", "schedule", "pull_request"),
        ("github", "\"head_branch\": \"main", "\"head_branch\": \"fix"),
        ("github", "failure", "cancelled"),
        ("github-deployment", "failure", "pending"),
        ("sentry", "\"triggered\"", "\"created\""),
        ("uptime-kuma", ": 0,", ": 3,"),
        ("zabbix", "\"0\"", "\"1\""),
    ] {
        let translation = translate(name, &body(name).replace(from, to));
        assert!(
            translation.events.is_empty() && translation.ignored.is_some(),
            "{name} {to}: {translation:?}"
        );
    }
    let acknowledged = body("zabbix").replace("\"0\"", "\"1\"").replace("No", "Yes");
    assert_eq!(translate("zabbix", &acknowledged).events[0].action, Acknowledge);
    let issue =
        json!({"action": "resolved", "installation": {"uuid": "u"}, "data": {"issue": {"id": 90_210}}});
    assert_eq!(translate("sentry", &issue.to_string()).events[0].key, "issue/90210");
}

#[test]
fn sentry_resolution_activity_resolves_the_alert() {
    let alert = json!({"action": "triggered", "installation": {"uuid": "u"}, "data": {
        "issue": {"id": "90210", "title": "KeyError: basket"},
        "activity": {"type": "status_resolved", "details": {}},
    }});
    let events = translate("sentry", &alert.to_string()).events;
    let found: Vec<_> = events.iter().map(|event| (event.action, event.key.as_str())).collect();
    assert_eq!(found, [(Resolve, "issue/90210")]);
}

#[test]
fn unrecognized_payload_still_becomes_an_alert() {
    for (body, expected) in [
        (
            r#"{"Title": "disk full", "hostName": "db-1", "level": "WARN",}"#,
            "db-1/disk full|warning|db-1|disk full|0",
        ),
        ("message=disk+full&host=db-1", "db-1/disk full|-|db-1|disk full|0"),
        ("payload=%7B%22text%22%3A%22disk%22%7D", "/disk|-||disk|0"),
        (
            "--b\r\nContent-Disposition: form-data; name=\"data\"\r\n\r\n{\"msg\":\"disk\"}\r\n--b--",
            "/disk|-||disk|0",
        ),
        ("disk full\nfree = 0", "/disk full\nfree = 0|-||disk full|0"),
        ("", "|-|||0"),
    ] {
        assert_eq!(describe(&translate("grafana", body).events[0]), expected, "{body}");
    }
}

#[test]
fn template_errors_are_reported_for_each_alert_separately() {
    let settings = "[templates]\neach = 'a.list'\nsummary = '{{ group.t }}: {{ event.n }}'\nignore_if = 'event.n + 1 == 3'";
    let body = json!({"t": "disk", "a": {"list": [{"n": 1}, {"n": 2}, {"n": "x"}]}});
    let events = translator(settings).unwrap().webhook(IntegrationKind::Webhook, &body).events;
    let seen: Vec<_> =
        events.iter().map(|event| (&*event.summary, event.details.contains_key("template_errors"))).collect();
    assert_eq!(seen, [("disk: 1", false), ("disk: x", true)]);
    assert!(translator("templates.summary = '{{ evnt.a }}'").unwrap_err().contains("did you mean `event`"));
}

#[test]
fn only_genuine_sns_urls_are_accepted() {
    let is_accepted = |url: &str| cloudwatch::amazon_url(&url.into()).is_some();
    assert!(
        is_accepted("https://sns.us-gov-west-1.amazonaws.com/a")
            && is_accepted("https://sns.cn-north-1.amazonaws.com.cn/")
            && is_accepted("https://sns.eusc-de-east-1.amazonaws.eu/a.pem")
    );
    for url in [
        "http://sns.us-east-1.amazonaws.com/",
        "https://sns.s3-us-west-2.amazonaws.com/",
        "https://sns.s3-eusc-de-east-1.amazonaws.eu/",
        "https://sns.eusc-de-east-1.amazonaws.eu.example.org/",
        "https://sns.us-east-1.amazonaws.com.example.org/",
        "https://sns.us-east-1.amazonaws.com@example.org/",
        "https://sns.us-east-1.amazonaws.com:8443/",
    ] {
        assert!(!is_accepted(url), "{url}");
    }
}

proptest! {
    #[test]
    fn fuzz_mutated_payload_yields_valid_events_or_is_ignored(
        (name, ..) in select(BODIES.to_vec()),
        edits in prop::collection::vec((any::<Index>(), r#"null|""|\[\]|\{\}|-1e9|"\PC{0,9}"|[\[{"\\]"#), 0..5),
    ) {
        let mut lines: Vec<String> = body(name).lines().map(str::to_owned).collect();
        for (at, value) in edits {
            let line = at.get_mut(&mut lines);
            *line = format!("{}: {value},", line.split(':').next().unwrap());
        }
        let text = lines.join("\n");
        let (translation, parsed) = (translate(name, &text), parse_any(text.as_bytes(), None));
        prop_assert!(!translation.events.is_empty() || translation.ignored.is_some());
        let others = pagerduty::nagios(&form(text.as_bytes())).into_iter().chain([opsgenie::alert(&parsed)]);
        for event in translation.events.into_iter().chain(others) {
            let encoded = event.encode();
            let payload = serde_json::from_slice::<Enqueue<'_>>(&encoded).unwrap().payload.unwrap();
            prop_assert!(payload.summary.is_some() && payload.source.is_some());
        }
        prop_assert_ne!(&pagerduty::from_v1(&parsed)["payload"]["severity"], &Value::Null);
    }
}
