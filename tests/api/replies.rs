//! Answers to messages: from the page behind their link, and from providers.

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

/// When the fixture's clock starts: 1:00 in the users' time zone.
const START: Timestamp = Timestamp::from_millis(1_767_225_600_000);
const COOKIE: &str = "pd_answered=1";

/// An installation with one incident, which is assigned to the user `eve`.
fn installation() -> Fixture {
    let world = Fixture::new();
    world.send_event(EventAction::Trigger, "db");
    world
}

fn user(world: &Fixture, name: &str) -> Arc<User> {
    world.state().users.values().find(|user| &*user.name == name).cloned().unwrap()
}

async fn create_user(world: &Fixture, name: &str, role: &str) {
    let email = format!("{name}@example.org");
    let zone = "Europe/Berlin";
    let user = json!({"user": {"name": name, "email": email, "role": role, "time_zone": zone}});
    world.call("POST", "/users", Some(user)).await.expect(201);
}

fn grant(world: &Fixture, name: &str, incidents: &[u64]) -> ReplyGrant {
    let incidents = incidents.iter().copied().map(IncidentNumber::new).collect();
    ReplyGrant::new(&world.state(), user(world, name).contact_methods[0].id, incidents, START)
}

/// The token in a message to this user.
fn token(world: &Fixture, name: &str, incidents: &[u64]) -> String {
    world.keyring.sign_reply_token(&grant(world, name, incidents))
}

async fn open(world: &Fixture, token: &str) -> ApiResponse {
    world.send("GET", &format!("/a/{token}"), &[], None).await
}

/// Presses a button in a browser that is known.
async fn press(world: &Fixture, token: &str, form: &str) -> ApiResponse {
    press_with_cookie(world, token, form, COOKIE).await
}

async fn press_with_cookie(world: &Fixture, token: &str, form: &str, cookie: &str) -> ApiResponse {
    let headers =
        [("content-type", "application/x-www-form-urlencoded"), ("origin", "null"), ("cookie", cookie)];
    world.send("POST", &format!("/a/{token}"), &headers, Some(form.to_owned())).await
}

/// Presses a button, which must be accepted, and returns the page to which that leads.
async fn press_and_follow(world: &Fixture, token: &str, form: &str) -> String {
    let response = press(world, token, form).await;
    assert_eq!(response.status, 303, "{form}: {}", response.text);
    open(world, response.headers["location"].to_str().unwrap()).await.text
}

/// The sentences of an incident's timeline, oldest first.
async fn timeline(world: &Fixture, number: u64) -> Vec<String> {
    let entries = world.get(&format!("/incidents/{number}/log_entries?limit=100")).await;
    let entries = entries["log_entries"].as_array().unwrap().clone();
    entries.iter().rev().map(|entry| entry["summary"].as_str().unwrap().to_owned()).collect()
}

#[track_caller]
fn assert_has(page: &str, texts: &[&str]) {
    for text in texts {
        assert!(page.contains(text), "no `{text}` in {page}");
    }
}

#[tokio::test]
async fn opening_the_link_changes_nothing() {
    let world = installation();
    let token = token(&world, "eve", &[1]);
    let before = world.state();
    for method in ["GET", "HEAD"] {
        for path in [
            token.clone(),
            token.to_uppercase(),
            format!("{token}."),
            format!("{token}?choice=acknowledge&sure=yes"),
            format!("{token}/"),
        ] {
            let response = world.send(method, &format!("/a/{path}"), &[("cookie", COOKIE)], None).await;
            assert_eq!(response.status, 200, "{method} {path}: {}", response.text);
        }
    }
    let page = open(&world, &token).await;
    assert_has(
        &page.text,
        &["#1 db is down", "not acknowledged, assigned to you", "critical", "n: 0", "Acknowledge", "01:00"],
    );
    assert!(!page.text.contains("<script"), "{}", page.text);
    assert!(page.text.len() < 14_000, "it fits into the first round trip: {}", page.text.len());
    for (name, value) in [("cache-control", "no-store"), ("referrer-policy", "no-referrer")] {
        assert_eq!(page.headers[name], value);
    }
    assert!(Arc::ptr_eq(&before, &world.state()), "something was changed");
}

