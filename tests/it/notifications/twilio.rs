//! Tests who is contacted after a Twilio delivery fails, and replies by SMS and keypad.

mod polling;

use pd_domain::query::replies::plan::NOOP_REPLIES_MAX;
use pd_kit::mocks::twilio::{ACCOUNT, Failure, NUMBER, Server, TOKEN, post_inbound_sms, press, report};
use pd_kit::rig::Rig;
use pd_kit::rig::paging::{ANN, entries, incident, open, open_and_page, outcomes, user};
use serde_json::{Value, json};

use crate::support::LIMIT;

const BOB: &str = "+4917012345672";

fn config(server: &Server, token_file: &std::path::Path, more: &str) -> String {
    format!(
        "[deliver.twilio]\naccount = \"{ACCOUNT}\"\ntoken_file = \"{}\"\nfrom = \"{NUMBER}\"\nurl = \"{}\"\n{more}\n",
        token_file.display(),
        server.url()
    )
}

fn start(server: &Server, more: &str) -> Rig {
    let mut rig = Rig::prepare("");
    let token_file = rig.home().join("twilio-token");
    std::fs::write(&token_file, format!("{TOKEN}\n")).unwrap();
    rig.configure(&config(server, &token_file, more));
    rig.up();
    rig
}

/// Sets the escalation policy to one level per user, 30 minutes apart.
fn page(rig: &Rig, users: &[String]) {
    let level = |user: &String| json!({"escalation_delay_in_minutes": 30, "targets": [{"id": user, "type": "user_reference"}]});
    let levels: Vec<_> = users.iter().map(level).collect();
    let policy = rig.list("/escalation_policies", "escalation_policies")[0]["id"].clone();
    let change = json!({"escalation_policy": {"type": "escalation_policy", "escalation_rules": levels}});
    rig.rest("PUT", &format!("/escalation_policies/{}", policy.as_str().unwrap()), Some(&change));
}

fn statuses<const N: usize>(rig: &Rig, numbers: [u64; N]) -> [Value; N] {
    numbers.map(|number| incident(rig, number)["status"].clone())
}

#[test]
fn sms_reply_with_digit_acknowledges_incident() {
    let server = Server::start();
    let rig = start(&server, "callbacks = true");
    let ann = user(&rig, "ann", &[("sms", ANN, 0)]);
    page(&rig, &[ann]);
    assert_eq!(rig.trigger("first").status, 202);
    let sent = server.wait_for(ANN, 1, LIMIT);
    assert!(sent.get("Body").contains("disk of first is full"), "{sent:?}");
    assert!(sent.get("Body").ends_with("Reply 4 to acknowledge, 6 to resolve"), "{sent:?}");
    rig.wait_until("it is sent", LIMIT, || {
        outcomes(&rig, 1).first().is_some_and(|outcome| outcome.0 == "success")
    });

    let (status, twiml) = post_inbound_sms(&rig.url(), "SM1", ANN, "6", "a forged signature");
    assert_eq!((status, &incident(&rig, 1)["status"]), (403, &json!("triggered")), "{twiml}");
    // Twilio retries a callback if it gets no response in time.
    for _ in 0..2 {
        let (status, twiml) = post_inbound_sms(&rig.url(), "SM2", ANN, "4", TOKEN);
        assert_eq!(status, 200, "{twiml}");
        assert!(twiml.contains("<Message>#1 ") && twiml.contains("acknowledged by you"), "{twiml}");
    }
    assert_eq!(incident(&rig, 1)["status"], "acknowledged");
    assert_eq!(entries(&rig, 1, "acknowledge").len(), 1);
    let (status, twiml) = post_inbound_sms(&rig.url(), "SM3", BOB, "6", TOKEN);
    assert_eq!((status, &incident(&rig, 1)["status"]), (200, &json!("acknowledged")), "{twiml}");
}

/// Returns a function that sends an SMS from `number` and returns the TwiML response.
fn phone(number: &str) -> impl FnMut(&Rig, &str) -> String {
    let mut count = 0;
    move |rig, text| {
        count += 1;
        let (status, twiml) =
            post_inbound_sms(&rig.url(), &format!("SM{number}{count}"), number, text, TOKEN);
        assert_eq!(status, 200, "{twiml}");
        twiml
    }
}

