//! Tests the buttons sent to Telegram and the handling of its responses.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::sync::Arc;

use pd_pipeline::notify::transport::MessageKind;
use reqwest::header::HeaderMap;

use super::*;
use pd_base::time::Timestamp;
use pd_domain::incident::ResolveReason;
use pd_pipeline::notify::fixture;

/// Builds a message about `incidents` incidents, with a shared token that is `token` characters long.
fn message(incidents: u64, token: usize) -> Message {
    let about = (1..=incidents).map(|number| fixture::about(number, "disk full")).collect();
    Message { token: Some("x".repeat(token)), ..fixture::message_about(about) }
}

fn labels(message: &Message) -> Vec<String> {
    let rows = message_body(message, &Chat::Id(42))["reply_markup"]["inline_keyboard"].clone();
    let buttons = rows.as_array().into_iter().flatten().flat_map(|row| row.as_array().unwrap().clone());
    let check = |button: Value| {
        let data = button["callback_data"].as_str().unwrap();
        assert!((1..=64).contains(&data.len()), "{data}");
        button["text"].as_str().unwrap().to_owned()
    };
    buttons.map(check).collect()
}

#[test]
fn per_incident_buttons_are_used_when_shared_token_is_too_long() {
    let all = ["Acknowledge", "Escalate", "Resolve", "Snooze 1h"];
    assert_eq!(labels(&message(1, 47)), all);
    assert_eq!(labels(&message(3, 55)), all);
    let mut many = message(50, 56);
    Arc::make_mut(&mut many.about_mut()[0].incident).status = Status::Acknowledged;
    let each = labels(&many);
    assert_eq!((each.len(), each[0].as_str()), (INCIDENT_BUTTONS_MAX, "Acknowledge #2"));
}

#[test]
fn test_message_has_confirm_button() {
    assert_eq!(labels(&fixture::test_message(None)), ["Confirm receipt"]);
}

#[test]
fn inapplicable_buttons_are_removed() {
    let with = |status| {
        let mut message = message(1, 47);
        Arc::make_mut(&mut message.about_mut()[0].incident).status = status;
        labels(&message)
    };
    assert_eq!(with(Status::Acknowledged), ["Resolve", "Snooze 1h"]);
    let resolved = Status::Resolved { at: Timestamp::EPOCH, reason: ResolveReason::Requested };
    assert_eq!(with(resolved), Vec::<String>::new());
}

#[test]
fn group_message_has_no_buttons_or_reply_link() {
    let body = message_body(&message(1, 47), &Chat::Id(-100_123));
    assert_eq!(body["reply_markup"], Value::Null);
    assert!(!body["text"].as_str().unwrap().contains("/a/"), "{body}");
    assert!(message_body(&message(1, 47), &Chat::Id(42))["text"].as_str().unwrap().contains("/a/"));
}

#[test]
fn long_text_is_truncated_to_limit() {
    let mut message = message(1, 47);
    message.kind = MessageKind::Incidents(vec![fixture::about(7, &"💥".repeat(1000)); 50]);
    let text = message_body(&message, &Chat::Id(42))["text"].as_str().unwrap().to_owned();
    assert!(text.len() <= 4_096 && text.contains("49 more"), "{text}");
}

#[test]
fn api_response_determines_delivery_outcome() {
    for (status, body, expected) in [
        (200, json!({"ok": true, "result": {"message_id": 5}}), "sent"),
        (400, json!({"ok": false, "description": "Bad Request: chat not found"}), "refused"),
        (403, json!({"ok": false, "description": "Forbidden: bot was blocked by the user"}), "refused"),
        (401, json!({"ok": false, "description": "Unauthorized"}), "to change"),
        (404, json!({"ok": false, "description": "Not Found"}), "to change"),
        (429, json!({"ok": false, "parameters": {"retry_after": 7}}), "after 7"),
        (403, Value::Null, "to change"),
        (500, json!({"ok": false, "description": "Internal Server Error"}), "unknown"),
        (502, Value::Null, "unknown"),
        (200, Value::Null, "unknown"),
    ] {
        let response = ProviderResponse {
            status: StatusCode::from_u16(status).unwrap(),
            retry_after: None,
            headers: HeaderMap::new(),
            body: body.to_string().into_bytes(),
        };
        let actual = match result(&response) {
            Ok(_) | Err(Outcome::Sent { .. }) => "sent".to_owned(),
            Err(Outcome::Permanent { .. }) => "refused".to_owned(),
            Err(Outcome::Deferred { .. }) => "deferred".to_owned(),
            Err(Outcome::Retry { todo: Some(_), .. }) => "to change".to_owned(),
            Err(Outcome::Retry { after, .. }) => format!("after {}", after.unwrap_or_default().as_secs()),
            Err(Outcome::Unknown { .. }) => "unknown".to_owned(),
        };
        assert_eq!(actual, expected, "{status} {body}");
    }
}