#[tokio::test]
async fn soon_after_the_message_an_unknown_browser_taps_twice() {
    let world = installation();
    let token = token(&world, "eve", &[1]);
    let before = world.state();
    let again = press_with_cookie(&world, &token, "choice=note&text=%3Cb%3E%26&form=7", "other=1").await;
    assert_eq!(again.status, 200);
    assert_has(
        &again.text,
        &["Tap again to confirm", "value=\"&#60;b&#62;&#38;\"", "name=\"sure\" value=\"yes\""],
    );
    assert!(Arc::ptr_eq(&before, &world.state()), "something was changed");
    let sure = press_with_cookie(&world, &token, "choice=note&text=%3Cb%3E%26&form=7&sure=yes", "").await;
    assert_eq!(sure.status, 303);
    assert!(sure.headers["set-cookie"].to_str().unwrap().starts_with(COOKIE));
    assert_has(&timeline(&world, 1).await.join("\n"), &["Note by eve: <b>&"]);
    assert_has(&open(&world, &token).await.text, &["Note by eve: &#60;b&#62;&#38;"]);
    // The same form once more, as after a lost response.
    assert_eq!(press(&world, &token, "choice=note&text=%3Cb%3E%26&form=7").await.status, 303);
    let notes = timeline(&world, 1).await.into_iter().filter(|text| text.starts_with("Note")).count();
    assert_eq!(notes, 1);

    // Scanners have looked at it long ago.
    world.advance(300);
    assert_eq!(press_with_cookie(&world, &token, "choice=acknowledge", "").await.status, 303);
}

#[tokio::test]
async fn a_second_answer_says_how_things_stand() {
    let world = installation();
    let token = token(&world, "eve", &[1]);
    for _ in 0..2 {
        let page = press_and_follow(&world, &token, "choice=acknowledge").await;
        assert_has(&page, &["acknowledged by you at 01:00"]);
        world.advance(60);
    }
    let entries = timeline(&world, 1).await;
    let reply_count = entries.iter().filter(|text| *text == "eve replied by console").count();
    assert_eq!(reply_count, 1, "{entries:?}");
    assert_has(
        &press_and_follow(&world, &token, "choice=snooze&minutes=90").await,
        &["snoozed by you until 02:32"],
    );
    assert_has(&press_and_follow(&world, &token, "choice=resolve").await, &["resolved by you at 01:02"]);
    assert_has(&press_and_follow(&world, &token, "choice=acknowledge").await, &["resolved by you at 01:02"]);
    world.archive_incident(1).await;
    let page = press_and_follow(&world, &token, "choice=acknowledge").await;
    assert_has(&page, &["db is down", "resolved by you at 01:02", "Acknowledged by eve"]);
    assert!(!page.contains("<form"), "nothing can be changed in the archive: {page}");
    assert_eq!(press(&world, &token, "choice=explode").await.status, 400);
    assert_eq!(press(&world, &token, "choice=note&text=+").await.status, 400);
}

#[tokio::test]
async fn late_answers_take_nothing_away_from_others() {
    let world = installation();
    create_user(&world, "bob", "observer").await;
    let target = |name| json!({"id": user(&world, name).id.to_string(), "type": "user_reference"});
    let levels = json!([{"escalation_delay_in_minutes": 30, "targets": [target("eve")]},
        {"escalation_delay_in_minutes": 30, "targets": [target("bob")]}]);
    let policy = world.first_id("escalation_policies").await;
    let change = json!({"escalation_policy": {"type": "escalation_policy", "escalation_rules": levels}});
    world.call("PUT", &format!("/escalation_policies/{policy}"), Some(change)).await.expect(200);
    let (eve, bob) = (token(&world, "eve", &[1]), token(&world, "bob", &[1]));
    assert_has(&open(&world, &eve).await.text, &["Page level 2 now"]);
    for _ in 0..2 {
        let page = press_and_follow(&world, &eve, "choice=escalate").await;
        assert_has(&page, &["not acknowledged, assigned to bob"]);
    }
    // An observer may not change incidents, except those for which he is paged.
    assert_has(
        &press_and_follow(&world, &bob, "choice=acknowledge").await,
        &["acknowledged by you at 01:00"],
    );
    for choice in ["escalate", "snooze", "decline"] {
        let page = press_and_follow(&world, &eve, &format!("choice={choice}")).await;
        assert_has(&page, &["acknowledged by bob at 01:00"]);
    }
    assert_has(
        &press_and_follow(&world, &eve, "choice=acknowledge").await,
        &["acknowledged by bob, you at 01:00"],
    );
}

