//! Tests `pd user test`, verification codes for new addresses, provider health, and the contact card.

use std::process::Output;

use pd_kit::mocks::{ntfy, smtp};
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;
use serde_json::{Value, json};

use crate::support::fixture::SOON;

/// Starts a server with email, ntfy, and an SMS gateway that always fails with a "no balance" error.
fn start(email: &smtp::Server, ntfy: &ntfy::Server) -> Rig {
    let config = format!(
        "[deliver.email]\nrelays = [\"smtp://{}\"]\nfrom = \"pd <pd@example.com>\"\n\
         [deliver.ntfy]\nserver = \"{}\"\nallow = [\"127.0.0.0/8\"]\n\
         [deliver.gateway.pager]\nchannels = [\"sms\"]\nsenders = [\"+15550100100\"]\n\
         exec = [\"/bin/sh\", \"-c\", \"echo no balance >&2; exit 78\"]\n\
         [watch]\nresolve_after = \"3s\"\n",
        email.address(),
        ntfy.url()
    );

    Rig::start_with(&config)
}

fn add(rig: &Rig, user: &str, kind: &str, address: &str) {
    let method = json!({"contact_method": {"type": kind, "label": "mine", "address": address}});
    rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&method));
}

/// Returns stdout, stderr and the exit code.
fn split_output(output: &Output) -> (String, String, Option<i32>) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (text(&output.stdout), text(&output.stderr), output.status.code())
}

