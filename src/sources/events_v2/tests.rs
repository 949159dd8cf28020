//! Tests how events from real-world alert sources are parsed and normalized.
#![allow(clippy::unwrap_used, reason = "tests")]

use proptest::prelude::*;
use serde_json::{Value, json};

use super::{EVENT_BYTES_MAX, EventError, read};

const KEY: &str = "0123456789abcdef0123456789abcdef";

/// Returns a summary of the parsed event, the assumptions made, and the body to store if it was rewritten.
fn parse_event(body: &[u8]) -> Result<(String, String, Option<Value>), EventError> {
    let (parsed, rewritten) = read(body, None, false)?;
    let digest = parsed.excerpt.map_or_else(
        || "-".to_owned(),
        |excerpt| format!("{} {} {}", excerpt.severity.as_str(), excerpt.source, excerpt.summary),
    );
    let summary = format!(
        "{:?} {} {digest}",
        parsed.action,
        parsed.dedup_key.map_or("-".into(), |key| key.to_string())
    );
    let assumed = parsed.assumed.as_deref().unwrap_or_default().to_owned();
    Ok((summary, assumed, rewritten.map(|body| serde_json::from_slice(&body).unwrap())))
}

fn event() -> Value {
    json!({"routing_key": KEY, "event_action": "trigger", "payload": {
        "summary": "disk full", "source": "db1", "severity": "error"}})
}

/// Returns the sample event with one field changed. `payload.x` refers to a field of the payload.
fn with(field: &str, value: Value) -> Value {
    let mut event = event();
    match field.split_once('.') {
        Some((outer, inner)) => event[outer][inner] = value,
        None => event[field] = value,
    }
    event
}

#[test]
fn valid_events_are_stored_unchanged() {
    for event in [
        event(),
        with("dedup_key", json!("a b;c")),
        with("dedup_key", json!(4711)),
        with("dedup_key", json!("")),
        with("links", json!([{"href": "https://x", "text": ""}, {"href": "https://y", "text": null}])),
        with("images", json!([])),
        with("service_key", json!(7)),
        with("payload.timestamp", json!("2026-01-05T07:00:00.000+0000")),
        with("payload.custom_details", json!({"a": [1, {"b": "ü 🔥"}], "c": "C:\\ud8"})),
    ] {
        let (summary, assumed, rewritten) = parse_event(event.to_string().as_bytes()).unwrap();
        assert!(summary.starts_with("Trigger") && summary.ends_with("error db1 disk full"), "{summary}");
        assert_eq!((assumed.as_str(), rewritten), ("", None), "{event}");
    }
    let close = json!({"routing_key": KEY, "event_action": "resolve", "dedup_key": "k"}).to_string();
    assert_eq!(parse_event(close.as_bytes()).unwrap(), ("Resolve k -".to_owned(), String::new(), None));
}

#[test]
fn nonstandard_field_is_accepted_with_a_reported_assumption() {
    let disk = "Trigger - error db1 disk full";
    for (field, value, expected, assumed) in [
        ("event_action", json!(" Trigger."), disk, "'event_action' \" Trigger.\" was treated as trigger"),
        (
            "event_action",
            json!("ＰＲＯＢＬＥＭ"),
            disk,
            "'event_action' \"ＰＲＯＢＬＥＭ\" was treated as trigger",
        ),
        ("event_action", json!(null), disk, "'event_action' was missing and was treated as trigger"),
        ("payload.severity", json!("Error"), disk, "'severity' \"Error\" was treated as error"),
        (
            "payload.severity",
            json!("FATAL"),
            "Trigger - critical db1 disk full",
            "'severity' \"FATAL\" was treated as critical",
        ),
        (
            "payload.severity",
            json!("purple"),
            disk,
            "'severity' \"purple\" is not critical, error, warning or info and was treated as error",
        ),
        ("payload.severity", json!(null), disk, "'payload.severity' was missing"),
        ("payload.summary", json!(true), "Trigger - error db1 true", "'summary' was a boolean"),
        (
            "payload.summary",
            json!(" "),
            "Trigger - error db1 Event from db1 with no summary",
            "'payload.summary' was missing",
        ),
        (
            "payload.source",
            json!(["db1", "db2"]),
            "Trigger - error db1, db2 disk full",
            "'source' was an array",
        ),
        ("payload.source", json!(null), "Trigger - error unknown disk full", "'payload.source' was missing"),
        ("payload.component", json!(7), disk, "'component' was a number"),
        (
            "payload.timestamp",
            json!("noon"),
            disk,
            "'payload.timestamp' \"noon\" is not a valid timestamp (expected ISO 8601 such as \
             2026-01-05T07:00:00Z) and was ignored",
        ),
        (
            "payload",
            json!("all is lost"),
            "Trigger - error unknown all is lost",
            "'payload.source' was missing; 'payload.severity' was missing",
        ),
        (
            "links",
            json!([{"href": "https://x"}, 7]),
            disk,
            "1 of the items in 'links' had no URL and were ignored",
        ),
        ("client", json!(3), disk, "'client' was a number"),
    ] {
        let event = with(field, value);
        let (summary, reported, rewritten) = parse_event(event.to_string().as_bytes()).unwrap();
        assert_eq!((summary.as_str(), reported.as_str()), (expected, assumed), "{event}");
        assert_eq!(rewritten.unwrap()["pd_assumed"], assumed, "{event}");
    }
}

