//! ntfy: what is published, how responses are interpreted, and who can see topics and tokens.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use pd_channels::ntfy::{Ntfy, Settings};
use pd_channels::receivers;
use pd_domain::incident::StoredEvent;
use pd_pipeline::notify::transport::{Outcome, Transport as _};
use serde_json::{Value, json};

use super::paging::{self, SOON, status};
use super::{clock, outcome_text};
use pd_kit::mocks::ntfy::{Failure, LOGIN, PROTECTED, Server, TOKEN};
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;
use pd_pipeline::notify::fixture;

fn config(server: &Server) -> String {
    format!("[deliver.ntfy]\nserver = \"{}\"\nallow = [\"127.0.0.0/8\"]\n", server.url())
}

fn page_by(rig: &Rig, name: &str, address: &str, secret: Option<&str>) -> String {
    paging::page_by(rig, "ntfy_contact_method", name, address, secret)
}

fn outcomes(rig: &Rig, incident: u64) -> Vec<(String, String)> {
    paging::outcomes(rig, "ntfy", incident)
}

#[tokio::test]
async fn ntfy_response_determines_outcome() {
    let seconds = |n| Some(Duration::from_secs(n));
    for (failure, expected, after) in [
        (None, "sent", None),
        (Some(Failure::TooManyRequests(None)), "retry", None),
        (Some(Failure::TooManyRequests(Some(7))), "retry", seconds(7)),
        (Some(Failure::DailyLimit(40_000)), "retry", seconds(3600)),
        (Some(Failure::Unavailable), "retry", None),
        (Some(Failure::PublishedAndFailed), "unknown", None),
        (Some(Failure::PublishedAndReset), "unknown", None),
        (Some(Failure::Hang), "unknown", None),
    ] {
        let server = Server::start();
        failure.into_iter().for_each(|failure| server.fail_once(failure));
        let outcome = send(&server, "oncall-x7", None, failure == Some(Failure::Hang)).await;
        let (outcome_kind, detail) = outcome_text(&outcome);
        assert_eq!(outcome_kind, expected, "{failure:?}: {detail}");
        if let Outcome::Retry { after: retry_after, .. } = outcome {
            assert_eq!(retry_after, after, "{failure:?}");
        }
        assert_eq!(server.requests().len(), 1, "{failure:?}");
    }
    let server = Server::start();
    let with_login =
        |login: &str| format!("{}/{PROTECTED}", server.url().replace("://", &format!("://{login}@")));
    for (topic, token, expected) in [
        (PROTECTED, Some(TOKEN), "sent"),
        (PROTECTED, Some(LOGIN), "sent"),
        (with_login("ann:p%40ss%3A1").as_str(), None, "sent"),
        (with_login("ann:wrong").as_str(), Some(TOKEN), "sent"),
        (with_login("ann:wrong").as_str(), None, "permanent"),
        (PROTECTED, None, "permanent"),
        (PROTECTED, Some("tk_wrong"), "permanent"),
    ] {
        let (outcome_kind, detail) = outcome_text(&send(&server, topic, token, false).await);
        assert_eq!(outcome_kind, expected, "{token:?}: {detail}");
    }
    // The temporary server is dropped, so nothing listens at this URL.
    let url = format!("{}/oncall-x7", Server::start().url());
    assert_eq!(outcome_text(&send(&server, &url, None, false).await).0, "retry");
}

async fn send(server: &Server, topic: &str, token: Option<&str>, hangs: bool) -> Outcome {
    let receivers =
        receivers::Settings { allow: vec!["127.0.0.0/8".parse().unwrap()], timeout: super::timeout(hangs) };
    let settings = Settings { server: Some(server.url().parse().unwrap()), token_file: None, receivers };
    let mut message = fixture::message_to(topic);
    message.to.secret = token.map(str::to_owned);
    Ntfy::new(&settings, &pd_channels::Proxy::default(), clock()).unwrap().send(&message).await
}

