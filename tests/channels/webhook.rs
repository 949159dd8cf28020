//! Tests the webhook request format, response handling, address blocking, and connection reuse.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use pd_channels::receivers::Settings;
use pd_channels::webhook::Webhook;
use pd_domain::notification::id::NotificationId;
use pd_kit::mocks::http::{Reply, Server};
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::{Outcome, Transport};

use crate::{clock, outcome_text};

const LONG_TIMEOUT: Duration = Duration::from_secs(30);
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);

fn webhook(allow: &[&str], timeout: Duration) -> Webhook {
    let allow = allow.iter().map(|range| range.parse().unwrap()).collect();
    Webhook::new(Settings { allow, timeout }, &pd_channels::Proxy::default(), clock()).unwrap()
}

#[tokio::test]
async fn request_has_expected_headers_and_signature() {
    let server = Server::start();
    let mut signed = fixture::message_to(server.url());
    signed.to.secret = Some("shared secret".to_owned());
    let webhook = webhook(&["127.0.0.0/8"], LONG_TIMEOUT);
    assert_eq!(webhook.send(&signed).await, Outcome::sent("202 Accepted"));
    assert_eq!(webhook.send(&fixture::message_to(server.url())).await, Outcome::sent("202 Accepted"));
    let requests = server.wait_for(2, LONG_TIMEOUT);
    let request = &requests[0];
    assert_eq!((request.method.as_str(), request.path.as_str()), ("POST", "/hook"));
    assert_eq!(request.header("content-type"), "application/json");
    assert_eq!(request.header("user-agent"), concat!("pd/", env!("CARGO_PKG_VERSION")));
    assert_eq!(request.header("x-webhook-id"), request.json()["event"]["id"]);
    let key = aws_lc_rs::hmac::Key::new(aws_lc_rs::hmac::HMAC_SHA256, b"shared secret");
    let tag = aws_lc_rs::hmac::sign(&key, &request.body);
    let hex: String = tag.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(request.header("x-pagerduty-signature"), format!("v1={hex}"));
    assert!(
        !requests[1].headers.contains_key("x-pagerduty-signature"),
        "a webhook without a secret should not be signed"
    );
    assert_eq!(server.counts().into_values().collect::<Vec<_>>(), [2], "the same message has the same id");
    assert_eq!(requests[0].body, requests[1].body);
}

#[tokio::test]
async fn custom_header_may_contain_any_language() {
    let server = Server::start();
    let mut message = fixture::message_to(server.url());
    message.to.headers = vec![("X-Team".into(), "Zürich".into())];
    assert_eq!(webhook(&["127.0.0.0/8"], LONG_TIMEOUT).send(&message).await, Outcome::sent("202 Accepted"));
    assert_eq!(server.wait_for(1, LONG_TIMEOUT)[0].header("x-team"), "Zürich");
}

#[tokio::test]
async fn http_response_determines_outcome() {
    let seconds = |n| Some(Duration::from_secs(n));
    for (mode, expected, after) in [
        (Reply::Normal, "sent", None),
        (Reply::Status(200), "sent", None),
        (Reply::Status(204), "sent", None),
        (Reply::Redirect(302, "http://127.0.0.1:1/".to_owned()), "permanent", None),
        (Reply::Redirect(308, "/elsewhere".to_owned()), "permanent", None),
        (Reply::Status(400), "permanent", None),
        (Reply::Status(404), "permanent", None),
        (Reply::Status(410), "permanent", None),
        (Reply::Status(408), "retry", None),
        (Reply::Status(425), "retry", None),
        (Reply::Status(429), "retry", None),
        (Reply::TooMany(7), "retry", seconds(7)),
        (Reply::TooMany(1_000_000), "retry", seconds(3600)),
        (Reply::Status(500), "retry", None),
        (Reply::Status(503), "retry", None),
        (Reply::Reset, "retry", None),
        (Reply::Hang, "retry", None),
        (Reply::SlowBody(Duration::from_millis(50)), "sent", None),
        (Reply::LargeBody(10_000_000), "sent", None),
    ] {
        let server = Server::start();
        server.reply_with(mode.clone());
        let timeout = if mode == Reply::Hang { SHORT_TIMEOUT } else { LONG_TIMEOUT };
        let webhook = webhook(&["127.0.0.1"], timeout);
        let outcome = webhook.send(&fixture::message_to(server.url())).await;
        let (outcome_kind, detail) = outcome_text(&outcome);
        assert_eq!(outcome_kind, expected, "{mode:?}: {detail}");
        if let Outcome::Retry { after: retry_after, .. } = outcome {
            assert_eq!(retry_after, after, "{mode:?}");
        }
        assert_eq!(
            server.requests().len(),
            1,
            "{mode:?}: one attempt should make exactly one request and not follow redirects"
        );
    }
}

