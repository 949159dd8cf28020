//! Tests the example gateway configurations against mocks of their providers' APIs.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_channels::replies::{Callback, Received};
use pd_domain::user::channel::Channel;
use pd_kit::mocks::gateway::{Failure, Provider, SECRET, Server};
use pd_kit::mocks::gateway_examples::{EXAMPLES, NUMBER, example, program, read_example};
use pd_kit::office::LIMIT;
use pd_kit::rig::poll;
use pd_kit::rig::system::process_state;
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::{Message, MessageKind, Outcome};
use serde_json::{Value, json};

use crate::{outcome_text, transports};

/// Returns a message whose title contains every kind of character that a template must escape.
fn message(address: &str) -> Message {
    let title = "disk \"C:\\\" is <full> & *hot* @all @room [x](http://e.example) <http://e.example|x> ${x}";
    Message { kind: MessageKind::Incidents(vec![fixture::about(7, title)]), ..fixture::message_to(address) }
}

#[tokio::test]
async fn each_example_gateway_delivers_through_its_provider_api() {
    for example in EXAMPLES {
        let name = example.name;
        let folder = tempfile::tempdir().unwrap();
        let server = Server::start(example.provider);
        let config = example.config(&server.url(), folder.path());
        let transports = transports(&config.replacen("\nurl = ", "\ntimeout = \"20s\"\nurl = ", 1));
        let send = async |to: &str| {
            let (channel, address) = example.address(to);
            let outcome = transports.by_channel[&channel].send(&message(&address)).await;
            let (outcome_kind, detail) = outcome_text(&outcome);
            assert!(
                !detail.contains(SECRET) && (outcome_kind == "sent" || !detail.contains(to)),
                "{name}: {detail}"
            );
            (outcome_kind, detail, outcome)
        };
        let (outcome_kind, detail, _) = send(example.to).await;
        assert_eq!(
            (outcome_kind, detail.as_str()),
            ("sent", example.receipt),
            "{name}: {:?}",
            server.requests()
        );
        let text = server.accepted().remove(0);
        let is_room = ["discord", "google-chat", "matrix"].contains(&name);
        let link = if is_room { "https://pd.example.com/i/7" } else { "https://pd.example.com/a/tokenofone" };
        let request = String::from_utf8_lossy(&server.requests()[0].body).into_owned();
        assert!(!(is_room && request.contains("tokenof")), "{name}: {request}");
        assert!(name != "matrix" || !text.contains("@room"), "{text}");
        for part in ["#7", "full", "& ", link] {
            assert!(text.contains(part), "{name}: expected {part:?} in {text}");
        }
        let mentions_all = text.contains("@all") || text.contains("](http") || text.contains("<http");
        let formats = !example.to.starts_with('+') && !["matrix", "gotify", "google-chat"].contains(&name);
        assert!(!(formats && mentions_all), "{name}: {text}");

        if let Some(unknown) = example.unknown {
            let (outcome_kind, detail, _) = send(unknown).await;
            assert_eq!(outcome_kind, "permanent", "{name}: {detail}");
        }
        server.fail_once(Failure::RateLimited);
        let (outcome_kind, detail, outcome) = send(example.to).await;
        assert_eq!(outcome_kind, "retry", "{name}: {detail}");
        let after = if name == "vonage" { 30 } else { 7 };
        let expected = Some(Duration::from_secs(after));
        assert!(matches!(outcome, Outcome::Retry { after, .. } if after == expected), "{name}: {outcome:?}");
        assert_eq!(server.accepted().len(), 1, "{name}");

        let before = server.requests().len();
        server.fail_once(Failure::AcceptedAndReset);
        let (outcome_kind, detail, _) = send(example.to).await;
        // Only Matrix deduplicates requests, so only Matrix can be retried without delivering the message twice.
        let expected = if name == "matrix" { ("sent", 2) } else { ("unknown", 1) };
        assert_eq!((outcome_kind, server.requests().len() - before), expected, "{name}: {detail}");
        let delivered = if name == "matrix" { 1 } else { 2 };
        assert_eq!(
            server.accepted().len(),
            delivered,
            "{name}: a resent message should be deduplicated by ID only on Matrix"
        );

        (0..3).for_each(|_| server.fail_once(Failure::WebPage));
        let (outcome_kind, detail, _) = send(example.to).await;
        assert_eq!(outcome_kind, "unknown", "{name}: {detail}");
    }
}