#[test]
fn a_page_is_published_once() {
    let server = Server::start();
    let rig = Rig::start_with(&config(&server));
    page_by(&rig, "ann", "oncall-x7", None);
    assert_eq!(rig.trigger("first").status, 202);
    server.wait_for(1, SOON);
    let sent = server.published().remove(0);
    assert_eq!((&sent["topic"], &sent["priority"]), (&json!("oncall-x7"), &json!(5)));
    assert_eq!(sent["tags"], json!(["rotating_light"]));
    assert!(sent["title"].as_str().unwrap().starts_with("[#1] "), "{sent}");
    assert!(!sent["message"].as_str().unwrap().contains("pd ack"), "{sent}");
    assert!(sent["click"].as_str().unwrap().starts_with(&format!("{}/a/", rig.url())), "{sent}");
    rig.wait_until("it is sent", SOON, || outcomes(&rig, 1) == [("success".to_owned(), "200 OK".to_owned())]);

    // The message was published but the response was lost, so it is not retried.
    page_by(&rig, "bob", &format!("{}/bobs-phone", server.url()), None);
    server.fail_once(Failure::PublishedAndReset);
    assert_eq!(rig.trigger("second").status, 202);
    rig.wait_until("the outcome is known", SOON, || !outcomes(&rig, 2).is_empty());
    assert_eq!(outcomes(&rig, 2)[0].0, "unknown");
    // The message was definitely not published, so it is retried.
    page_by(&rig, "cid", "cids-phone", None);
    server.fail_once(Failure::TooManyRequests(Some(1)));
    assert_eq!(rig.trigger("third").status, 202);
    rig.wait_until("the outcome is known", SOON, || !outcomes(&rig, 3).is_empty());
    assert_eq!(outcomes(&rig, 3)[0].0, "success");
    let topics: Vec<_> = server.published().iter().map(|message| message["topic"].clone()).collect();
    assert_eq!(topics, ["oncall-x7", "bobs-phone", "cids-phone"]);
    assert_eq!(server.requests().len(), 4);
}

#[tokio::test]
async fn a_long_page_reaches_an_iphone() {
    let server = Server::start();
    let receivers =
        receivers::Settings { allow: vec!["127.0.0.0/8".parse().unwrap()], timeout: super::timeout(false) };
    let ntfy = Ntfy::new(
        &Settings { server: None, token_file: None, receivers },
        &pd_channels::Proxy::default(),
        clock(),
    )
    .unwrap();
    let mut message = fixture::message_to(format!("{}/oncall-x7", server.url()));
    let trace = "  at com.example.shop.checkout.PaymentService.<init>(PaymentService.java:217) ~[shop-checkout-4.2.jar:4.2]\n";
    Arc::make_mut(&mut message.about_mut()[0].incident).details = Some(trace.repeat(35).into());
    assert_eq!(outcome_text(&ntfy.send(&message).await).0, "sent");
    assert!(server.published()[0]["message"].as_str().unwrap().contains("PaymentService"));

    let alert = |n: u32| {
        let pod = format!("checkout-7d9f8b6c54-x{n:04}");
        format!(
            "Labels:\n - alertname = KubePodCrashLooping\n - pod = {pod}\n - uid = {n:036}\nAnnotations:\n \
             - description = Pod shop/{pod} is in waiting state (reason: \"CrashLoopBackOff\").\n\
             Source: https://prometheus.example.org/graph?g0.expr=kube_pod_container_status_waiting_reason&g0.tab={n}\n"
        )
    };
    let group = json!({"payload": {"custom_details": {"firing": (1..=13).map(alert).collect::<String>()}}});
    let mut about = fixture::about(8, "[FIRING:13] KubePodCrashLooping shop");
    let address = about.incident.alerts[0].latest;
    let accepted_at = about.incident.created_at;
    about.events = vec![StoredEvent { address, accepted_at, body: group.to_string().into() }];
    message.about_mut()[0] = about;
    assert_eq!(outcome_text(&ntfy.send(&message).await).0, "sent");
    assert!(server.published()[1]["message"].as_str().unwrap().contains("13 alerts firing"));
}

