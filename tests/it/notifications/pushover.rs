//! Pushover: a page keeps ringing until the user confirms it on their phone or responds through any other channel.

use pd_domain::user::channel::Channel;
use pd_kit::mocks::pushover::{Failure, GONE, NO_DEVICE, Server, TOKEN, key};
use pd_kit::rig::Rig;
use pd_pipeline::notify::fixture;
use serde_json::Value;

use super::outcome_text;
use super::paging::{SOON, outcomes, page_by, status, transports};

const KIND: &str = "pushover_contact_method";

/// Returns a configuration that reads the token from the file `token`.
fn config(server: &Server, token: &std::path::Path, more: &str) -> String {
    format!("[deliver.pushover]\nurl = \"{}\"\ntoken_file = \"{}\"\n{more}", server.url(), token.display())
}

fn start(server: &Server) -> Rig {
    let mut rig = Rig::prepare("");
    let token = rig.home().join("pushover-token");
    std::fs::write(&token, format!("{TOKEN}\n")).unwrap();
    rig.configure(&config(server, &token, ""));
    rig.set_env("PD_LOG", "trace");
    rig.up();
    rig
}

#[tokio::test]
async fn pushover_response_determines_outcome() {
    let folder = tempfile::tempdir().unwrap();
    let [right, wrong] =
        [("right", TOKEN), ("wrong", "aWrongToken0000000000000000000")].map(|(name, token)| {
            let file = folder.path().join(name);
            std::fs::write(&file, token).unwrap();
            file
        });
    let ann = key("ann");
    for (failure, token, user, expected) in [
        (None, &right, ann.as_str(), "sent"),
        (None, &right, GONE, "permanent"),
        (None, &right, NO_DEVICE, "permanent"),
        (None, &wrong, &ann, "retry"),
        (Some(Failure::Quota), &right, &ann, "retry"),
        (Some(Failure::Unavailable), &right, &ann, "retry"),
        (Some(Failure::Blocked), &right, &ann, "retry"),
        (Some(Failure::QueuedAndFailed), &right, &ann, "unknown"),
        (Some(Failure::QueuedAndReset), &right, &ann, "unknown"),
        (Some(Failure::Hang), &right, &ann, "unknown"),
    ] {
        let server = Server::start();
        failure.into_iter().for_each(|failure| server.fail_once(failure));
        let transports =
            transports(&config(&server, token, &super::timeout_setting(failure == Some(Failure::Hang))));
        let message = fixture::message_to(user);
        let outcome = transports.by_channel[&Channel::Pushover].send(&message).await;
        let (outcome_kind, detail) = outcome_text(&outcome);
        assert_eq!(outcome_kind, expected, "{failure:?}: {detail}");
        assert!(!detail.contains(user), "{detail}");
        let problem = transports.providers[&Channel::Pushover].statuses().remove(0).problem;
        let needs_admin_action =
            token == &wrong || matches!(failure, Some(Failure::Quota | Failure::Blocked));
        assert_eq!(problem.is_some_and(|problem| problem.todo.is_some()), needs_admin_action, "{failure:?}");
    }
}

#[test]
fn a_confirmation_on_the_phone_acknowledges() {
    let server = Server::start();
    let rig = start(&server);
    page_by(&rig, KIND, "ann", &key("ann"), None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it rings", SOON, || server.ringing() == 1);
    let message = server.messages().remove(0);
    assert_eq!((message["priority"].as_str(), message["user"].as_str()), ("2", key("ann").as_str()));
    assert!(message["url"].starts_with(&format!("{}/a/", rig.url())), "{message:?}");
    rig.wait_until("it is sent", SOON, || outcomes(&rig, "pushover", 1).len() == 1);
    assert_eq!(status(&rig, 1), "triggered");

    server.confirm();
    rig.wait_until("it is acknowledged", SOON, || status(&rig, 1) == "acknowledged");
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
    rig.wait_until("it stops", SOON, || server.ringing() == 0);
    assert!(rig.ok(&["user", "show", "bob"]).contains("test page acknowledged"));

    let output = std::thread::scope(|scope| {
        scope.spawn(|| {
            server.wait_until_ringing(SOON);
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
    rig.wait_until("it is sent", SOON, || outcomes(&rig, "pushover", 1).len() == 1);
    // Pushover rejects the cancellation and then the server crashes. After the restart, the server retries the
    // cancellation.
    server.reject_cancellations(true);
    rig.ok(&["ack", "1"]);
    rig.wait_until("it is tried", SOON, || server.cancellations() > 0);
    assert_eq!(server.ringing(), 1);
    rig.kill9();
    server.reject_cancellations(false);
    rig.up();
    rig.wait_until("it stops", SOON, || server.ringing() == 0);

    // The outcome of this message is unknown, so there is no receipt for it.
    page_by(&rig, KIND, "bob", &key("bob"), None);
    server.fail_once(Failure::QueuedAndReset);
    assert_eq!(rig.trigger("second").status, 202);
    rig.wait_until("the outcome is known", SOON, || outcomes(&rig, "pushover", 2).len() == 1);
    assert_eq!((outcomes(&rig, "pushover", 2)[0].0.as_str(), server.ringing()), ("unknown", 1));
    rig.ok(&["resolve", "2"]);
    rig.wait_until("it stops", SOON, || server.ringing() == 0);
    assert_eq!(server.messages().len(), 2);
    assert_eq!(server.violations(), Vec::<String>::new());
}