#[tokio::test]
async fn a_request_for_help_is_answered() {
    let world = installation();
    create_user(&world, "bob", "user").await;
    let users = vec![user(&world, "bob").id];
    let ask = Operation::RequestResponders {
        incident: IncidentNumber::new(1),
        message: "you know <this> disk".into(),
        users,
        policies: Vec::new(),
    };
    world.submit(ask);
    let bob = token(&world, "bob", &[1]);
    let page = open(&world, &bob).await.text;
    assert_has(
        &page,
        &["eve requested your help: you know &#60;this&#62; disk", ">Accept</button>", ">Decline</button>"],
    );
    assert_has(&press_and_follow(&world, &bob, "choice=decline").await, &["bob declined to help"]);
    let page = press_and_follow(&world, &bob, "choice=join").await;
    assert_has(&page, &["bob joined as a responder", "not acknowledged, assigned to eve"]);
    assert!(!page.contains(">Accept</button>"), "{page}");
}

#[tokio::test]
async fn a_bundle_is_acknowledged_together_or_one_by_one() {
    let world = installation();
    world.send_event(EventAction::Trigger, "web");
    world.send_event(EventAction::Trigger, "dns");
    let all = token(&world, "eve", &[1, 2, 3]);
    let page = open(&world, &all).await.text;
    assert_has(&page, &["3 incidents", "#1 db is down", "#3 dns is down", "Acknowledge all 3"]);
    let one = page.split("<a href=\"").find(|rest| rest.contains("#2 web is down")).unwrap();
    assert_has(
        &press_and_follow(&world, one.split('"').next().unwrap(), "choice=acknowledge").await,
        &["#2 web is down"],
    );
    assert_has(&open(&world, &all).await.text, &["Acknowledge all 2", "acknowledged by you"]);
    let page = press_and_follow(&world, &all, "choice=acknowledge").await;
    assert!(!page.contains("Acknowledge all") && !page.contains("not acknowledged"), "{page}");
}

#[tokio::test]
async fn the_page_and_the_reply_offer_what_else_waits() {
    let world = installation();
    for n in 2..=300 {
        world.send_event(EventAction::Trigger, &n.to_string());
    }
    let first = token(&world, "eve", &Vec::from_iter(1..=200));
    let page = press_and_follow(&world, &first, "choice=acknowledge").await;
    let (_, reply) = call_back(&world, &format!("choice B1 {first}")).await;
    assert!(reply.ends_with("\nStill unacknowledged: #201, #202, #203, #204, #205 and 95 more."), "{reply}");
    let (before, _) = page.split_once("\">100 more incidents need your attention").unwrap();
    let others = before.rsplit('"').next().unwrap();
    assert_has(&open(&world, others).await.text, &["Acknowledge all 100"]);
    let page = press_and_follow(&world, others, "choice=acknowledge").await;
    assert!(!page.contains("not acknowledged") && !page.contains("your attention"), "{page}");
}

#[tokio::test]
async fn a_link_gives_an_observer_no_right() {
    let world = installation();
    create_user(&world, "obs", "observer").await;
    let token = token(&world, "obs", &[1]);
    assert!(!open(&world, &token).await.text.contains("<form"));
    let page = press(&world, &token, "choice=resolve").await.text;
    assert_has(&page, &["is not assigned to you, so your role cannot update it", "not acknowledged"]);
}

