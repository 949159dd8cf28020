//! Tests the requests sent to Pushover and the handling of its responses.
#![expect(clippy::unwrap_used, reason = "a test")]

use pd_domain::notification::purpose::Purpose;
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::MessageKind;
use serde_json::json;

use super::*;

pub(crate) fn sent(message: &Message) -> BTreeMap<&'static str, String> {
    let settings = Settings {
        token_file: PathBuf::new(),
        url: Url::parse("https://api.pushover.net").unwrap(),
        sound: Some("siren".to_owned()),
        retry: Duration::from_secs(30),
        expire: Duration::from_secs(1500),
        timeout: Duration::from_secs(10),
    };
    fields(message, &settings).into_iter().collect()
}

#[test]
fn reminders_and_low_urgency_pages_do_not_use_emergency_priority() {
    let mut message = fixture::message();
    let page = sent(&message);
    let get = |name: &str| page.get(name).map(String::as_str);
    assert_eq!((get("priority"), get("retry"), get("expire")), (Some("2"), Some("30"), Some("1500")));
    assert_eq!((get("tags"), get("sound")), (Some(message.about()[0].id.as_str()), Some("siren")));
    assert_eq!(get("title"), Some("[#7] disk full on db1"));
    assert_eq!(get("url"), Some("https://pd.example.com/a/tokenofall"));

    message.about_mut()[0].purpose = Purpose::Reminder;
    let reminder = sent(&message);
    assert_eq!((reminder["priority"].as_str(), reminder.get("tags")), ("1", None));
    Arc::make_mut(&mut message.about_mut()[0].incident).urgency = Urgency::Low;
    let low = sent(&message);
    assert_eq!((low["priority"].as_str(), low.get("sound")), ("0", None));
}

#[test]
fn long_message_is_truncated_to_fit_field_limits() {
    let mut message = fixture::message();
    message.kind = MessageKind::Incidents(vec![fixture::about(7, &"💥".repeat(1000)); 50]);
    message.token = Some("x".repeat(600));
    let sent = sent(&message);
    assert!(sent["title"].chars().count() <= 250 && sent["message"].chars().count() <= 1024);
    assert_eq!(sent["url"], "https://pd.example.com/a/tokenofone");
}

#[test]
fn api_response_determines_delivery_outcome() {
    let receipt = "r".repeat(KEY_CHARS);
    for (status, body, remaining, expected) in [
        (200, json!({"status": 1, "request": "a-b", "receipt": receipt}), "9", receipt.as_str()),
        (200, json!({"status": 1, "request": "a-b"}), "9", "a-b"),
        (200, json!({"info": "no active devices to send to", "status": 1, "request": "a-b"}), "9", "refused"),
        (
            400,
            json!({"status": 0, "user": "invalid", "errors": ["user identifier is invalid"]}),
            "9",
            "refused",
        ),
        (
            400,
            json!({"status": 0, "token": "invalid", "errors": ["application token is invalid"]}),
            "9",
            "to change",
        ),
        (
            429,
            json!({"status": 0, "errors": ["application reached monthly message limit"]}),
            "0",
            "to change",
        ),
        (429, json!({"status": 0}), "9", "later"),
        (403, Value::Null, "9", "to change"),
        (503, Value::Null, "9", "later"),
        (500, Value::Null, "9", "unknown"),
        (200, Value::Null, "9", "unknown"),
    ] {
        let mut headers = HeaderMap::new();
        headers.insert("x-limit-app-remaining", remaining.parse().unwrap());
        headers.insert("x-limit-app-reset", "1000".parse().unwrap());
        let response = ProviderResponse {
            status: StatusCode::from_u16(status).unwrap(),
            retry_after: None,
            headers,
            body: body.to_string().into_bytes(),
        };
        let actual = match outcome(&response, Timestamp::from_millis(900_000)) {
            Outcome::Sent { receipt, .. } => receipt,
            Outcome::Permanent { .. } => "refused".to_owned(),
            Outcome::Deferred { .. } => "deferred".to_owned(),
            Outcome::Retry { after, todo, .. } => {
                let quota = status == 429 && remaining == "0";
                assert_eq!(after == Some(Duration::from_secs(100)), quota, "{status} {body}");
                if todo.is_some() { "to change" } else { "later" }.to_owned()
            }
            Outcome::Unknown { .. } => "unknown".to_owned(),
        };
        assert_eq!(actual, expected, "{status} {body}");
    }
}

#[test]
fn user_keys_are_validated() {
    let key = "uQiRzpo4DXghDmr9QzzfQu27cmVRsG";
    assert_eq!(check_address(&format!(" {key} ")).ok().as_deref(), Some(key));
    assert_eq!(check_address(&format!("{key}, {key}")).ok(), Some(format!("{key},{key}")));
    assert!(check_address(&[key; KEYS_MAX + 1].join(",")).is_err());
    for invalid in ["", "ann@example.com", &key[1..], "uQiRzpo4DXghDmr9QzzfQu27cmVR-G"] {
        assert!(check_address(invalid).is_err(), "{invalid}");
    }
}
