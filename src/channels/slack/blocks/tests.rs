//! Tests the content of the blocks sent to Slack, and checks that they stay within Slack's limits.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::sync::Arc;

use super::*;
use pd_domain::incident::StoredEvent;
use pd_pipeline::notify::fixture;

fn with_event(mut message: Message, event: &Value) -> Message {
    for about in message.about_mut().iter_mut().take(INCIDENTS_MAX) {
        let event = StoredEvent {
            address: about.incident.alerts[0].latest,
            accepted_at: about.incident.created_at,
            body: event.to_string().into(),
        };
        about.events.push(event);
    }
    message
}

fn button(action: &str, label: &str) -> Value {
    json!({
        "type": "button", "action_id": action, "value": "tokenofone",
        "text": {"type": "plain_text", "text": label, "emoji": false},
    })
}

#[test]
fn incident_message_includes_summary_details_links_and_buttons() {
    let event = json!({
        "links": [{"href": "https://wiki.example.com/disk?a=1&b=2", "text": "Runbook <!here>"}],
        "images": [
            {"src": "https://grafana.internal/1.png", "alt": "inside"},
            {"src": "https://graphs.example.com/1.png", "alt": "Free space"},
        ],
        "payload": {"custom_details": {"free": "1 % of <@U1> & ```"}},
    });
    let sent = message(&with_event(fixture::message(), &event), Buttons::All);
    assert_eq!(sent["text"], "[#7] disk full on db1");
    let blocks = sent["blocks"].as_array().unwrap();
    assert_eq!(blocks[0]["text"]["text"], "🔴 #7 disk full on db1");
    let facts = blocks[1]["text"]["text"].as_str().unwrap();
    let expected = "Shop: critical, high urgency, triggered\ndb1, postgres, disk\nSince Mon 5 Jan 2026 08:00";
    assert!(facts.starts_with(expected), "{facts}");
    let image = json!({
        "type": "image", "image_url": "https://graphs.example.com/1.png", "alt_text": "Free space",
    });
    assert_eq!(blocks[1]["accessory"], image);
    assert_eq!(blocks[2]["text"]["text"], "```\nfree: 1 % of &lt;@U1&gt; &amp; ``\u{200b}`\n```");
    let links = blocks[3]["text"]["text"].as_str().unwrap();
    assert!(
        links.starts_with("<https://wiki.example.com/disk?a=1&amp;b=2|Runbook &lt;!here&gt;>"),
        "{links}"
    );
    let mut first = button("acknowledge", "Acknowledge");
    first["style"] = json!("primary");
    let open = json!({
        "type": "button", "action_id": "open", "url": "https://pd.example.com/a/tokenofone",
        "text": {"type": "plain_text", "text": "Open", "emoji": false},
    });
    let rest = [button("escalate", "Escalate"), button("resolve", "Resolve"), button("snooze", "Snooze 1h")];
    assert_eq!(blocks[4]["elements"], json!([first, rest[0], rest[1], rest[2], open]));
    assert_eq!(blocks.len(), 5);
}

#[test]
fn buttons_match_incident_status() {
    let labels = |status: Status, has_buttons: bool| {
        let mut page = fixture::message();
        Arc::make_mut(&mut page.about_mut()[0].incident).status = status;
        let sent = message(&page, if has_buttons { Buttons::All } else { Buttons::None });
        let elements = sent["blocks"].as_array().unwrap().last().unwrap()["elements"].clone();
        let label = |element: &Value| element["text"]["text"].as_str().unwrap().to_owned();
        elements.as_array().unwrap().iter().map(label).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(labels(Status::Triggered, true), "Acknowledge Escalate Resolve Snooze 1h Open");
    assert_eq!(labels(Status::Acknowledged, true), "Escalate Resolve Snooze 1h Open");
    assert_eq!(labels(Status::Triggered, false), "Open");
    let at = fixture::message().at;
    let reason = pd_domain::incident::ResolveReason::Requested;
    assert_eq!(labels(Status::Resolved { at, reason }, true), "Open");
}

#[test]
fn message_never_exceeds_slack_limits() {
    let long = "&<>\"💥 ".repeat(1_000);
    let lines = vec![long.clone(); 2];
    let event = json!({
        "links": (0..12).map(|n| json!({"href": format!("https://a.example/{n}/{}", "x".repeat(900)), "text": &long[..900]})).collect::<Vec<_>>(),
        "payload": {"custom_details": {"short": vec!["a & b"; 2_000].join("\n"), "long": lines}},
    });
    for count in [0, 1, 6, 9, 200] {
        let about = (1..=count).map(|n| fixture::about(n, &long)).collect();
        let mut page = match count {
            0 => fixture::test_message(None),
            _ => with_event(fixture::message_about(about), &event),
        };
        page.may_repeat = true;
        let sent = message(&page, Buttons::All);
        let blocks = sent["blocks"].as_array().unwrap();
        assert!((1..=50).contains(&blocks.len()), "{count}: {}", blocks.len());
        assert!(sent["blocks"].to_string().len() <= BLOCKS_BYTES_MAX, "{count}");
        for text in [&sent["text"], &short(&page)["text"]] {
            assert!(text.as_str().unwrap().len() <= 4_000, "{count}");
        }
        assert_eq!(sent.to_string().contains("more: run `pd list`"), count == 200, "{count}");
        for block in blocks {
            let chars = block["text"]["text"].as_str().unwrap_or_default().chars().count();
            let max = if block["type"] == "header" { 150 } else { 3_000 };
            assert!(chars <= max && (chars > 0 || block["type"] == "actions"), "{count}: {chars} in {block}");
        }
        let has_acknowledge_all = blocks.last().unwrap()["elements"][0]["text"]["text"] == "Acknowledge all";
        assert_eq!(has_acknowledge_all, count > 1, "{count}");
    }
    assert!(
        short(&fixture::message())["text"].as_str().unwrap().ends_with("https://pd.example.com/a/tokenofone")
    );
}

#[test]
fn oversized_template_text_still_leaves_room_for_buttons() {
    let about = (1..=200).map(|n| fixture::about(n, "disk full")).collect();
    let page = Message { text: Some("💥\"".repeat(10_000).into()), ..fixture::message_about(about) };
    let blocks = message(&page, Buttons::All)["blocks"].to_string();
    assert!(blocks.len() <= BLOCKS_BYTES_MAX && blocks.contains("Acknowledge all"), "{blocks}");
}

#[test]
fn backticks_cannot_break_out_of_code_block() {
    for count in 3..=9 {
        let ticks = "`".repeat(count);
        let event = json!({
            "links": [{"href": "https://wiki.example.com/disk", "text": ticks}],
            "payload": {"custom_details": {"log": format!("{ticks} *bold*")}},
        });
        let sent = message(&with_event(fixture::message(), &event), Buttons::All).to_string();
        // Only the fences around the details remain.
        assert_eq!(sent.matches("```").count(), 2, "{sent}");
        assert!(sent.replace('\u{200b}', "").contains(&format!("log: {ticks} *bold*")), "{sent}");
    }
}

#[test]
fn test_message_has_confirm_button() {
    let sent = message(
        &Message { token: Some("tokenofone".to_owned()), ..fixture::test_message(None) },
        Buttons::All,
    );
    assert_eq!(sent["blocks"][2]["elements"], json!([button("acknowledge", "Confirm receipt")]));
}