#[test]
fn sms_reply_targets_latest_page_while_auto_responders_are_throttled() {
    let server = Server::start();
    let rig = start(&server, "callbacks = true");
    user(&rig, "ann", &[("sms", "+52 55 1234 5678", 0)]);
    user(&rig, "bob", &[("sms", "+44 07700 900123", 0)]);
    let mut ann = phone("+5215512345678");
    let mut bob = phone("+447700900123");

    let pages = ["ann"; 2].map(|user| open_and_page(&rig, user));
    let twiml = ann(&rig, "4");
    assert!(twiml.contains("<Message>#2 ") && twiml.contains("Still unacknowledged: #1."), "{twiml}");
    assert_eq!(statuses(&rig, pages), ["triggered", "acknowledged"]);
    assert!(ann(&rig, "4").contains("<Message>#1 "));
    assert_eq!(statuses(&rig, pages), ["acknowledged"; 2]);

    let pages = ["bob"; 2].map(|user| open_and_page(&rig, user));
    assert_eq!(server.sent_to("+447700900123").len(), 2);
    assert_eq!(bob(&rig, "ack all").matches("acknowledged by you").count(), 2);
    assert_eq!(statuses(&rig, pages), ["acknowledged"; 2]);

    let replies = (0..40).filter(|_| bob(&rig, "I am driving and will answer later").contains("<Message>"));
    assert_eq!(replies.count(), NOOP_REPLIES_MAX);
    let mut stranger = phone(BOB);
    assert_eq!((0..40).filter(|_| stranger(&rig, "OK").contains("<Message>")).count(), NOOP_REPLIES_MAX);
    assert!(bob(&rig, "resolve all").contains("resolved by you"));
}

#[test]
fn escalated_page_includes_who_escalated_and_why() {
    let server = Server::start();
    let rig = start(&server, "callbacks = true");
    page(&rig, &[user(&rig, "erin", &[("sms", ANN, 0)]), user(&rig, "bob", &[("sms", BOB, 0)])]);
    assert_eq!(rig.trigger("first").status, 202);
    server.wait_for(ANN, 1, LIMIT);
    assert!(phone(ANN)(&rig, "escalate I am driving").contains("Escalated. Note added."));
    let page = server.wait_for(BOB, 1, LIMIT);
    assert!(page.get("Body").to_lowercase().contains("erin escalated it (\"i am driving\")"), "{page:?}");
}

#[test]
fn reply_acknowledges_even_if_server_crashed_before_recording_the_sms() {
    let server = Server::start();
    let mut rig = start(&server, "callbacks = true\ntimeout = '30s'");
    user(&rig, "ann", &[("sms", ANN, 0)]);
    server.fail_once(Failure::AcceptAndHang);
    let number = open(&rig, "ann");
    server.wait_for(ANN, 1, LIMIT);
    rig.restart();
    let twiml = phone(ANN)(&rig, "4");
    assert_eq!(statuses(&rig, [number]), ["acknowledged"], "{twiml}");
}

#[test]
fn sms_opt_out_is_reported_until_user_sends_start() {
    let server = Server::start();
    let rig = start(&server, "callbacks = true");
    let ann = user(&rig, "ann", &[("sms", ANN, 0), ("phone", ANN, 5)]);
    let bob = user(&rig, "bob", &[("sms", BOB, 0)]);
    page(&rig, &[ann, bob]);
    let severities = || -> Vec<Value> {
        let check: Value = serde_json::from_slice(&rig.get("/check").body).unwrap();
        let findings = check["check"]["findings"].as_array().unwrap().iter();
        findings
            .filter(|finding| finding["type"] == "contact_method_opted_out")
            .map(|finding| finding["severity"].clone())
            .collect()
    };
    let mut ann = phone(ANN);
    let mut bob = phone(BOB);
    assert!(ann(&rig, "Cancel").ends_with("<Response></Response>"));
    let call = server.wait_for(ANN, 1, LIMIT);
    assert!(call.get("Twiml").contains("cannot page you by SMS"), "{call:?}");
    assert_eq!(severities(), ["warning"]);
    ann(&rig, "START");
    bob(&rig, "STOP");
    assert_eq!(severities(), ["problem"]);
    assert!(String::from_utf8_lossy(&rig.pd(&["check"]).stdout).contains("user bob: replied STOP"));
    assert!(rig.ok(&["user", "show", "bob"]).contains("opted out with STOP"));
    assert!(!rig.ok(&["user", "show", "ann@example.com"]).contains("STOP"));
}

