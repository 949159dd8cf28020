//! Tests for replies to notifications, sent through the linked web page or through a provider.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use http::Request;
use pd_api::deps::{Deps, SubmitError};
use pd_base::time::Timestamp;
use pd_channels::replies::{Callback, CallbackError, CallbackResponse, Callbacks, Received};
use pd_domain::command::Operation;
use pd_domain::event::EventAction;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{NotifyOutcome, PageId};
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::reply::conversation::{About, Delivery, MessageNote, SentMessage};
use pd_domain::notification::reply::{Choice, ReplyGrant};
use pd_domain::notify;
use pd_domain::user::User;
use pd_domain::user::channel::Channel;
use pd_pipeline::keyring::Keyring;
use serde_json::json;
use tower::ServiceExt as _;

use super::fixture::{ApiResponse, Fixture};

/// The fixture clock's start time, which is 01:00 in the users' time zone.
const START: Timestamp = Timestamp::from_millis(1_767_225_600_000);
const COOKIE: &str = "pd_answered=1";

/// Creates a fixture with one incident, which is assigned to the user `eve`.
fn installation() -> Fixture {
    let fixture = Fixture::new();
    fixture.send_event(EventAction::Trigger, "db");
    fixture
}

fn user(fixture: &Fixture, name: &str) -> Arc<User> {
    fixture.state().users.values().find(|user| &*user.name == name).cloned().unwrap()
}

async fn create_user(fixture: &Fixture, name: &str, role: &str) {
    let email = format!("{name}@example.org");
    let zone = "Europe/Berlin";
    let user = json!({"user": {"name": name, "email": email, "role": role, "time_zone": zone}});
    fixture.call("POST", "/users", Some(user)).await.expect(201);
}

fn grant(fixture: &Fixture, name: &str, incidents: &[u64]) -> ReplyGrant {
    let incidents = incidents.iter().copied().map(IncidentNumber::new).collect();
    ReplyGrant::new(&fixture.state(), user(fixture, name).contact_methods[0].id, incidents, START)
}

/// Returns the reply token that a message to this user would contain.
fn token(fixture: &Fixture, name: &str, incidents: &[u64]) -> String {
    fixture.keyring.sign_reply_token(&grant(fixture, name, incidents))
}

async fn open(fixture: &Fixture, token: &str) -> ApiResponse {
    fixture.send("GET", &format!("/a/{token}"), &[], None).await
}

/// Presses a button in a browser that already has the cookie from an earlier reply.
async fn press(fixture: &Fixture, token: &str, form: &str) -> ApiResponse {
    press_with_cookie(fixture, token, form, COOKIE).await
}

async fn press_with_cookie(fixture: &Fixture, token: &str, form: &str, cookie: &str) -> ApiResponse {
    let headers =
        [("content-type", "application/x-www-form-urlencoded"), ("origin", "null"), ("cookie", cookie)];
    fixture.send("POST", &format!("/a/{token}"), &headers, Some(form.to_owned())).await
}

/// Presses a button, asserts that the reply is accepted, and returns the page that it redirects to.
async fn press_and_follow(fixture: &Fixture, token: &str, form: &str) -> String {
    let response = press(fixture, token, form).await;
    assert_eq!(response.status, 303, "{form}: {}", response.text);
    open(fixture, response.headers["location"].to_str().unwrap()).await.text
}

/// Returns the summaries of an incident's timeline entries, oldest first.
async fn timeline(fixture: &Fixture, number: u64) -> Vec<String> {
    let entries = fixture.get(&format!("/incidents/{number}/log_entries?limit=100")).await;
    let entries = entries["log_entries"].as_array().unwrap().clone();
    entries.iter().rev().map(|entry| entry["summary"].as_str().unwrap().to_owned()).collect()
}

#[track_caller]
fn assert_has(page: &str, texts: &[&str]) {
    for text in texts {
        assert!(page.contains(text), "expected `{text}` in {page}");
    }
}