#[test]
fn rewritten_events_conform_to_events_v2() {
    let rewritten = |event: Value| parse_event(event.to_string().as_bytes()).unwrap().2.unwrap();
    for (input, expected) in [
        (json!(1_767_596_400), json!("2026-01-05T07:00:00.000Z")),
        (json!("1767596400250"), json!("2026-01-05T07:00:00.250Z")),
        (json!("Mon, 05 Jan 2026 08:00:00 +0100"), json!("2026-01-05T07:00:00.000Z")),
        (json!(5), Value::Null),
    ] {
        assert_eq!(
            rewritten(with("payload.timestamp", input.clone()))["payload"]["timestamp"],
            expected,
            "{input}"
        );
    }
    assert_eq!(rewritten(with("links", json!("https://x")))["links"], json!([{"href": "https://x"}]));
    assert_eq!(
        rewritten(with("images", json!({"src": "https://x", "alt": 1})))["images"],
        json!([{"src": "https://x", "alt": "1"}])
    );
    // An Events API v1 event, which has no payload.
    let old = json!({"service_key": KEY, "event_type": "trigger", "incident_key": "k", "description": "disk full",
        "client": "Nagios", "details": {"free": 0.10}});
    let new = rewritten(old);
    assert_eq!(
        (&new["routing_key"], &new["event_action"], &new["dedup_key"]),
        (&json!(KEY), &json!("trigger"), &json!("k"))
    );
    assert_eq!(
        (&new["payload"]["summary"], &new["payload"]["source"]),
        (&json!("disk full"), &json!("Nagios"))
    );
    assert_eq!(new["payload"]["custom_details"], json!({"free": 0.10}));
    // Long keys are shortened deterministically, and different keys stay distinct.
    let key =
        |text: &str| rewritten(with("dedup_key", json!(text)))["dedup_key"].as_str().unwrap().to_owned();
    let one = format!("{}1", "ü".repeat(300));
    let other = format!("{}2", "ü".repeat(300));
    assert!(key(&one).chars().count() == 255 && key(&one) != key(&other) && key(&one) == key(&one));
}

#[test]
fn common_json_mistakes_are_repaired() {
    let body = event().to_string();
    let check = |body: String, assumed: &str| {
        let (summary, reported, _) = parse_event(body.as_bytes()).unwrap();
        assert!(summary.starts_with("Trigger") && summary.contains("disk full"), "{body}: {summary}");
        assert_eq!(reported, assumed, "{body}");
    };
    check(format!("{body}\u{0}"), "");
    check(format!("[{body}]"), "");
    check(Value::String(body.clone()).to_string(), "");
    check(
        body.replace("disk full", "disk full\n/var 100%"),
        "malformed JSON was repaired: newlines or control characters in a string",
    );
    check(
        body.replace("disk full", r"disk full: C:\Windows"),
        "malformed JSON was repaired: an unescaped backslash",
    );
    check(
        body.replace("disk full", r"disk full \ud83d"),
        "malformed JSON was repaired: an unpaired surrogate",
    );
    // The repair also applies to custom details, even though the first pass does not parse them.
    let details = r#""custom_details":{"a":"\udd25"},"summary""#;
    check(body.replace("\"summary\"", details), "malformed JSON was repaired: an unpaired surrogate");
    check(body.replace('}', ",}"), "malformed JSON was repaired: a trailing comma");
}