#[test]
fn keypress_during_call_acknowledges_incident() {
    let server = Server::start();
    let rig = start(&server, "callbacks = true");
    let ann = user(&rig, "ann", &[("phone", ANN, 0)]);
    page(&rig, &[ann]);
    assert_eq!(rig.trigger("first").status, 202);
    let call = server.wait_for(ANN, 1, LIMIT);
    assert!(call.is_call() && call.get("Twiml").matches("disk of first is full").count() == 2, "{call:?}");
    let again = press(&call, call.get("Twiml"), "0");
    assert!(again.contains("not acknowledged"), "{again}");
    let twiml = press(&call, &again, "4");
    assert!(twiml.contains("acknowledged by you") && !twiml.contains("<Gather"), "{twiml}");
    assert_eq!(incident(&rig, 1)["status"], "acknowledged");
    assert_eq!(report(&call, "completed", None), 200);
    assert_eq!(server.sent_to(ANN).len(), 1);
}

#[test]
fn undelivered_sms_falls_back_to_call_then_next_level() {
    let server = Server::start();
    let rig = start(&server, "callbacks = true");
    let ann = user(&rig, "ann", &[("sms", ANN, 0), ("phone", ANN, 10)]);
    let bob = user(&rig, "bob", &[("sms", BOB, 0)]);
    page(&rig, &[ann, bob]);
    assert_eq!(rig.trigger("first").status, 202);
    let text = server.wait_for(ANN, 1, LIMIT);
    assert_eq!(report(&text, "sent", None), 200);
    assert_eq!(report(&text, "undelivered", Some(30003)), 200);
    // The call is placed immediately instead of after the rule's ten-minute delay.
    let call = server.wait_for(ANN, 2, LIMIT);
    assert!(call.is_call(), "{call:?}");
    let recorded = outcomes(&rig, 1);
    let failed = ("undelivered".to_owned(), "not delivered: the phone is off or has no signal".to_owned());
    assert!(recorded.contains(&failed), "{recorded:?}");
    assert_eq!(report(&call, "no-answer", None), 200);
    // The next level is paged immediately instead of after the 30-minute escalation delay.
    server.wait_for(BOB, 1, LIMIT);
    assert_eq!((server.sent_to(ANN).len(), server.sent_to(BOB).len()), (2, 1));
}

#[test]
fn sms_is_retried_only_if_definitely_not_accepted() {
    let server = Server::start();
    let rig = start(&server, "callbacks = true");
    let ann = user(&rig, "ann", &[("sms", ANN, 0)]);
    let bob = user(&rig, "bob", &[("sms", BOB, 0)]);
    page(&rig, &[ann, bob]);
    // Twilio definitely did not accept this message, so it is retried and sent exactly once.
    server.fail_once(Failure::Reject(429, 20429));
    assert_eq!(rig.trigger("first").status, 202);
    server.wait_for(ANN, 1, LIMIT);
    rig.wait_until("it is sent", LIMIT, || {
        outcomes(&rig, 1).first().is_some_and(|outcome| outcome.0 == "success")
    });
    // Twilio accepts this message but the response is lost. The message is not retried, and the next level is paged
    // instead.
    server.fail_once(Failure::AcceptAndReset);
    assert_eq!(rig.trigger("second").status, 202);
    server.wait_for(BOB, 1, LIMIT);
    rig.wait_until("both outcomes are known", LIMIT, || outcomes(&rig, 2).len() >= 2);
    let mut statuses: Vec<_> = outcomes(&rig, 2).into_iter().map(|(status, _)| status).collect();
    statuses.sort();
    assert_eq!(statuses, ["success", "unknown"]);
    for (to, title, count) in [(ANN, "first", 1), (ANN, "second", 1), (BOB, "first", 0), (BOB, "second", 1)] {
        let sent = server.sent_to(to);
        let about = sent.iter().filter(|sent| sent.get("Body").contains(&format!("disk of {title}")));
        assert_eq!(about.count(), count, "{title} to {to}: {sent:?}");
    }
}
