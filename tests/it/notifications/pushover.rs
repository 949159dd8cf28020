//! Tests that a Pushover page keeps ringing until the user confirms it on their phone or responds through another
//! channel.

use pd_kit::mocks::pushover::{Failure, Server, TOKEN, key};
use pd_kit::office::LIMIT;
use pd_kit::rig::Rig;
use serde_json::Value;

use super::paging::{outcomes, page_by, status};

const KIND: &str = "pushover_contact_method";

fn start(server: &Server) -> Rig {
    let mut rig = Rig::prepare("");
    let token = rig.home().join("pushover-token");
    std::fs::write(&token, format!("{TOKEN}\n")).unwrap();
    rig.configure(&server.config(&token, ""));
    rig.set_env("PD_LOG", "trace");
    rig.up();
    rig
}

#[test]
fn confirming_on_phone_acknowledges_incident() {
    let server = Server::start();
    let rig = start(&server);
    page_by(&rig, KIND, "ann", &key("ann"), None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it rings", LIMIT, || server.ringing() == 1);
    let message = server.messages().remove(0);
    assert_eq!((message["priority"].as_str(), message["user"].as_str()), ("2", key("ann").as_str()));
    assert!(message["url"].starts_with(&format!("{}/a/", rig.url())), "{message:?}");
    rig.wait_until("it is sent", LIMIT, || outcomes(&rig, "pushover", 1).len() == 1);
    assert_eq!(status(&rig, 1), "triggered");

    server.confirm();
    rig.wait_until("it is acknowledged", LIMIT, || status(&rig, 1) == "acknowledged");
    assert_eq!(server.messages().len(), 1);
    assert_eq!(server.violations(), Vec::<String>::new());
    let log = rig.output();
    assert_eq!(log.lines().find(|line| line.contains(TOKEN) || line.contains(&key("ann"))), None);
}

#[test]
fn test_page_rings_until_confirmed_or_verified_by_code() {
    let server = Server::start();
    let rig = start(&server);
    let bob = page_by(&rig, KIND, "bob", &key("bob"), None);
    assert_eq!(rig.pd(&["user", "test", "bob", "--wait", "1s"]).status.code(), Some(1));
    assert_eq!((server.messages()[0]["priority"].as_str(), server.ringing()), ("2", 1));
    assert!(!rig.ok(&["user", "show", "bob"]).contains("test page acknowledged"));
    // Entering the test page's code also counts as a reply.
    let code: String = server.messages()[0]["title"].chars().filter(char::is_ascii_digit).collect();
    rig.ok(&["user", "verify", &code, "--user", &bob]);
    rig.wait_until("it stops", LIMIT, || server.ringing() == 0);
    assert!(rig.ok(&["user", "show", "bob"]).contains("test page acknowledged"));

    let output = std::thread::scope(|scope| {
        scope.spawn(|| {
            server.wait_until_ringing(LIMIT);
            server.confirm();
        });
        rig.ok(&["user", "test", "bob", "--wait", "90s", "-o", "json"])
    });
    assert_eq!(serde_json::from_str::<Value>(&output).unwrap()[0]["result"], "answered", "{output}");
    assert_eq!(server.violations(), Vec::<String>::new());
}

#[test]
fn acknowledging_or_resolving_elsewhere_cancels_ringing() {
    let server = Server::start();
    let mut rig = start(&server);
    page_by(&rig, KIND, "ann", &key("ann"), None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it is sent", LIMIT, || outcomes(&rig, "pushover", 1).len() == 1);
    // Pushover rejects the cancellation and then the server crashes. After the restart, the server retries the
    // cancellation.
    server.reject_cancellations(true);
    rig.ok(&["ack", "1"]);
    rig.wait_until("it is tried", LIMIT, || server.cancellations() > 0);
    assert_eq!(server.ringing(), 1);
    rig.kill9();
    server.reject_cancellations(false);
    rig.up();
    rig.wait_until("it stops", LIMIT, || server.ringing() == 0);

    // The response for the next message is lost, so pd has no receipt for it. Resolving the incident must still
    // stop the ringing.
    page_by(&rig, KIND, "bob", &key("bob"), None);
    server.fail_once(Failure::QueuedAndReset);
    assert_eq!(rig.trigger("second").status, 202);
    rig.wait_until("the outcome is known", LIMIT, || outcomes(&rig, "pushover", 2).len() == 1);
    assert_eq!((outcomes(&rig, "pushover", 2)[0].0.as_str(), server.ringing()), ("unknown", 1));
    rig.ok(&["resolve", "2"]);
    rig.wait_until("it stops", LIMIT, || server.ringing() == 0);
    assert_eq!(server.messages().len(), 2);
    assert_eq!(server.violations(), Vec::<String>::new());
}