#[tokio::test]
async fn opening_reply_link_changes_nothing() {
    let fixture = installation();
    let token = token(&fixture, "eve", &[1]);
    let before = fixture.state();
    for method in ["GET", "HEAD"] {
        for path in [
            token.clone(),
            token.to_uppercase(),
            format!("{token}."),
            format!("{token}?choice=acknowledge&sure=yes"),
            format!("{token}/"),
        ] {
            let response = fixture.send(method, &format!("/a/{path}"), &[("cookie", COOKIE)], None).await;
            assert_eq!(response.status, 200, "{method} {path}: {}", response.text);
        }
    }
    let page = open(&fixture, &token).await;
    assert_has(
        &page.text,
        &["#1 db is down", "not acknowledged, assigned to you", "critical", "n: 0", "Acknowledge", "01:00"],
    );
    assert!(!page.text.contains("<script"), "{}", page.text);
    assert!(page.text.len() < 14_000, "it fits into the first round trip: {}", page.text.len());
    for (name, value) in [("cache-control", "no-store"), ("referrer-policy", "no-referrer")] {
        assert_eq!(page.headers[name], value);
    }
    assert!(Arc::ptr_eq(&before, &fixture.state()), "the state should be unchanged");
}

#[tokio::test]
async fn quick_reply_from_unknown_browser_needs_confirmation() {
    let fixture = installation();
    let token = token(&fixture, "eve", &[1]);
    let before = fixture.state();
    let unconfirmed =
        press_with_cookie(&fixture, &token, "choice=note&text=%3Cb%3E%26&form=7", "other=1").await;
    assert_eq!(unconfirmed.status, 200);
    assert_has(
        &unconfirmed.text,
        &["Tap again to confirm", "value=\"&#60;b&#62;&#38;\"", "name=\"sure\" value=\"yes\""],
    );
    assert!(Arc::ptr_eq(&before, &fixture.state()), "the state should be unchanged");
    let confirmed =
        press_with_cookie(&fixture, &token, "choice=note&text=%3Cb%3E%26&form=7&sure=yes", "").await;
    assert_eq!(confirmed.status, 303);
    assert!(confirmed.headers["set-cookie"].to_str().unwrap().starts_with(COOKIE));
    assert_has(&timeline(&fixture, 1).await.join("\n"), &["Note by eve: <b>&"]);
    assert_has(&open(&fixture, &token).await.text, &["Note by eve: &#60;b&#62;&#38;"]);
    // Resubmit the same form, as a browser would after a lost response.
    assert_eq!(press(&fixture, &token, "choice=note&text=%3Cb%3E%26&form=7").await.status, 303);
    let notes = timeline(&fixture, 1).await.into_iter().filter(|text| text.starts_with("Note")).count();
    assert_eq!(notes, 1);

    // The confirmation step stops link scanners from replying. Scanners visit a link right after delivery, so after
    // five minutes no confirmation is needed.
    fixture.advance(300);
    assert_eq!(press_with_cookie(&fixture, &token, "choice=acknowledge", "").await.status, 303);
}

#[tokio::test]
async fn repeated_reply_shows_current_incident_status() {
    let fixture = installation();
    let token = token(&fixture, "eve", &[1]);
    for _ in 0..2 {
        let page = press_and_follow(&fixture, &token, "choice=acknowledge").await;
        assert_has(&page, &["acknowledged by you at 01:00"]);
        fixture.advance(60);
    }
    let entries = timeline(&fixture, 1).await;
    let reply_count = entries.iter().filter(|text| *text == "eve replied by console").count();
    assert_eq!(reply_count, 1, "{entries:?}");
    assert_has(
        &press_and_follow(&fixture, &token, "choice=snooze&minutes=90").await,
        &["snoozed by you until 02:32"],
    );
    assert_has(&press_and_follow(&fixture, &token, "choice=resolve").await, &["resolved by you at 01:02"]);
    assert_has(
        &press_and_follow(&fixture, &token, "choice=acknowledge").await,
        &["resolved by you at 01:02"],
    );
    fixture.archive_incident(1).await;
    let page = press_and_follow(&fixture, &token, "choice=acknowledge").await;
    assert_has(&page, &["db is down", "resolved by you at 01:02", "Acknowledged by eve"]);
    assert!(!page.contains("<form"), "an archived incident's page should have no forms: {page}");
    assert_eq!(press(&fixture, &token, "choice=explode").await.status, 400);
    assert_eq!(press(&fixture, &token, "choice=note&text=+").await.status, 400);
}

#[tokio::test]
async fn link_to_an_isolated_servers_incident_does_not_call_it_resolved() {
    let fixture = installation();
    fixture.submit(Operation::ReserveNumbers { node: "isolated".into(), highest: None });
    let page = open(&fixture, &token(&fixture, "eve", &[101])).await.text;
    assert_has(&page, &["This incident may still be paging"]);
    assert!(!page.contains("is resolved"), "{page}");
}