#[tokio::test]
async fn a_token_ends_and_others_are_refused() {
    let world = installation();
    create_user(&world, "bob", "user").await;
    create_user(&world, "cid", "user").await;
    let (eve, bob, cid) =
        (token(&world, "eve", &[1]), token(&world, "bob", &[1]), token(&world, "cid", &[1]));
    let id = |name: &str| user(&world, name).id.to_string();
    let method = user(&world, "bob").contact_methods[0].id;
    let method = format!("/users/{}/contact_methods/{method}", id("bob"));
    for rule in &user(&world, "bob").notification_rules {
        let path = format!("/users/{}/notification_rules/{}", id("bob"), rule.id);
        world.call("DELETE", &path, None).await.expect(204);
    }
    world.call("DELETE", &method, None).await.expect(204);
    world.call("DELETE", &format!("/users/{}", id("cid")), None).await.expect(204);
    let foreign = Keyring::new([8; 32]).sign_reply_token(&grant(&world, "eve", &[1]));
    let before = world.state();
    let rejected = [
        (bob, 410, "This link is no longer valid"),
        (cid, 410, "This link is no longer valid"),
        (foreign, 403, "Invalid link"),
        (format!("{eve}a"), 403, "Invalid link"),
        (eve[1..].to_owned(), 403, "Invalid link"),
        ("x".to_owned(), 403, "Invalid link"),
    ];
    for (token, status, text) in &rejected {
        for response in [open(&world, token).await, press(&world, token, "choice=acknowledge").await] {
            assert_eq!(response.status, *status, "{token}: {}", response.text);
            assert_has(&response.text, &[text]);
            assert!(!response.text.contains("db is down"), "{}", response.text);
        }
    }
    // Whoever tries tokens has to wait; whoever has one does not.
    for _ in 0..30 {
        open(&world, "x").await;
    }
    assert_eq!(open(&world, "x").await.status, 429);
    assert_eq!(open(&world, &eve).await.status, 200);
    assert!(Arc::ptr_eq(&before, &world.state()), "something was changed");
    world.advance(60);
    assert_eq!(open(&world, "x").await.status, 403);

    world.submit(Operation::RevokeLinks);
    assert_eq!(press(&world, &eve, "choice=acknowledge").await.status, 410);
    let eve = token(&world, "eve", &[1]);
    assert_eq!(open(&world, &eve).await.status, 200);
    world.advance(7 * 24 * 60 * 60 + 1);
    assert_eq!(press(&world, &eve, "choice=acknowledge").await.status, 410);
}

fn unavailable() -> SubmitError {
    SubmitError::Unavailable { reason: "disk".to_owned(), retry_after: Duration::from_secs(1) }
}

#[tokio::test]
async fn what_is_not_stored_is_not_done() {
    let world = installation();
    let token = token(&world, "eve", &[1]);
    world.reject_commands(unavailable());
    let response = press(&world, &token, "choice=acknowledge").await;
    assert_eq!(response.status, 503);
    assert_has(&response.text, &["NOT completed", "try again", "value=\"acknowledge\""]);
    world.reject_commands(None::<SubmitError>);
    assert_has(
        &press_and_follow(&world, &token, "choice=acknowledge&sure=yes").await,
        &["acknowledged by you"],
    );
}

/// Passes on what the body says: `text ID FROM WORDS`, `choice ID TOKEN`, or `undelivered RECEIPT TOKEN`.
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
        let (kind, id, whose, text) = (next(), next(), next(), next());
        Ok(vec![match kind.as_str() {
            "text" => Received::Text {
                id,
                channel: Channel::Sms,
                from: whose,
                text,
                written_at: None,
                reply_to: None,
            },
            "choice" => Received::Choice { id, token: whose, choice: Choice::Acknowledge },
            "undelivered" => {
                let failure = pd_channels::replies::DeliveryFailure::of_recipient("mock", "handset off");
                Received::Undelivered { token: whose, receipt: id, failure }
            }
            _ => return Err(CallbackError::Invalid("unknown".to_owned())),
        }])
    }

    fn respond(&self, _: &Callback<'_>, said: &[String]) -> CallbackResponse {
        CallbackResponse { content_type: "text/plain", body: said.join("|") }
    }
}

