//! Startup, shutdown, and the errors reported when the server cannot start.

use std::time::Duration;

use pd_kit::rig::{Rig, event};
use rustix::process::Signal;
use serde_json::json;

use crate::support::raw_connection::{RawConnection, status};

const SOON: Duration = Duration::from_secs(30);

/// Sends a request with only part of its body. Returns the connection and the rest of the body.
fn send_partial(rig: &Rig, key: &str) -> (RawConnection, String) {
    let body = event(&rig.context().routing_key, "trigger", key).to_string();
    let mut raw = RawConnection::open(&rig.context().address);
    let (prefix, rest) = body.split_at(20);
    raw.send(format!(
        "POST /v2/enqueue HTTP/1.1\r\nhost: pd\r\ncontent-length: {}\r\n\r\n{prefix}",
        body.len()
    ));
    (raw, rest.to_owned())
}

#[test]
fn sigterm_drains_in_flight_requests() {
    let mut rig = Rig::start_alone("");
    let (mut raw, rest) = send_partial(&rig, "last");
    assert_eq!(rig.trigger("first").status, 202);
    rig.signal(Signal::TERM);
    rig.wait_until("new connections are refused", SOON, || {
        std::net::TcpStream::connect(&rig.context().address).is_err()
    });
    raw.send(rest);
    let response = raw.read_all();
    assert_eq!(status(&response), Some(202), "{response}");
    assert_eq!(rig.wait_for_exit(SOON).and_then(|status| status.code()), Some(0));
    rig.up();
    let keys = || {
        let incidents = rig.list("/incidents", "incidents");
        incidents
            .iter()
            .map(|incident| incident["incident_key"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    rig.wait_until("both events have opened incidents", SOON, || keys().len() == 2);
    assert!(keys().contains(&"last".to_owned()));
}

#[test]
fn server_exits_immediately_on_second_signal() {
    let mut rig = Rig::start_alone("");
    let (_raw, _) = send_partial(&rig, "never");
    // The server accepts connections in order. Once it responds to this event, it must also have accepted the
    // partial request, so shutdown will wait for that request.
    assert_eq!(rig.trigger("first").status, 202);
    rig.signal(Signal::TERM);
    rig.wait_until("the server starts draining", SOON, || {
        std::net::TcpStream::connect(&rig.context().address).is_err()
    });
    // After the first signal, the server waits up to ten seconds for the body.
    rig.signal(Signal::INT);
    assert!(rig.wait_for_exit(SOON).is_some(), "the server should exit on the second signal");
    rig.wait_until("the server exits without waiting for the body", SOON, || {
        rig.output().contains("exiting immediately")
    });
}

#[test]
fn second_server_cannot_share_data_directory_or_address() {
    let rig = Rig::start();
    let mut second = rig.command();
    second.arg("serve").arg("--data").arg(rig.data()).args(["--listen", "127.0.0.1:0"]);
    let output = second.output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    let expected = format!("in use by another process ({})", rig.pid());
    assert!(stderr.contains(&expected) && stderr.contains("choose another with --data"), "{stderr}");
    // A listen address that is already in use is also an error.
    let mut second = rig.command();
    let other = rig.home().join("other");
    second.arg("serve").arg("--data").arg(&other).args(["--listen", &rig.context().address]);
    let output = second.output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    assert!(
        stderr.contains(&rig.context().address) && stderr.contains("another process is using that address"),
        "{stderr}"
    );
    assert_eq!(rig.trigger("unharmed").status, 202);
}

#[test]
fn config_error_includes_file_name_and_line_number() {
    for (text, line, expected) in [
        ("node = \"a\"\nlissten = \"127.0.0.1:0\"\n", 2, "`listen`"),
        ("[deliver.webhok]\nallow = []\n", 1, "`webhook`"),
        ("\n\n[limits]\nconnections = \"many\"\n", 4, "connections"),
        ("listen = \"nowhere\"\n", 1, "127.0.0.1:7433"),
        ("listen = \n", 1, "string values must be quoted"),
    ] {
        let rig = Rig::prepare("");
        let path = rig.home().join("wrong.toml");
        std::fs::write(&path, text).unwrap();
        let mut serve = rig.command();
        serve.arg("serve").arg("--data").arg(rig.data()).arg("--config").arg(&path);
        let output = serve.output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(2), "{text:?}: {stderr}");
        let location = format!("{}:{line}", path.display());
        assert!(stderr.contains(&location) && stderr.contains(expected), "{text:?}: {stderr}");
        assert!(!rig.data().exists(), "the server should not have started");
    }
}

#[test]
fn new_integration_key_works_immediately() {
    let rig = Rig::start();
    let service = rig.list("/services", "services")[0]["id"].as_str().unwrap().to_owned();
    for n in 0..10 {
        let integration = json!({"integration": {
            "type": "events_api_v2_inbound_integration", "name": format!("new {n}"),
        }});
        let created = rig.rest("POST", &format!("/services/{service}/integrations"), Some(&integration));
        let key = created["integration"]["integration_key"].as_str().unwrap();
        let response = rig.post_event(&event(key, "trigger", &format!("k{n}")));
        assert_eq!(response.status, 202, "{response}");
    }
    rig.wait_until("all events have opened incidents", SOON, || {
        rig.list("/incidents", "incidents").len() == 10
    });
}

#[test]
fn starting_second_server_does_not_change_current_cli_context() {
    let mut rig = Rig::start_alone("");
    // The hints are printed after the line that the rig waits for.
    let wait_for_hint =
        |rig: &Rig, hint: &str| rig.wait_until(hint, Duration::from_secs(20), || rig.output().contains(hint));
    wait_for_hint(&rig, "pd trigger \"hello\"\n");
    assert_eq!(rig.term(), Some(0));
    let other = rig.home().join("other");
    rig.set_data_dir(&other);
    rig.up();
    wait_for_hint(&rig, "context `local-2`");
    wait_for_hint(&rig, "pd trigger \"hello\" --context local-2");
    let current = || {
        let output = rig.command().args(["context", "show", "-q"]).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(current(), "local\n");
    // When there is only one context, it is implicitly the current one. It stays current after a second context is
    // added.
    assert!(rig.command().args(["context", "remove", "local-2"]).status().unwrap().success());
    let file = rig.home().join("config/pd/config.toml");
    let text = std::fs::read_to_string(&file).unwrap().replace("current = \"local\"\n", "");
    std::fs::write(&file, text).unwrap();
    let add = ["context", "add", "elsewhere", "--url", "http://127.0.0.1:1"];
    assert!(rig.command().args(add).status().unwrap().success());
    assert_eq!(current(), "local\n");
}

#[test]
fn restart_preserves_state_and_credentials() {
    let mut rig = Rig::start();
    assert!(rig.output().contains("first start"), "{}", rig.output());
    let first = rig.ok(&["context", "list", "-o", "json"]);
    let context = rig.context().clone();
    assert_eq!(rig.trigger("kept").status, 202);
    assert_eq!(rig.term(), Some(0));
    rig.up();
    assert!(!rig.output().contains("first start"), "{}", rig.output());
    assert_eq!(rig.ok(&["context", "list", "-o", "json"]), first);
    let mut bare = rig.command();
    let shown = bare.args(["context", "show", "-o", "json"]).output().unwrap().stdout;
    let shown: serde_json::Value = serde_json::from_slice(&shown).unwrap();
    assert_eq!(
        (&shown["token"], &shown["routing_key"]),
        (&context.token.into(), &context.routing_key.into())
    );
    for (path, name, count) in [
        ("/users", "users", 1),
        // The default service and the service that `pd` uses for self-monitoring.
        ("/services", "services", 2),
        ("/escalation_policies", "escalation_policies", 1),
        ("/tokens", "tokens", 1),
    ] {
        assert_eq!(rig.list(path, name).len(), count, "{path}");
    }
    assert_eq!(rig.trigger("kept").status, 202);
    rig.wait_until("the event is deduplicated into the existing incident", SOON, || {
        rig.ok(&["log", "1"]).contains("Triggered once more")
    });
    assert_eq!(rig.list("/incidents", "incidents").len(), 1);
}
