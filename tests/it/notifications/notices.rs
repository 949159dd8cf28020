//! Tests messages that do not page anyone: team channel posts, status changes, and shift notices.

use std::time::Duration;

use pd_kit::office::LIMIT;
use serde_json::{Value, json};

use super::clock;
use pd_kit::mocks::{slack, smtp, twilio};
use pd_kit::rig::Rig;

const BOB: &str = "+4917012345672";

fn check(rig: &Rig) -> String {
    String::from_utf8(rig.pd(&["check"]).stdout).unwrap()
}

fn assert_export_changes_nothing(rig: &Rig) {
    let exported = rig.get("/configuration").json();
    let plan = rig.rest("POST", "/configuration", Some(&json!({"configuration": exported["configuration"]})));
    assert_eq!(plan["plan"]["changes"], json!([]));
}

#[test]
fn channel_post_tracks_incident_status_without_paging_anyone() {
    let chat = slack::Server::start();
    let mut rig = Rig::prepare("");
    let token = rig.secret_file("token", slack::TOKEN);
    rig.configure(&format!("[deliver.slack]\nurl = '{}'\ntoken_file = '{token}'\n", chat.url()));
    rig.up();
    rig.apply(&json!({"users": [{"email": "bob@example.com", "name": "bob"}]}));
    rig.ok(&["channel", "create", "ops", "Slack", "https://example.slack.com/archives/C012AB3CD"]);
    let level = json!({"delay": "30m", "targets": [{"user": "bob@example.com"}], "channels": ["ops"]});
    rig.apply(&json!({"escalation_policies": [{"name": "default", "levels": [level]}]}));
    assert_export_changes_nothing(&rig);
    assert!(check(&rig).contains("never reaches anyone"), "{}", check(&rig));
    assert!(
        rig.ok(&["simulate", "--service", "default", "--summary", "disk full"])
            .contains("Posted to ops via Slack")
    );

    // Simulate a PagerDuty client, which drops the escalation level fields that it does not recognize when it
    // updates a policy.
    let mut policy = rig.list("/escalation_policies", "escalation_policies").remove(0);
    assert_eq!(policy["escalation_rules"][0]["targets"].as_array().unwrap().len(), 1);
    policy["escalation_rules"][0].as_object_mut().unwrap().remove("channels").unwrap();
    let path = format!("/escalation_policies/{}", policy["id"].as_str().unwrap());
    rig.rest("PUT", &path, Some(&json!({ "escalation_policy": policy })));
    assert!(rig.ok(&["policy", "show", "default"]).contains("posts to ops"));

    rig.trigger("db");
    rig.wait_until("it is posted", LIMIT, || !chat.messages().is_empty());
    rig.wait_until("nobody is reached", LIMIT, || {
        let shown = rig.ok(&["log", "1"]);
        shown.contains("Posted to ops via Slack") && shown.contains("Level 1 reached nobody")
    });
    rig.ok(&["ack", "1"]);
    rig.wait_until("the post changes", LIMIT, || {
        chat.messages()[0].to_string().contains("acknowledged by ann")
    });
    let [post] = &chat.messages()[..] else { panic!("{:?}", chat.messages()) };
    assert_eq!(post["channel"], "C012AB3CD");
    assert!(
        !post.to_string().contains("/a/"),
        "a channel post should not contain personal action links: {post}"
    );

    assert!(rig.ok(&["channel", "test", "ops"]).contains("sent"));
    chat.fail_once(slack::Failure::Error("channel_not_found"));
    assert_eq!(rig.pd(&["channel", "test", "ops"]).status.code(), Some(1));
    assert!(rig.get("/check").json().to_string().contains("team channel ops: the last post failed"));
    assert_eq!(chat.rejected(), Vec::<String>::new());
}

#[test]
fn short_email_page_is_followed_by_resolution_email() {
    let relay = smtp::Server::start();
    let rig = Rig::start_with(&relay.config());
    rig.apply(&json!({
        "users": [{
            "email": "bob@example.com", "name": "bob",
            "contact_methods": [
                {"type": "email", "label": "pager", "address": "pager@example.com", "send_short_email": true},
                {"type": "email", "label": "work", "address": "bob@example.com"},
            ],
            "notification_rules": [
                {"urgency": "high", "contact_method": "pager"},
                {"on": "resolved", "urgency": "high", "contact_method": "work"},
            ],
        }],
        "escalation_policies": [{"name": "default", "levels": [{"delay": "30m", "targets": [{"user": "bob@example.com"}]}]}],
    }));
    assert_export_changes_nothing(&rig);
    assert!(rig.ok(&["user", "show", "bob"]).contains("high urgency, when resolved: email bob@example.com"));
    rig.trigger("db");
    let page = relay.wait_for(1, LIMIT).remove(0);
    let text = page.raw.split_once("\r\n\r\n").unwrap().1;
    assert!(text.starts_with("#1 disk of db is full") && text.len() < 180, "{text}");
    rig.ok(&["resolve", "1"]);
    let email = relay.wait_for(2, LIMIT).remove(1);
    assert_eq!(
        (email.subject().as_str(), email.to[0].as_str()),
        ("[#1] Resolved: disk of db is full", "bob@example.com")
    );
}

#[test]
fn user_gets_test_page_and_handoff_notice_before_shift() {
    let phones = twilio::Server::start();
    let mut rig = Rig::prepare("");
    rig.configure(&(phones.config(&rig.secret_file("token", twilio::TOKEN)) + "callbacks = true\n"));
    rig.up();
    let start = clock().now().plus(Duration::from_secs(3600)).to_iso();
    rig.apply(&json!({
        "users": [{"email": "bob@example.com", "name": "bob", "contact_methods": [{"type": "sms", "address": BOB}]}],
        "teams": [{"name": "ops", "test_before_shift": "2h"}],
        "schedules": [{"name": "primary", "time_zone": "UTC", "teams": ["ops"], "layers": [
            {"name": "all", "users": ["bob@example.com"], "start": start, "rotation_start": start, "turn": "7d"},
        ]}],
        "escalation_policies": [{"name": "default", "levels": [{"delay": "30m", "targets": [{"schedule": "primary"}]}]}],
    }));
    let test = phones.wait_for(BOB, 1, LIMIT);
    assert!(test.get("Body").starts_with("Test page: you are on call for primary from to"), "{test:?}");
    let report = check(&rig);
    let is_about_test =
        |row: &str| row.contains("user bob") && row.contains("has not acknowledged the test page");
    assert!(report.lines().any(is_about_test), "{report}");
    let (_, reply) = twilio::post_inbound_sms(&rig.url(), "SM1", BOB, "4", twilio::TOKEN);
    assert!(reply.contains("pd can reach you here"), "{reply}");
    assert!(!check(&rig).contains("test page"));

    let bob = rig.list("/users?query=bob", "users").remove(0);
    let list = |name: &str| format!("/users/{}/{name}", bob["id"].as_str().unwrap());
    let rule = json!({"oncall_handoff_notification_rule": {
        "handoff_type": "oncall", "notify_advance_in_minutes": 1440, "contact_method": bob["contact_methods"][0],
    }});
    rig.rest("POST", &list("oncall_handoff_notification_rules"), Some(&rule));
    let notice = phones.wait_for(BOB, 2, LIMIT);
    assert!(notice.get("Body").starts_with("You are on call for primary from to"), "{notice:?}");
    let rules = |name| -> Vec<Value> { rig.list(&list(name), name) };
    assert_eq!((rules("notification_rules").len(), rules("oncall_handoff_notification_rules").len()), (2, 1));
    assert_export_changes_nothing(&rig);
}