#[tokio::test]
async fn late_replies_do_not_override_other_responders() {
    let fixture = installation();
    create_user(&fixture, "bob", "observer").await;
    let target = |name| json!({"id": user(&fixture, name).id.to_string(), "type": "user_reference"});
    let levels = json!([{"escalation_delay_in_minutes": 30, "targets": [target("eve")]},
        {"escalation_delay_in_minutes": 30, "targets": [target("bob")]}]);
    let policy = fixture.first_id("escalation_policies").await;
    let change = json!({"escalation_policy": {"type": "escalation_policy", "escalation_rules": levels}});
    fixture.call("PUT", &format!("/escalation_policies/{policy}"), Some(change)).await.expect(200);
    let eve = token(&fixture, "eve", &[1]);
    let bob = token(&fixture, "bob", &[1]);
    assert_has(&open(&fixture, &eve).await.text, &["Page level 2 now"]);
    for _ in 0..2 {
        let page = press_and_follow(&fixture, &eve, "choice=escalate").await;
        assert_has(&page, &["not acknowledged, assigned to bob"]);
    }
    // Bob is only an observer, but he may acknowledge this incident because he was paged for it.
    assert_has(
        &press_and_follow(&fixture, &bob, "choice=acknowledge").await,
        &["acknowledged by you at 01:00"],
    );
    for choice in ["escalate", "snooze", "decline"] {
        let page = press_and_follow(&fixture, &eve, &format!("choice={choice}")).await;
        assert_has(&page, &["acknowledged by bob at 01:00"]);
    }
    assert_has(
        &press_and_follow(&fixture, &eve, "choice=acknowledge").await,
        &["acknowledged by bob, you at 01:00"],
    );
}

#[tokio::test]
async fn responder_request_can_be_accepted_from_reply_page() {
    let fixture = installation();
    create_user(&fixture, "bob", "user").await;
    let users = vec![user(&fixture, "bob").id];
    let request = Operation::RequestResponders {
        incident: IncidentNumber::new(1),
        message: "you know <this> disk".into(),
        users,
        policies: Vec::new(),
    };
    fixture.submit(request);
    let bob = token(&fixture, "bob", &[1]);
    let page = open(&fixture, &bob).await.text;
    assert_has(
        &page,
        &["eve requested your help: you know &#60;this&#62; disk", ">Accept</button>", ">Decline</button>"],
    );
    assert_has(&press_and_follow(&fixture, &bob, "choice=decline").await, &["bob declined to help"]);
    let page = press_and_follow(&fixture, &bob, "choice=join").await;
    assert_has(&page, &["bob joined as a responder", "not acknowledged, assigned to eve"]);
    assert!(!page.contains(">Accept</button>"), "{page}");
}

#[tokio::test]
async fn bundled_incidents_are_acknowledged_together_or_individually() {
    let fixture = installation();
    fixture.send_event(EventAction::Trigger, "web");
    fixture.send_event(EventAction::Trigger, "dns");
    let all = token(&fixture, "eve", &[1, 2, 3]);
    let page = open(&fixture, &all).await.text;
    assert_has(&page, &["3 incidents", "#1 db is down", "#3 dns is down", "Acknowledge all 3"]);
    let one = page.split("<a href=\"").find(|rest| rest.contains("#2 web is down")).unwrap();
    assert_has(
        &press_and_follow(&fixture, one.split('"').next().unwrap(), "choice=acknowledge").await,
        &["#2 web is down"],
    );
    assert_has(&open(&fixture, &all).await.text, &["Acknowledge all 2", "acknowledged by you"]);
    let page = press_and_follow(&fixture, &all, "choice=acknowledge").await;
    assert!(!page.contains("Acknowledge all") && !page.contains("not acknowledged"), "{page}");
}

#[tokio::test]
async fn reply_result_mentions_remaining_unacknowledged_incidents() {
    let fixture = installation();
    for n in 2..=300 {
        fixture.send_event(EventAction::Trigger, &n.to_string());
    }
    let first = token(&fixture, "eve", &Vec::from_iter(1..=200));
    let page = press_and_follow(&fixture, &first, "choice=acknowledge").await;
    let (_, reply) = call_back(&fixture, &format!("choice B1 {first}")).await;
    assert!(reply.ends_with("\nStill unacknowledged: #201, #202, #203, #204, #205 and 95 more."), "{reply}");
    let (before, _) = page.split_once("\">100 more incidents need your attention").unwrap();
    let others = before.rsplit('"').next().unwrap();
    assert_has(&open(&fixture, others).await.text, &["Acknowledge all 100"]);
    let page = press_and_follow(&fixture, others, "choice=acknowledge").await;
    assert!(!page.contains("not acknowledged") && !page.contains("your attention"), "{page}");
}