/// The provider calls, behind a proxy that changes the host. Returns the status and what the answering user reads.
async fn call_back(world: &Fixture, body: &str) -> (u16, String) {
    let mut deps = Deps { callbacks: vec![Arc::new(Provider)], ..world.deps.clone() };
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

/// Gives `eve` a telephone, and records messages to it: their receipts, incidents and times.
async fn record_sent_sms(world: &Fixture, sent: &[(&str, u64, u64)]) {
    let eve = user(world, "eve");
    let method =
        json!({"contact_method": {"type": "sms_contact_method", "label": "m", "address": "+49 170 123456"}});
    world.call("POST", &format!("/users/{}/contact_methods", eve.id), Some(method)).await.expect(201);
    let eve = user(world, "eve");
    let method = eve.contact_methods.iter().find(|method| method.channel == Channel::Sms).unwrap().id;
    for (n, (receipt, number, seconds)) in (0..).zip(sent.iter().copied()) {
        world.notify(notify::Fact::NotificationEnded {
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
        world.notify(notify::Fact::MessageNoted(Box::new(note)));
    }
}

#[tokio::test]
async fn a_text_answers_the_latest_message() {
    let world = installation();
    for key in ["web", "dns", "ntp"] {
        world.send_event(EventAction::Trigger, key);
    }
    record_sent_sms(&world, &[("SM1", 1, 0), ("SM2", 2, 60), ("SM2", 3, 60)]).await;
    world.advance(90);
    let both = "#2 web is down: acknowledged by you at 01:01\n#3 dns is down: acknowledged by you at 01:01\n\
                Still unacknowledged: #1, #4. Reply: ack all";
    let nothing = "Nothing was done";
    for (body, expected) in [
        ("text A1 +49170123456 4", both),
        // The provider repeats it; then somebody else writes.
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
        assert_eq!(call_back(&world, body).await, (200, expected.to_owned()), "{body}");
    }
    let (_, help) = call_back(&world, "text A6 +49170123456 I am out of office").await;
    assert!(help.starts_with(nothing) && help.contains("Reply 4 to acknowledge"), "{help}");
    let entries = timeline(&world, 2).await;
    let reply_count = entries.iter().filter(|text| *text == "eve replied by SMS").count();
    assert_eq!(reply_count, 1, "{entries:?}");
    assert!(!timeline(&world, 4).await.iter().any(|text| text.contains("cknowledged by")));
}

#[tokio::test]
async fn a_provider_learns_what_it_has_to_repeat() {
    let world = installation();
    let token = token(&world, "eve", &[1]);
    let choice = format!("choice B1 {token}");
    world.reject_commands(unavailable());
    assert_eq!(call_back(&world, &choice).await.0, 503);
    world.reject_commands(None::<SubmitError>);
    let done = (200, "#1 db is down: acknowledged by you at 01:00".to_owned());
    assert_eq!(call_back(&world, &choice).await, done);
    assert_eq!(call_back(&world, &choice).await, done);
    let (status, said) = call_back(&world, &format!("choice B2 {token}a")).await;
    assert!(status == 200 && said.starts_with("Nothing was done."), "{status} {said}");
    assert_eq!(call_back(&world, "what").await.0, 400);
    let unsigned = world.send("POST", "/answers/fake", &[], Some(choice)).await;
    assert_eq!(unsigned.status, 404, "no such provider is configured there");
}

#[tokio::test]
async fn a_message_that_did_not_arrive_is_noted_once() {
    let world = installation();
    record_sent_sms(&world, &[("SM1", 1, 0)]).await;
    let method = user(&world, "eve").contact_methods.iter().find(|it| it.channel == Channel::Sms).unwrap().id;
    let token =
        world.keyring.sign_reply_token(&ReplyGrant { contact_method: method, ..grant(&world, "eve", &[1]) });
    for _ in 0..2 {
        assert_eq!(call_back(&world, &format!("undelivered SM1 {token}")).await, (200, String::new()));
    }
    let entries = timeline(&world, 1).await;
    let noted = entries
        .iter()
        .filter(|text| *text == "Notification to eve by SMS was not delivered: handset off")
        .count();
    assert_eq!(noted, 1, "{entries:?}");
}