fn findings(rig: &Rig, kind: &str) -> Vec<String> {
    let check: Value = serde_json::from_slice(&rig.pd(&["check", "-o", "json"]).stdout).unwrap();
    let of_kind = check["findings"].as_array().unwrap().iter().filter(|finding| finding["type"] == kind);
    of_kind.map(|finding| finding["summary"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn user_test_command_prints_outcome_for_each_contact_method() {
    let email = smtp::Server::start();
    let ntfy = ntfy::Server::start();
    let rig = start(&email, &ntfy);
    let me = rig.rest("GET", "/users/me", None)["user"]["id"].as_str().unwrap().to_owned();
    add(&rig, &me, "email_contact_method", "ann@example.com");
    add(&rig, &me, "sms_contact_method", "+49 170 1234567");
    add(&rig, &me, "phone_contact_method", "+49 170 1234567");
    // Adding a push address immediately sends a verification code to it.
    add(&rig, &me, "ntfy_contact_method", "oncall-x7");
    ntfy.wait_for(1, SOON);
    assert_eq!(ntfy.published()[0]["priority"], 3, "a verification code should be sent at normal priority");
    let title = ntfy.published()[0]["title"].as_str().unwrap().to_owned();
    let code: String = title.chars().filter(char::is_ascii_digit).take(6).collect();
    let text = ntfy.published()[0]["message"].as_str().unwrap().to_owned();
    assert!(text.contains("/a/") && text.ends_with(&format!("pd user verify {code}")), "{title}: {text}");
    assert!(rig.ok(&["user", "show", "me"]).contains("not verified (run `pd user test USER`"));
    assert!(findings(&rig, "contact_method_unverified")[0].contains("ntfy"));
    let wrong = if code == "000000" { "000001" } else { "000000" };
    let (_, error, exit) = split_output(&rig.pd(&["user", "verify", wrong]));
    assert!(exit == Some(1) && error.contains("send a test page to get a new one"), "{exit:?} {error}");
    let confirmed = rig.ok(&["user", "verify", &code]);
    assert!(confirmed.contains("verified ntfy oncall-x7"), "{confirmed}");
    assert!(!findings(&rig, "contact_method_unverified")[0].contains("ntfy"));

    ntfy.fail_once(ntfy::Failure::PublishedAndReset);
    let (stdout, error, exit) = split_output(&rig.pd(&["user", "test"]));
    assert_eq!(exit, Some(0), "{stdout}{error}");
    for line in [
        "sent        email ann@example.com (mine)",
        "unconfirmed ntfy oncall-x7 (mine): ",
        "failed      sms ",
        "failed      phone ",
        "failed      console: the server is not running in a terminal",
    ] {
        assert!(stdout.lines().any(|printed| printed.starts_with(line)), "{line}: {stdout}");
    }
    assert!(
        stdout.contains("no balance") && stdout.contains("no provider is configured for Phone"),
        "{stdout}"
    );
    let text = email.wait_for(1, SOON)[0].text();
    assert!(text.contains("Test message: pd can reach you here"), "{text}");
    // Running the test again right away sends new messages and reports their results.
    let (stdout, _, exit) = split_output(&rig.pd(&["user", "test", "-o", "json"]));
    let results: Vec<Value> = serde_json::from_str(&stdout).unwrap();
    let sent: Vec<_> =
        results.iter().filter(|result| result["result"] == "sent").map(|result| &result["type"]).collect();
    assert_eq!((sent.len(), exit), (2, Some(0)), "{stdout}");
    assert_eq!((email.emails().len(), ntfy.requests().len()), (2, 3));
    let shown = rig.ok(&["user", "show", "me"]);
    assert!(shown.contains("sent successfully") && shown.contains("no balance"), "{shown}");

    // Test a user who cannot be reached by any contact method.
    let bob = json!({"user": {"type": "user", "name": "bob", "email": "bob@example.com"}});
    let bob = rig.rest("POST", "/users", Some(&bob))["user"]["id"].as_str().unwrap().to_owned();
    email.set_behavior(smtp::Phase::Rcpt, smtp::Behavior::Reply("550 5.1.1 no such user"));
    let (stdout, _, exit) = split_output(&rig.pd(&["user", "test", "bob"]));
    assert!(exit == Some(1) && stdout.starts_with("failed      email bob@example.com"), "{stdout}");
    assert!(findings(&rig, "contact_methods_fail")[0].contains("user bob"));
    // Each server allows five test messages for Bob before it throttles them. One has already been sent.
    let send_test =
        || rig.request("POST", &format!("/users/{bob}/test_messages"), Some(b"{}")).unwrap().status;
    let statuses: Vec<_> = (0..5 * rig.server_count()).map(|_| send_test()).collect();
    assert_eq!(statuses.iter().filter(|status| **status == 200).count(), statuses.len() - 1, "{statuses:?}");
    assert_eq!(send_test(), 429);
}

#[test]
fn blocked_provider_is_reported_in_status_and_as_incident() {
    let email = smtp::Server::start();
    let ntfy = ntfy::Server::start();
    let rig = start(&email, &ntfy);
    let status = rig.ok(&["status"]);
    assert!(status.contains("provider pager (sms): ok"), "{status}");
    assert!(status.contains(&format!("provider smtp://{} (email): ok", email.address())), "{status}");
    let me = rig.rest("GET", "/users/me", None)["user"]["id"].as_str().unwrap().to_owned();
    add(&rig, &me, "sms_contact_method", "+49 170 1234567");
    let expected = "provider pager (sms): exit code 78: no balance; run this gateway's program manually";
    rig.wait_until("every server's status shows the problem", SOON, || {
        (0..rig.server_count()).all(|_| rig.get("/status").to_string().contains("no balance"))
    });
    assert!(rig.ok(&["status"]).contains(expected));
    let doctor: Value = serde_json::from_slice(&rig.pd(&["doctor", "-o", "json"]).stdout).unwrap();
    let found =
        doctor["findings"].as_array().unwrap().iter().find(|finding| finding["what"] == "provider").unwrap();
    assert_eq!(
        found["state"], "fail",
        "the check should fail when the only SMS provider is failing: {found}"
    );
    rig.wait_until("an incident is opened on the `pd` service", SOON, || {
        let incidents = rig.list("/incidents", "incidents");
        incidents.iter().any(|incident| {
            incident["incident_key"] == "pd/blocked/sms/pager" && incident["service"]["summary"] == "pd"
        })
    });
}

#[test]
fn signed_link_opens_contact_card_without_a_token() {
    let email = smtp::Server::start();
    let ntfy = ntfy::Server::start();
    let rig = start(&email, &ntfy);
    let (card, note, exit) = split_output(&rig.pd(&["user", "card"]));
    assert!(exit == Some(0) && note.contains("/contact_card.vcf?s="), "{note}");
    for line in
        ["BEGIN:VCARD\r\n", "TEL;TYPE=CELL:+15550100100\r\n", "EMAIL;TYPE=INTERNET:pd@example.com\r\n"]
    {
        assert!(card.contains(line), "{line}: {card}");
    }
    let (_, path) = note.trim().split_once("/contact_card.vcf?s=").unwrap();
    let open = |signature: &str, token: &str| {
        let path = format!("/contact_card.vcf?s={signature}");
        Connection::open(&rig.context().address).unwrap().request("GET", &path, token, None).unwrap()
    };
    let opened = open(path, "none");
    // Ignore the `URL:` line, because it contains the address that the card was requested from.
    let lines =
        |card: &str| card.lines().filter(|line| !line.starts_with("URL:")).map(str::to_owned).collect();
    let shown: Vec<String> = lines(&String::from_utf8_lossy(&opened.body));
    let printed: Vec<String> = lines(&card);
    assert_eq!((opened.status, shown), (200, printed));
    assert_eq!(open(&path.replace('.', "0."), "none").status, 403);
    assert_eq!(open("", "none").status, 403);
    assert_eq!(open("", &rig.context().token).status, 200);
    rig.ok(&["key", "revoke-links"]);
    assert_eq!(open(path, "none").status, 403);
}

#[test]
fn disallowed_webhook_url_is_reported_before_anyone_is_paged() {
    let rig = Rig::start();
    let (_, warning, code) =
        split_output(&rig.pd(&["user", "contact", "add", "me", "webhook", "http://127.0.0.1:9/hook"]));
    assert!(
        code == Some(0) && warning.contains("cannot be paged yet: the URL has a loopback address"),
        "{warning}"
    );
    let found = findings(&rig, "address_unusable");
    assert!(found.len() == 1 && found[0].contains("`allow` in [deliver.webhook]"), "{found:?}");
    assert_eq!(rig.pd(&["check"]).status.code(), Some(9));
    let create_with_warning = |arguments: &[&str]| {
        let (_, warning, code) = split_output(&rig.pd(arguments));
        assert!(code == Some(0) && warning.contains("yet: the URL has a loopback address"), "{warning}");
    };
    create_with_warning(&["webhook", "create", "http://127.0.0.1:9/events"]);
    let found = findings(&rig, "address_unusable");
    assert!(found.len() == 2 && found[1].starts_with("webhook subscription"), "{found:?}");
    create_with_warning(&["forward", "create", "default", "alertmanager", "http://127.0.0.1:9"]);
    let found = findings(&rig, "forward_fails");
    assert!(found.len() == 1 && found[0].contains("`allow` in [deliver.webhook]"), "{found:?}");
    create_with_warning(&["channel", "create", "ops", "ntfy", "http://127.0.0.1:9/ops"]);
    let found = findings(&rig, "team_channel_fails");
    assert!(found.len() == 1 && found[0].contains("`allow` in [deliver.ntfy]"), "{found:?}");
}