#[tokio::test]
async fn reply_link_grants_observer_no_extra_permissions() {
    let fixture = installation();
    create_user(&fixture, "obs", "observer").await;
    let token = token(&fixture, "obs", &[1]);
    assert!(!open(&fixture, &token).await.text.contains("<form"));
    let page = press(&fixture, &token, "choice=resolve").await.text;
    assert_has(&page, &["is not assigned to you, so your role cannot update it", "not acknowledged"]);
}

#[tokio::test]
async fn expired_revoked_and_forged_tokens_are_rejected() {
    let fixture = installation();
    create_user(&fixture, "bob", "user").await;
    create_user(&fixture, "cid", "user").await;
    let eve = token(&fixture, "eve", &[1]);
    let bob = token(&fixture, "bob", &[1]);
    let cid = token(&fixture, "cid", &[1]);
    let id = |name: &str| user(&fixture, name).id.to_string();
    let method = user(&fixture, "bob").contact_methods[0].id;
    let method = format!("/users/{}/contact_methods/{method}", id("bob"));
    for rule in &user(&fixture, "bob").notification_rules {
        let path = format!("/users/{}/notification_rules/{}", id("bob"), rule.id);
        fixture.call("DELETE", &path, None).await.expect(204);
    }
    fixture.call("DELETE", &method, None).await.expect(204);
    fixture.call("DELETE", &format!("/users/{}", id("cid")), None).await.expect(204);
    let foreign = Keyring::new([8; 32]).sign_reply_token(&grant(&fixture, "eve", &[1]));
    let before = fixture.state();
    let rejected = [
        (bob, 410, "This link is no longer valid"),
        (cid, 410, "This link is no longer valid"),
        (foreign, 403, "Invalid link"),
        (format!("{eve}a"), 403, "Invalid link"),
        (eve[1..].to_owned(), 403, "Invalid link"),
        ("x".to_owned(), 403, "Invalid link"),
    ];
    for (token, status, text) in &rejected {
        for response in [open(&fixture, token).await, press(&fixture, token, "choice=acknowledge").await] {
            assert_eq!(response.status, *status, "{token}: {}", response.text);
            assert_has(&response.text, &[text]);
            assert!(!response.text.contains("db is down"), "{}", response.text);
        }
    }
    // Guessing tokens is throttled, but a valid token still works.
    for _ in 0..30 {
        open(&fixture, "x").await;
    }
    assert_eq!(open(&fixture, "x").await.status, 429);
    assert_eq!(open(&fixture, &eve).await.status, 200);
    assert!(Arc::ptr_eq(&before, &fixture.state()), "the state should be unchanged");
    fixture.advance(60);
    assert_eq!(open(&fixture, "x").await.status, 403);

    fixture.submit(Operation::RevokeLinks);
    assert_eq!(press(&fixture, &eve, "choice=acknowledge").await.status, 410);
    let eve = token(&fixture, "eve", &[1]);
    assert_eq!(open(&fixture, &eve).await.status, 200);
    fixture.advance(7 * 24 * 60 * 60 + 1);
    assert_eq!(press(&fixture, &eve, "choice=acknowledge").await.status, 410);
}

fn unavailable() -> SubmitError {
    SubmitError::Unavailable { reason: "disk".to_owned(), retry_after: Duration::from_secs(1) }
}

#[tokio::test]
async fn user_is_offered_a_retry_when_reply_cannot_be_stored() {
    let fixture = installation();
    let token = token(&fixture, "eve", &[1]);
    fixture.reject_commands(unavailable());
    let response = press(&fixture, &token, "choice=acknowledge").await;
    assert_eq!(response.status, 503);
    assert_has(&response.text, &["NOT completed", "try again", "value=\"acknowledge\""]);
    fixture.reject_commands(None::<SubmitError>);
    assert_has(
        &press_and_follow(&fixture, &token, "choice=acknowledge&sure=yes").await,
        &["acknowledged by you"],
    );
}

/// A fake provider. Its callback bodies have the form `text ID FROM WORDS`, `choice ID TOKEN` or
/// `undelivered RECEIPT TOKEN`.
struct Provider;