/// Applies `changes` to an example gateway's configuration, sends the message through the gateway, and returns the
/// body of the request that the provider received.
async fn sent_by(name: &str, changes: &[(&str, &str)], mut message: Message) -> String {
    let example = example(name);
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(example.provider);
    let config =
        example.config(&server.url(), folder.path()).replacen("\nurl = ", "\ntimeout = \"20s\"\nurl = ", 1);
    let config = changes.iter().fold(config, |config, (old, new)| {
        assert!(config.contains(old), "{name}: no {old}");
        config.replace(old, new)
    });
    let (channel, address) = example.address(example.to);
    message.to.address = address;
    let (outcome_kind, detail) = outcome_text(&transports(&config).by_channel[&channel].send(&message).await);
    assert_eq!(outcome_kind, "sent", "{name}: {detail}");
    String::from_utf8(server.requests().remove(0).body).unwrap()
}

#[tokio::test]
async fn longest_messages_still_include_incident_link() {
    for example in EXAMPLES {
        for symbol in ["]", "\"", "*", "<", "🔥"] {
            let mut about = fixture::about(7, &symbol.repeat(250));
            Arc::make_mut(&mut about.incident).details =
                Some(format!("{}\n", symbol.repeat(80)).repeat(300).into());
            let request = sent_by(example.name, &[], fixture::message_about(vec![about])).await;
            assert!(
                request.contains("tokenofone") || request.contains("/i/7?key=abc&x=1"),
                "{}: {symbol}",
                example.name
            );
        }
    }
}

#[tokio::test]
async fn shared_gateway_never_receives_reply_tokens() {
    let tokens = ("{{ title", "{{ token }} {{ link }} {{ callback_url }} {{ incidents[0].link }} {{ title");
    for message in [fixture::message(), fixture::test_message(Some("123456"))] {
        for (name, changes, has_reply_token) in [
            ("discord", &[tokens][..], false),
            ("discord", &[("shared = true", "")], false),
            ("google-chat", &[("shared = true", "")], false),
            ("matrix", &[], false),
            ("matrix", &[("shared = true", "shared = false")], true),
        ] {
            let request = sent_by(name, changes, message.clone()).await;
            assert_eq!(request.contains("tokenof"), has_reply_token, "{name}: {request}");
        }
    }
}

#[tokio::test]
async fn vonage_callback_url_is_omitted_when_too_long() {
    let bundle = Message { token: Some("t".repeat(400)), ..fixture::message() };
    let at = |chars: usize| Message {
        public_url: format!("https://{}", "x".repeat(chars - 8)).into(),
        ..bundle.clone()
    };
    assert!(sent_by("vonage", &[], at(63)).await.contains("&callback="));
    assert!(!sent_by("vonage", &[], at(64)).await.contains("callback"));
    let copied = [("{{ report_url }}", "{{ callback_url }}")];
    assert!(sent_by("vonage", &copied, at(63)).await.contains("&callback="));
}

#[tokio::test]
async fn test_message_has_same_priority_as_urgent_page() {
    for changes in [&[][..], &[("if loud", "if urgency == \"high\"")]] {
        for message in [fixture::message(), fixture::test_message(None)] {
            let request = sent_by("gotify", changes, message).await;
            assert!(request.contains("\"priority\": 8"), "{request}");
        }
    }
}