#[tokio::test]
async fn refused_connection_is_retried() {
    let url = Server::start().url();
    let (outcome_kind, detail) =
        outcome_text(&webhook(&["127.0.0.1"], LONG_TIMEOUT).send(&fixture::message_to(&url)).await);
    assert_eq!(outcome_kind, "retry", "{detail}");
    assert!(detail.contains("Connection refused") && !detail.contains("/hook"), "{detail}");
}

#[tokio::test]
async fn private_addresses_are_blocked_in_any_notation() {
    let server = Server::start();
    let port = server.address().port();
    let webhook = webhook(&[], LONG_TIMEOUT);
    for host in [
        "127.0.0.1",
        "127.1",
        "2130706433",
        "0x7f.1",
        "0177.0.0.1",
        "0x7f000001",
        "127.0.0.1.",
        "127。0。0。1",
        "０x7f.1",
        "[::1]",
        "[::ffff:127.0.0.1]",
        "[::ffff:7f00:1]",
        "[::127.0.0.1]",
        "[64:ff9b::7f00:1]",
        "[2002:7f00:1::]",
        "0.0.0.0",
        "0",
        "[::]",
        "10.0.0.1",
        "192.168.0.1",
        "169.254.169.254",
        "[fe80::1]",
        "[fd00::1]",
        "localhost",
        "LOCALHOST",
        "user:password@localhost",
    ] {
        let (outcome_kind, detail) =
            outcome_text(&webhook.send(&fixture::message_to(format!("http://{host}:{port}/"))).await);
        assert_eq!(outcome_kind, "permanent", "{host}: {detail}");
        assert!(detail.contains("to allow it, add \""), "{host}: {detail}");
    }
    assert_eq!(server.connections(), 0);
}

#[tokio::test]
async fn hostname_resolving_to_allowed_address_is_accepted() {
    let server = Server::start();
    let url = format!("http://localhost:{}/hook", server.address().port());
    let outcome = webhook(&["127.0.0.0/8", "::1"], LONG_TIMEOUT).send(&fixture::message_to(&url)).await;
    assert_eq!(outcome_text(&outcome).0, "sent", "{outcome:?}");
}

#[tokio::test]
async fn invalid_or_non_http_url_fails_permanently() {
    let webhook = webhook(&["0.0.0.0/0"], LONG_TIMEOUT);
    for (url, expected) in [
        ("", "invalid URL: it is empty"),
        ("hook", "invalid URL: the hostname is missing"),
        ("ftp://example.com/", "invalid URL: the scheme must be http or https, not ftp"),
        ("file:///etc/passwd", "invalid URL: the scheme must be http or https, not file"),
        ("http://", "invalid URL: empty host"),
    ] {
        let outcome = webhook.send(&fixture::message_to(url)).await;
        assert_eq!(outcome, Outcome::Permanent { reason: expected.into() }, "{url}");
    }
}

#[tokio::test]
async fn connections_are_reused() {
    let server = Server::start();
    let webhook = Arc::new(webhook(&["127.0.0.1"], LONG_TIMEOUT));
    let url = server.url();
    let count = 10_000;
    let concurrency = 32;
    let sent = stream::iter(0..count)
        .map(|n| {
            let webhook = webhook.clone();
            let mut message = fixture::message_to(&url);
            message.id = message.id.map(|id| NotificationId::new(id.page(), n));
            async move { webhook.send(&message).await }
        })
        .buffer_unordered(concurrency)
        .filter(|outcome| std::future::ready(matches!(outcome, Outcome::Sent { .. })))
        .count()
        .await;
    assert_eq!(sent, 10_000);
    assert_eq!(server.counts().len(), 10_000);
    assert!(server.counts().values().all(|count| *count == 1));
    assert!(server.connections() <= 2 * concurrency, "{} connections", server.connections());
}