impl Callbacks for Provider {
    fn name(&self) -> &'static str {
        "fake"
    }

    fn read(&self, callback: &Callback<'_>) -> Result<Vec<Received>, CallbackError> {
        if callback.headers.get("x-signed").is_none_or(|signed| signed != callback.url) {
            return Err(CallbackError::Forged);
        }
        let body = str::from_utf8(callback.body).unwrap();
        let mut words = body.splitn(4, ' ').map(str::to_owned);
        let mut next = || words.next().unwrap_or_default();
        let kind = next();
        let id = next();
        let from_or_token = next();
        let text = next();
        Ok(vec![match kind.as_str() {
            "text" => Received::Text {
                id,
                channel: Channel::Sms,
                from: from_or_token,
                text,
                written_at: None,
                reply_to: None,
            },
            "choice" => Received::Choice { id, token: from_or_token, choice: Choice::Acknowledge },
            "undelivered" => {
                let failure = pd_channels::replies::DeliveryFailure::of_recipient("mock", "handset off");
                Received::Undelivered { token: from_or_token, receipt: id, failure }
            }
            _ => return Err(CallbackError::Invalid("unknown".to_owned())),
        }])
    }

    fn respond(&self, _: &Callback<'_>, confirmations: &[String]) -> CallbackResponse {
        CallbackResponse { content_type: "text/plain", body: confirmations.join("|") }
    }
}

/// Sends a provider callback as if through a proxy that rewrites the host. Returns the HTTP status, and the text
/// that is sent back to the user.
async fn call_back(fixture: &Fixture, body: &str) -> (u16, String) {
    let mut deps = Deps { callbacks: vec![Arc::new(Provider)], ..fixture.deps.clone() };
    deps.settings.public_url = Some("https://pd.example.com/".parse().unwrap());
    let request = Request::post("/answers/fake?n=1")
        .header("host", "10.0.0.1:7433")
        .header("x-signed", "https://pd.example.com/answers/fake?n=1")
        .body(Body::from(body.to_owned()))
        .unwrap();
    let response =
        pd_app::router(deps, pd_api::stream::subscribe_queue().0, None).oneshot(request).await.unwrap();
    let status = response.status().as_u16();
    let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    (status, String::from_utf8(body.to_vec()).unwrap())
}

/// Adds an SMS contact method for `eve` and records messages as sent to it. Each item of `sent` has a receipt, an
/// incident number, and the send time in seconds since the start.
async fn record_sent_sms(fixture: &Fixture, sent: &[(&str, u64, u64)]) {
    let eve = user(fixture, "eve");
    let method =
        json!({"contact_method": {"type": "sms_contact_method", "label": "m", "address": "+49 170 123456"}});
    fixture.call("POST", &format!("/users/{}/contact_methods", eve.id), Some(method)).await.expect(201);
    let eve = user(fixture, "eve");
    let method = eve.contact_methods.iter().find(|method| method.channel == Channel::Sms).unwrap().id;
    for (n, (receipt, number, seconds)) in (0..).zip(sent.iter().copied()) {
        fixture.notify(notify::Fact::NotificationEnded {
            id: NotificationId::new(PageId::new(0, 1000 + n), 0),
            number: Some(IncidentNumber::new(number)),
            recipient: eve.id.into(),
            channel: Channel::Sms,
            contact_method: method,
            outcome: NotifyOutcome::Sent { receipt: receipt.into() },
            at: START.plus(Duration::from_secs(seconds)),
            informs: false,
        });
    }
    for (n, bundle) in (1..).zip(sent.chunk_by(|one, other| one.0 == other.0)) {
        let (receipt, _, seconds) = bundle[0];
        let asks = bundle.iter().map(|(_, number, _)| IncidentNumber::new(*number)).collect();
        let message = SentMessage {
            id: None,
            channel: Channel::Sms,
            contact_method: method,
            at: START.plus(Duration::from_secs(seconds)),
            about: About::Incidents { asks, informs: Vec::new() },
            delivery: Delivery::Accepted(receipt.into()),
        };
        let note =
            MessageNote { n, epoch: 0, user: eve.id, ends: Vec::new(), message: Some(Arc::new(message)) };
        fixture.notify(notify::Fact::MessageNoted(Box::new(note)));
    }
}