#[test]
fn invalid_event_is_rejected_with_specific_error() {
    for (body, error) in [
        ("", "JSON parse error: EOF while parsing a value at line 1 column 0"),
        ("{", "JSON parse error: EOF while parsing an object at line 1 column 1"),
        ("disk full", "JSON parse error: expected value at line 1 column 1"),
        ("[]", "the event must be a JSON object, not an array; send one event per request"),
        ("null", "the event must be a JSON object, not null; send one event per request"),
        (
            r#"{"routing_key":"KEY"}"#,
            "'event_action' is missing or blank (must be one of: trigger acknowledge resolve)",
        ),
        (
            r#"{"routing_key":"KEY","event_action":"resolve"}"#,
            "'dedup_key' is missing or blank (it identifies the alert to acknowledge or resolve)",
        ),
        (
            r#"{"event_action":"explode","payload":{}}"#,
            "'routing_key' is missing or blank (should be an integration's 32-character key); 'event_action' is \
             invalid (must be one of: trigger acknowledge resolve): \"explode\"",
        ),
        (
            r#"{"routing_key":"short","event_action":"trigger"}"#,
            "Length of 'routing_key' is incorrect (should be 32 characters): got 5",
        ),
        (
            r#"{"routing_key":"(hidden PABC123)","event_action":"trigger"}"#,
            "'routing_key' is the redacted placeholder shown to users without access; use the actual key",
        ),
    ] {
        let body = body.replace("KEY", KEY);
        assert_eq!(parse_event(body.as_bytes()).unwrap_err().to_string(), error, "{body}");
    }
}

#[test]
fn event_too_large_after_transcoding_is_truncated() {
    // Each umlaut takes one byte in this Latin-1 body but two in UTF-8, so transcoding pushes the event over the
    // limit.
    let mut body = with("payload.custom_details", json!({"log": "@"})).to_string().into_bytes();
    let at = body.iter().position(|byte| *byte == b'@').unwrap();
    let log = b"Die K\xfchlung f\xfcr das Geb\xe4ude f\xe4llt aus. ".iter().copied().cycle();
    body.splice(at..=at, log.take(EVENT_BYTES_MAX - body.len()));
    let (summary, assumed, rewritten) = parse_event(&body).unwrap();
    assert_eq!(summary, "Trigger - error db1 disk full");
    assert!(assumed.contains("its details were truncated in the middle"), "{assumed}");
    let rewritten = rewritten.unwrap();
    assert!(rewritten.to_string().len() < EVENT_BYTES_MAX);
    assert!(rewritten["payload"]["custom_details"].as_str().unwrap().starts_with("{\"log\":\"Die Kühlung"));
}

fn value() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        ".{0,8}".prop_map(Value::from),
        prop::sample::select(vec!["trigger", "Resolved", "critical", KEY, "2026-01-05"])
            .prop_map(Value::from),
    ];
    leaf.prop_recursive(3, 24, 6, |inner| {
        let names = prop::sample::select(vec![
            "payload",
            "Payload",
            "summary",
            "source",
            "severity",
            "timestamp",
            "component",
            "class",
            "links",
            "images",
            "client",
            "client_url",
            "href",
            "src",
            "custom_details",
            "dedup_key",
            "pd_assumed",
            "event_action",
            "x",
        ]);
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::btree_map(names.prop_map(str::to_owned), inner, 0..6)
                .prop_map(|fields| Value::Object(fields.into_iter().collect())),
        ]
    })
}

proptest! {
    /// A trigger with a routing key is accepted, whatever its other fields contain.
    #[test]
    fn trigger_with_routing_key_is_always_accepted(mut event in value()) {
        if !event.is_object() {
            event = json!({"payload": event});
        }
        event["routing_key"] = KEY.into();
        event["event_action"] = "trigger".into();
        let (parsed, rewritten) = read(event.to_string().as_bytes(), None, false).unwrap();
        prop_assert!(parsed.excerpt.is_some());
        // Parsing the stored body gives the same event and needs no further rewrite.
        if let Some(rewritten) = rewritten {
            let (again, further) = read(&rewritten, None, false).unwrap();
            prop_assert_eq!((again, further), (parsed, None));
        }
    }

    #[test]
    fn arbitrary_input_does_not_panic(body in prop::collection::vec(any::<u8>(), 0..200), text in "\\PC{0,60}") {
        let _ = read(&body, Some("utf-16"), true);
        let _ = read(text.as_bytes(), None, true);
    }
}
