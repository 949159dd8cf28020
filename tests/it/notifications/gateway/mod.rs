//! Tests the example gateway configurations against mocks of their providers' APIs.

mod programs;
mod replies;

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_channels::replies::{Callback, Received};
use pd_domain::user::channel::Channel;
use pd_kit::mocks::gateway::{Failure, Provider, SECRET, Server, UNKNOWN, UNKNOWN_NUMBER};
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::{Message, MessageKind, Outcome};

use super::outcome_text;
use super::paging::transports;

const NUMBER: &str = "+447700900123";

struct Example {
    /// The name of the example file, and of the gateway that it defines.
    name: &'static str,
    provider: Provider,
    /// The provider URL in the file, which tests replace with the mock server's URL.
    host: &'static str,
    secret: &'static str,
    to: &'static str,
    /// A recipient address that the provider rejects with a provider-specific error, if there is one.
    unknown: Option<&'static str>,
    receipt: &'static str,
}

const EXAMPLES: [Example; 9] = [
    Example {
        name: "discord",
        provider: Provider::Discord,
        host: "https://discord.com",
        secret: "1234/SECRET",
        to: "80351110224678912",
        unknown: Some(UNKNOWN),
        receipt: "1100000000000000001",
    },
    Example {
        name: "matrix",
        provider: Provider::Matrix,
        host: "https://matrix.example.org",
        secret: "SECRET",
        to: "!room:example.org",
        unknown: Some(UNKNOWN),
        receipt: "$event",
    },
    Example {
        name: "mattermost",
        provider: Provider::Mattermost,
        host: "https://mattermost.example.com",
        secret: "SECRET",
        to: "ann",
        unknown: None,
        receipt: "200 OK",
    },
    Example {
        name: "rocketchat",
        provider: Provider::RocketChat,
        host: "https://rocketchat.example.com",
        secret: "1234/SECRET",
        to: "ann",
        unknown: Some(UNKNOWN),
        receipt: "200 OK",
    },
    Example {
        name: "google-chat",
        provider: Provider::GoogleChat,
        host: "",
        secret: "HOST/v1/spaces/AAA/messages?key=k&token=SECRET",
        to: "117115148395241733899",
        unknown: None,
        receipt: "spaces/AAA/messages/m1",
    },
    Example {
        name: "gotify",
        provider: Provider::Gotify,
        host: "https://gotify.example.com",
        secret: "",
        to: "AnnsToken.1",
        unknown: Some(UNKNOWN),
        receipt: "25",
    },
    Example {
        name: "vonage",
        provider: Provider::Vonage,
        host: "https://rest.nexmo.com",
        secret: "SECRET",
        to: NUMBER,
        unknown: Some(UNKNOWN_NUMBER),
        receipt: "0C000000217B7F02",
    },
    Example {
        name: "sinch",
        provider: Provider::Sinch,
        host: "https://eu.sms.api.sinch.com",
        secret: "SECRET",
        to: NUMBER,
        unknown: None,
        receipt: "01FC66621XXXXX119Z8PMV1QPQ",
    },
    Example {
        name: "46elks",
        provider: Provider::Elks,
        host: "https://api.46elks.com",
        secret: "SECRET",
        to: NUMBER,
        unknown: None,
        receipt: "s70df59406a1b4643b96f3f91e0bfb7b0",
    },
];

fn read_example(name: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("docs/gateways/{name}.toml"));
    fs::read_to_string(file).unwrap()
}

impl Example {
    /// Returns the example configuration, changing only the provider's URL and the directory of its secret files.
    fn config(&self, url: &str, folder: &Path) -> String {
        let text = read_example(self.name);
        let text = if self.host.is_empty() { text } else { text.replace(self.host, url) };
        for path in text.split('"').filter_map(|part| part.strip_prefix("/etc/pd/")) {
            let secret = self.secret.replace("HOST", url).replace("SECRET", SECRET);
            fs::write(folder.join(path), format!("{secret}\n")).unwrap();
        }
        text.replace("/etc/pd/", &format!("{}/", folder.display()))
    }

    fn address(&self, to: &str) -> (Channel, String) {
        if to.starts_with('+') {
            (Channel::Sms, to.to_owned())
        } else {
            (Channel::Gateway, format!("{}:{to}", self.name))
        }
    }
}

/// Returns a message whose title contains every kind of character that a template must escape.
fn message(address: &str) -> Message {
    let title = "disk \"C:\\\" is <full> & *hot* @all @room [x](http://e.example) <http://e.example|x> ${x}";
    Message { kind: MessageKind::Incidents(vec![fixture::about(7, title)]), ..fixture::message_to(address) }
}

#[tokio::test]
async fn each_example_works_with_its_provider_api() {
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
            assert!(text.contains(part), "{name}: no {part:?} in {text}");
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
        assert_eq!(server.accepted().len(), delivered, "{name}: the message has the same id");

        (0..3).for_each(|_| server.fail_once(Failure::WebPage));
        let (outcome_kind, detail, _) = send(example.to).await;
        assert_eq!(outcome_kind, "unknown", "{name}: {detail}");
    }
}

fn example(name: &str) -> &'static Example {
    EXAMPLES.iter().find(|example| example.name == name).unwrap()
}

/// Sends the message through an example gateway, after applying `changes` to its configuration. Returns the request
/// body.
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
async fn the_longest_messages_fit_with_their_link() {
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
fn examples_parse_inbound_sms_and_delivery_reports() {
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
async fn misconfigured_gateway_status_suggests_a_fix() {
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