#[tokio::test]
async fn sms_reply_applies_to_latest_message() {
    let fixture = installation();
    for key in ["web", "dns", "ntp"] {
        fixture.send_event(EventAction::Trigger, key);
    }
    record_sent_sms(&fixture, &[("SM1", 1, 0), ("SM2", 2, 60), ("SM2", 3, 60)]).await;
    fixture.advance(90);
    let both = "#2 web is down: acknowledged by you at 01:01\n#3 dns is down: acknowledged by you at 01:01\n\
                Still unacknowledged: #1, #4. Reply: ack all";
    let nothing = "Nothing was done";
    for (body, expected) in [
        ("text A1 +49170123456 4", both),
        // The provider redelivers the same reply, and then an unknown number sends two messages.
        ("text A1 +49170123456 4", both),
        ("text A2 +49170999999 4", "Nothing was done: your address does not belong to any pd user."),
        ("text A3 +49170999999 hello", ""),
        (
            "text A4 +49170123456 resolve #4",
            "Nothing was done: you were not recently paged for that incident.\nStill unacknowledged: #1, #4. Reply: ack all",
        ),
        (
            "text A5 +49170123456 resolve #1",
            "#1 db is down: resolved by you at 01:01\nStill unacknowledged: #4. Reply: ack 4",
        ),
    ] {
        assert_eq!(call_back(&fixture, body).await, (200, expected.to_owned()), "{body}");
    }
    let (_, help) = call_back(&fixture, "text A6 +49170123456 I am out of office").await;
    assert!(help.starts_with(nothing) && help.contains("Reply 4 to acknowledge"), "{help}");
    let entries = timeline(&fixture, 2).await;
    let reply_count = entries.iter().filter(|text| *text == "eve replied by SMS").count();
    assert_eq!(reply_count, 1, "{entries:?}");
    assert!(!timeline(&fixture, 4).await.iter().any(|text| text.contains("cknowledged by")));
}

#[tokio::test]
async fn callback_status_tells_provider_whether_to_retry() {
    let fixture = installation();
    let token = token(&fixture, "eve", &[1]);
    let choice = format!("choice B1 {token}");
    fixture.reject_commands(unavailable());
    assert_eq!(call_back(&fixture, &choice).await.0, 503);
    fixture.reject_commands(None::<SubmitError>);
    let done = (200, "#1 db is down: acknowledged by you at 01:00".to_owned());
    assert_eq!(call_back(&fixture, &choice).await, done);
    assert_eq!(call_back(&fixture, &choice).await, done);
    let (status, text) = call_back(&fixture, &format!("choice B2 {token}a")).await;
    assert!(status == 200 && text.starts_with("Nothing was done."), "{status} {text}");
    assert_eq!(call_back(&fixture, "what").await.0, 400);
    let unsigned = fixture.send("POST", "/answers/fake", &[], Some(choice)).await;
    assert_eq!(unsigned.status, 404, "a callback for an unconfigured provider should return 404");
}

#[tokio::test]
async fn duplicate_delivery_failure_callback_is_recorded_once() {
    let fixture = installation();
    record_sent_sms(&fixture, &[("SM1", 1, 0)]).await;
    let token = sms_token(&fixture);
    for _ in 0..2 {
        assert_eq!(call_back(&fixture, &format!("undelivered SM1 {token}")).await, (200, String::new()));
    }
    let entries = timeline(&fixture, 1).await;
    let report_count = entries
        .iter()
        .filter(|text| *text == "Notification to eve by SMS was not delivered: handset off")
        .count();
    assert_eq!(report_count, 1, "{entries:?}");
}

#[tokio::test]
async fn delivery_failure_does_not_wait_for_an_outcome_that_the_timeline_has_dropped() {
    let fixture = installation();
    let failed_attempts = |count| {
        for _ in 0..count {
            fixture.notify(notify::Fact::AttemptFailed {
                number: IncidentNumber::new(1),
                user: user(&fixture, "eve").id,
                channel: Channel::Email,
                reason: "busy".into(),
                at: START.plus(Duration::from_mins(10)),
            });
        }
    };
    failed_attempts(100);
    record_sent_sms(&fixture, &[("SM1", 1, 0)]).await;
    let token = sms_token(&fixture);
    fixture.advance(600);
    failed_attempts(1_000);
    assert_eq!(call_back(&fixture, &format!("undelivered SM1 {token}")).await, (200, String::new()));
}

/// Returns the token of an SMS to `eve` about incident 1.
fn sms_token(fixture: &Fixture) -> String {
    let eve = user(fixture, "eve");
    let method = eve.contact_methods.iter().find(|method| method.channel == Channel::Sms).unwrap();
    fixture.keyring.sign_reply_token(&ReplyGrant { contact_method: method.id, ..grant(fixture, "eve", &[1]) })
}