/// Presses a button as the ntfy web app does, and returns the raw HTTP response.
fn press(rig: &Rig, action: &Value) -> String {
    let path = action["url"].as_str().unwrap().strip_prefix(&rig.url()).unwrap();
    let body = action["body"].as_str().unwrap();
    let kind = action["headers"]["Content-Type"].as_str().unwrap();
    let head = format!(
        "POST {path} HTTP/1.1\r\nhost: pd\r\norigin: https://ntfy.example.com\r\nconnection: close\r\n"
    );
    let mut stream = TcpStream::connect(&rig.context().address).unwrap();
    write!(stream, "{head}content-type: {kind}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

#[test]
fn a_button_reports_whether_it_worked() {
    const ANY_ORIGIN: &str = "access-control-allow-origin: *";
    let server = Server::start();
    let rig = Rig::start_with(&config(&server));
    page_by(&rig, "ann", "oncall-x7", None);
    assert_eq!(rig.trigger("first").status, 202);
    server.wait_for(1, SOON);
    let actions = server.published()[0]["actions"].clone();
    let assert_status = |action: &Value, code: u16| {
        let response = press(&rig, action);
        assert!(
            response.starts_with(&format!("HTTP/1.1 {code}")) && response.contains(ANY_ORIGIN),
            "{response}"
        );
    };
    // Escalating fails because the policy has no further level.
    assert_status(&actions[1], 409);
    assert_status(&actions[0], 200);
    assert_eq!(status(&rig, 1), "acknowledged");
    assert_status(&actions[0], 200);

    // A button sent by an earlier release still works, and other origins cannot read any web page.
    let mut earlier = actions[0].clone();
    earlier["url"] = server.published()[0]["click"].clone();
    let response = press(&rig, &earlier);
    assert!(response.starts_with("HTTP/1.1 303") && !response.contains(ANY_ORIGIN), "{response}");
    let path = actions[0]["url"].as_str().unwrap().strip_prefix(&rig.url()).unwrap();
    let page = Connection::open(&rig.context().address).unwrap().request("GET", path, "", None).unwrap();
    assert_eq!((page.status, page.header("access-control-allow-origin")), (200, ""));

    rig.ok(&["key", "revoke-links"]);
    assert_status(&actions[0], 410);
}

#[test]
fn test_page_has_max_priority_and_can_be_confirmed() {
    let server = Server::start();
    let rig = Rig::start_with(&config(&server));
    page_by(&rig, "bob", "oncall-x7", None);
    rig.ok(&["user", "test", "bob"]);
    let test = server.published().remove(0);
    assert_eq!((&test["priority"], &test["actions"][0]["label"]), (&json!(5), &json!("Confirm receipt")));
    let page = || {
        let path = test["click"].as_str().unwrap().strip_prefix(&rig.url()).unwrap();
        Connection::open(&rig.context().address).unwrap().request("GET", path, "", None).unwrap().to_string()
    };
    assert!(page().contains("Confirm receipt"), "{}", page());
    assert!(press(&rig, &test["actions"][0]).starts_with("HTTP/1.1 200"));
    assert!(page().contains("Test complete"), "{}", page());
    assert!(rig.ok(&["user", "show", "bob"]).contains("test page acknowledged"));
}

#[test]
fn topics_and_tokens_stay_secret() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    let token = rig.home().join("token");
    std::fs::write(&token, format!("{TOKEN}\n")).unwrap();
    rig.configure(&format!("{}token_file = \"{}\"\n", config(&server), token.display()));
    rig.set_env("PD_LOG", "trace");
    rig.up();
    let topic = format!("{PROTECTED}-nObOdYkNoWs");
    // Try the configured token, the user's own token, and a wrong token, which fails permanently.
    for (n, (secret, status)) in
        (1..).zip([(None, "success"), (Some(TOKEN), "success"), (Some("tk_wRoNg0123456789"), "failed")])
    {
        let user = page_by(&rig, &format!("user-{n}"), &format!("{topic}-{n}"), secret);
        assert_eq!(rig.trigger(&n.to_string()).status, 202);
        rig.wait_until("the outcome is known", SOON, || !outcomes(&rig, n).is_empty());
        assert_eq!(outcomes(&rig, n)[0].0, status, "{secret:?}");
        let body = json!({"token": {"label": "x", "role": "observer"}});
        let other = rig.rest("POST", "/tokens", Some(&body))["token"]["token"].as_str().unwrap().to_owned();
        let mut connection = Connection::open(&rig.context().address).unwrap();
        let path = format!("/users/{user}/contact_methods");
        let shown = connection.request("GET", &path, &other, None).unwrap().to_string();
        assert!(shown.contains("(hidden P") && !shown.contains(&topic), "{shown}");
        assert!(!shown.contains("tk_"), "{shown}");
    }
    let log = rig.output();
    for secret in [TOKEN, "tk_wRoNg0123456789", topic.as_str()] {
        assert_eq!(log.lines().find(|line| line.contains(secret)), None, "{secret} is in the log");
    }
}
