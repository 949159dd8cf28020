//! Tests what is published to ntfy, and who can see topics and tokens.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use pd_kit::office::LIMIT;
use serde_json::{Value, json};

use super::paging::{self, status};
use pd_kit::mocks::ntfy::{Failure, PROTECTED, Server, TOKEN};
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;

fn config(server: &Server) -> String {
    format!("[deliver.ntfy]\nserver = \"{}\"\nallow = [\"127.0.0.0/8\"]\n", server.url())
}

fn page_by(rig: &Rig, name: &str, address: &str, secret: Option<&str>) -> String {
    paging::page_by(rig, "ntfy_contact_method", name, address, secret)
}

fn outcomes(rig: &Rig, incident: u64) -> Vec<(String, String)> {
    paging::outcomes(rig, "ntfy", incident)
}

#[test]
fn page_is_published_only_once() {
    let server = Server::start();
    let rig = Rig::start_with(&config(&server));
    page_by(&rig, "ann", "oncall-x7", None);
    assert_eq!(rig.trigger("first").status, 202);
    server.wait_for(1, LIMIT);
    let sent = server.published().remove(0);
    assert_eq!((&sent["topic"], &sent["priority"]), (&json!("oncall-x7"), &json!(5)));
    assert_eq!(sent["tags"], json!(["rotating_light"]));
    assert!(sent["title"].as_str().unwrap().starts_with("[#1] "), "{sent}");
    assert!(!sent["message"].as_str().unwrap().contains("pd ack"), "{sent}");
    assert!(sent["click"].as_str().unwrap().starts_with(&format!("{}/a/", rig.url())), "{sent}");
    rig.wait_until("it is sent", LIMIT, || {
        outcomes(&rig, 1) == [("success".to_owned(), "200 OK".to_owned())]
    });

    // The next message is published but the response is lost, so the message is not retried.
    page_by(&rig, "bob", &format!("{}/bobs-phone", server.url()), None);
    server.fail_once(Failure::PublishedAndReset);
    assert_eq!(rig.trigger("second").status, 202);
    rig.wait_until("the outcome is known", LIMIT, || !outcomes(&rig, 2).is_empty());
    assert_eq!(outcomes(&rig, 2)[0].0, "unknown");
    // ntfy throttles the next message. It was definitely not published, so it is retried.
    page_by(&rig, "cid", "cids-phone", None);
    server.fail_once(Failure::TooManyRequests(Some(1)));
    assert_eq!(rig.trigger("third").status, 202);
    rig.wait_until("the outcome is known", LIMIT, || !outcomes(&rig, 3).is_empty());
    assert_eq!(outcomes(&rig, 3)[0].0, "success");
    let topics: Vec<_> = server.published().iter().map(|message| message["topic"].clone()).collect();
    assert_eq!(topics, ["oncall-x7", "bobs-phone", "cids-phone"]);
    assert_eq!(server.requests().len(), 4);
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
fn action_button_gets_http_status_that_reflects_the_outcome() {
    const ANY_ORIGIN: &str = "access-control-allow-origin: *";
    let server = Server::start();
    let rig = Rig::start_with(&config(&server));
    page_by(&rig, "ann", "oncall-x7", None);
    assert_eq!(rig.trigger("first").status, 202);
    server.wait_for(1, LIMIT);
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

    // Buttons sent by an earlier release post to the web page's URL, and they still work. Web pages are served
    // without a CORS header, so other origins cannot read the response.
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
        rig.wait_until("the outcome is known", LIMIT, || !outcomes(&rig, n).is_empty());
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