#[test]
fn example_gateways_parse_inbound_sms_and_delivery_receipts() {
    let vonage = r#""msisdn": "447700900123", "messageId": "m1", "message-timestamp": "2026-01-05 07:00:00""#;
    let sinch =
        r#""from": "447700900123", "id": "m1", "received_at": "2026-01-05T07:00:00.000Z", "body": "6""#;
    for (name, body, expected) in [
        ("vonage", format!(r#"{{{vonage}, "text": "6"}}"#), "text"),
        ("vonage", format!(r#"{{{vonage}, "text": "6", "concat-part": "1"}}"#), "text"),
        ("vonage", format!(r#"{{{vonage}, "text": "6", "concat-part": "2"}}"#), "nothing"),
        ("vonage", format!(r#"{{{vonage}, "status": "expired", "err-code": "5"}}"#), "report"),
        ("vonage", format!(r#"{{{vonage}, "status": "buffered"}}"#), "nothing"),
        ("sinch", format!(r#"{{{sinch}, "type": "mo_text"}}"#), "text"),
        ("sinch", format!(r#"{{{sinch}, "type": "mo_binary"}}"#), "nothing"),
        ("sinch", r#"{"batch_id": "m1", "status": "Failed"}"#.to_owned(), "report"),
        ("sinch", r#"{"batch_id": "m1", "status": "FAILED"}"#.to_owned(), "report"),
        ("sinch", r#"{"batch_id": "m1", "status": "Delivered"}"#.to_owned(), "nothing"),
        (
            "46elks",
            "id=m1&from=%2B447700900123&message=6&created=2026-01-05T07%3A00%3A00.000000".to_owned(),
            "text",
        ),
        ("46elks", "id=m1&status=failed".to_owned(), "report"),
        ("46elks", "id=m1&status=sent".to_owned(), "nothing"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let transports = transports(&example(name).config("http://127.0.0.1:1", folder.path()));
        let handler = transports.callbacks.iter().find(|callbacks| callbacks.name() == "gateway").unwrap();
        let url = format!("https://pd.example.com/answers/gateway?name={name}&secret={SECRET}");
        let received =
            handler.read(&Callback { url: &url, headers: &Default::default(), body: body.as_bytes() });
        let found = match received.as_deref() {
            Ok([]) => "nothing",
            Ok([Received::UndeliveredReceipt { receipt, .. }]) if receipt == "m1" => "report",
            Ok([Received::Text { from, text, written_at, .. }])
                if from == NUMBER && text == "6" && *written_at == Timestamp::parse("2026-01-05T07:00Z") =>
            {
                "text"
            }
            _ => "something else",
        };
        assert_eq!(found, expected, "{name}: {body}: {received:?}");
    }
}

#[tokio::test]
async fn status_of_misconfigured_gateway_suggests_a_fix() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(Provider::Gotify);
    let config = "[deliver.gateway.other]\nurl = \"HOST/elsewhere\"\ntimeout = \"20s\"\n"
        .replace("HOST", &server.url());
    let transports = transports(&config);
    for (address, reason, todo) in [
        ("other:x", "404", "settings in the server configuration"),
        ("missing:x", "gateway `missing` is not configured", "add [deliver.gateway.NAME]"),
    ] {
        let message = message(address);
        let (outcome_kind, detail) =
            outcome_text(&transports.by_channel[&Channel::Gateway].send(&message).await);
        assert!(outcome_kind == "retry" && detail.contains(reason), "{address}: {outcome_kind} {detail}");
        let statuses = transports.providers[&Channel::Gateway].statuses();
        let found = statuses
            .iter()
            .filter_map(|status| status.problem.as_ref()?.todo.as_deref())
            .find(|advice| advice.contains(todo));
        assert!(found.is_some(), "{address}: {statuses:?}");
    }
    drop(folder);
}

#[tokio::test]
async fn gateway_script_exit_code_determines_outcome() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let script = format!(
        "cat > {out}; env >> {out}.env; echo \"id $1\"; echo noise; echo \"no $1\" >&2; exit ${{1#code-}}\n",
        out = out.display()
    );
    let transports = transports(&program(folder.path(), &script, "timeout = \"20s\""));
    let send = async |to: &str| {
        let message = message(&format!("own:{to}"));
        outcome_text(&transports.by_channel[&Channel::Gateway].send(&message).await)
    };
    for (code, expected) in
        [(0, "sent"), (75, "retry"), (65, "permanent"), (67, "permanent"), (68, "permanent"), (1, "retry")]
    {
        let (outcome_kind, detail) = send(&format!("code-{code}")).await;
        assert_eq!(outcome_kind, expected, "{code}: {detail}");
        assert_eq!(detail == "id code-0", code == 0, "{code}: {detail}");
    }
    let got: Value = serde_json::from_slice(&fs::read(&out).unwrap()).unwrap();
    assert_eq!((&got["to"], &got["number"], &got["urgency"]), (&json!("code-1"), &json!(7), &json!("high")));
    assert_eq!(got["incidents"][0]["link"], "https://pd.example.com/a/tokenofone");
    assert!(got["short"].as_str().unwrap().contains("C:\\"), "{got}");
    let environment = fs::read_to_string(format!("{}.env", out.display())).unwrap();
    let names = environment.lines().filter_map(|line| line.split_once('=')).map(|(name, _)| name);
    let allowed = ["PATH", "LANG", "PWD", "OLDPWD", "SHLVL", "_"];
    assert_eq!(names.filter(|name| !allowed.contains(name)).collect::<Vec<_>>(), Vec::<&str>::new());
    // An address must not be interpreted as a command-line option.
    let (outcome_kind, detail) = send("--help").await;
    assert!(outcome_kind == "retry" && detail.contains("hyphen"), "{outcome_kind} {detail}");
}

#[tokio::test]
async fn timed_out_gateway_script_is_killed_with_its_children() {
    let folder = tempfile::tempdir().unwrap();
    let pids = folder.path().join("pids");
    let script = format!("sleep 1000 & echo $! $$ > {}; wait\n", pids.display());
    let transports = transports(&program(folder.path(), &script, "timeout = \"2s\"\nprocesses = 1"));
    let message = message("own:x");
    let (outcome_kind, detail) = outcome_text(&transports.by_channel[&Channel::Gateway].send(&message).await);
    assert!(outcome_kind == "unknown" && detail.contains("after 2 s"), "{outcome_kind} {detail}");
    for pid in fs::read_to_string(pids).unwrap().split_whitespace() {
        // A killed process can remain a zombie until its parent reaps it.
        let is_alive = || process_state(pid.parse().unwrap()).is_some_and(|state| state != 'Z');
        assert!(poll(LIMIT, || !is_alive()), "process {pid} is still running");
    }
}

/// The stub scripts mimic the Gammu programs. Their behavior is based on Gammu's source code.
#[tokio::test]
async fn modem_example_queues_sms_only_if_daemon_has_a_modem() {
    for (processes, status, expected) in [
        ("exit 1", "echo 'Failed to get status'; exit 3", "retry"),
        ("exit 1", "echo 'Gammu;;999999999999999;994299429942994;0;0;0;100;42'", "retry"),
        ("echo 7", "echo 'Gammu;;;;0;0;0;0;0'", "retry"),
        ("echo 7", "echo 'Gammu;;999999999999999;994299429942994;0;0;0;100;42'", "sent"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let queue = folder.path().join("queue");
        let inject = format!(
            "[ \"$*\" = 'TEXT {NUMBER} -unicode -len 400' ] && cat > {} && echo 400 / 0 && echo Written message with ID 7",
            queue.display()
        );
        for (name, script) in
            [("pgrep", processes), ("gammu-smsd-monitor", status), ("gammu-smsd-inject", &inject)]
        {
            fs::write(folder.path().join(name), script).unwrap();
        }
        let config =
            read_example("modem").replace("/usr/bin/", &format!("/bin/sh {}/", folder.path().display()));
        let (outcome_kind, detail) =
            outcome_text(&transports(&config).by_channel[&Channel::Sms].send(&message(NUMBER)).await);
        assert_eq!(outcome_kind, expected, "{status}: {detail}");
        assert!(
            detail.ends_with(if outcome_kind == "sent" { "with ID 7" } else { "has found no modem" }),
            "{detail}"
        );
        let queued = fs::read_to_string(queue).unwrap_or_default();
        assert_eq!(
            queued.contains("https://pd.example.com/a/tokenofone"),
            outcome_kind == "sent",
            "{queued}"
        );
    }
}
