//! Tests email delivery: the outcome of failures in each SMTP phase, relay failover, and the message that a relay
//! receives.

use std::time::Duration;

use crate::{clock, outcome_text};
use futures_util::future::join_all;
use pd_channels::email::{Email, EmailConfig, Error, Login, Password, Relay};
use pd_kit::mocks::relay::{RelayKind, Restriction};
use pd_kit::mocks::smtp::{Behavior, Extensions, Phase, Server};
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::{MessageKind, Outcome, Transport};

/// A timeout that is short enough to give up quickly on a hung relay, but long enough for a busy machine.
const SHORT_TIMEOUT: Duration = Duration::from_secs(3);
const LONG_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn config(urls: &[String], timeout: Duration) -> EmailConfig {
    let relay = |url: &String| Relay { url: url.parse().unwrap(), login: None };
    EmailConfig {
        relays: urls.iter().map(relay).collect(),
        from: "On call <pd@example.com>".parse().unwrap(),
        helo: None,
        timeout,
        reply_to: None,
        ca_pem: None,
    }
}

async fn send(urls: &[String], timeout: Duration) -> Outcome {
    Email::new(config(urls, timeout), clock()).unwrap().send(&fixture::message()).await
}

#[tokio::test]
async fn send_outcome_depends_on_smtp_phase_and_failure_type() {
    use Behavior::{Close, Hang, Reply, Reset};
    use Phase::{Body, Data, Ehlo, Email, End, Greeting, Rcpt};
    let cases = [
        (Greeting, Reply("220 hello"), "sent", 1),
        (Greeting, Reply("421 4.3.2 busy"), "retry", 0),
        (Greeting, Reply("554 5.7.1 go away"), "retry", 0),
        (Greeting, Reply("nonsense"), "retry", 0),
        (Greeting, Hang, "retry", 0),
        (Greeting, Close, "retry", 0),
        (Greeting, Reset, "retry", 0),
        (Ehlo, Reply("421 4.3.2 busy"), "retry", 0),
        (Ehlo, Reply("550 5.7.1 who?"), "retry", 0),
        (Ehlo, Hang, "retry", 0),
        (Ehlo, Close, "retry", 0),
        (Ehlo, Reset, "retry", 0),
        (Email, Reply("451 4.3.0 later"), "retry", 0),
        (Email, Reply("550 5.7.1 not you"), "retry", 0),
        (Email, Hang, "retry", 0),
        (Email, Close, "retry", 0),
        (Email, Reset, "retry", 0),
        (Rcpt, Reply("450 4.2.0 greylisted"), "retry", 0),
        (Rcpt, Reply("550 5.1.1 nobody here"), "permanent", 0),
        (Rcpt, Hang, "retry", 0),
        (Rcpt, Close, "retry", 0),
        (Rcpt, Reset, "retry", 0),
        (Data, Reply("451 4.3.0 later"), "retry", 0),
        (Data, Reply("554 5.6.0 no"), "permanent", 0),
        (Data, Reply("250 confused"), "retry", 0),
        (Data, Hang, "retry", 0),
        (Data, Close, "retry", 0),
        (Data, Reset, "retry", 0),
        (End, Reply("250 2.0.0 taken"), "sent", 1),
        (End, Reply("250"), "sent", 1),
        (End, Reply("451 4.3.0 disk full"), "retry", 0),
        (End, Reply("554 5.6.0 spam"), "permanent", 0),
        (End, Reply("354 confused"), "unknown", 0),
        (End, Reply("nonsense"), "unknown", 0),
        (End, Hang, "unknown", 1),
        (End, Close, "unknown", 1),
        (End, Reset, "unknown", 1),
        // This email is short enough to fit in the socket buffer, so it may be fully written before the client
        // notices the failure. The client then cannot tell whether the relay accepted it.
        (Body, Hang, "unknown", 0),
        (Body, Close, "unknown", 0),
        (Body, Reset, "unknown", 0),
    ];
    // Run the cases concurrently, because most of the time is spent waiting for hung relays.
    join_all(cases.map(|(phase, behaviour, expected, accepted)| async move {
        let server = Server::start();
        server.set_behavior(phase, behaviour);
        let timeout = if behaviour == Hang { SHORT_TIMEOUT } else { LONG_TIMEOUT };
        let (outcome_kind, detail) = outcome_text(&send(&[server.url()], timeout).await);
        assert_eq!(outcome_kind, expected, "{phase:?} {behaviour:?}: {detail}");
        assert_eq!(server.emails().len(), accepted, "{phase:?} {behaviour:?}: {detail}");
        assert_eq!(
            server.connections(),
            1,
            "{phase:?} {behaviour:?}: one attempt should open exactly one connection"
        );
    }))
    .await;
}

#[tokio::test]
async fn partially_written_email_is_retried() {
    // The email is too large for the socket buffers on both sides, and the relay reads only the start of it.
    let mut message = fixture::message();
    let mut about = fixture::about(7, "disk full");
    about.service_name = "x".repeat(3_000_000).into();
    message.kind = MessageKind::Incidents(vec![about]);
    let server = Server::start();
    for behaviour in [Behavior::Hang, Behavior::Reset] {
        server.set_behavior(Phase::Body, behaviour);
        let timeout = if behaviour == Behavior::Hang { 2 * SHORT_TIMEOUT } else { LONG_TIMEOUT };
        let email = Email::new(config(&[server.url()], timeout), clock()).unwrap();
        let (outcome_kind, detail) = outcome_text(&email.send(&message).await);
        assert_eq!(outcome_kind, "retry", "{behaviour:?}: {detail}");
        assert!(detail.contains("while sending the message"), "{detail}");
    }
    assert_eq!(server.emails().len(), 0);
}

#[tokio::test]
async fn refused_connection_is_reported_as_retryable_relay_problem() {
    let url = Server::start().url();
    let email = Email::new(config(&[url], LONG_TIMEOUT), clock()).unwrap();
    let (outcome_kind, detail) = outcome_text(&email.send(&fixture::message()).await);
    assert_eq!(outcome_kind, "retry", "{detail}");
    assert!(detail.contains("while connecting: Connection refused"), "{detail}");
    assert_eq!(*email.relay_statuses().remove(0).problem.unwrap().reply, *detail);
}

#[tokio::test]
async fn only_relay_faults_mark_the_relay_as_failing() {
    use Behavior::{Close, Hang, Reply};
    let cases = [
        (Phase::Greeting, Hang, "retry", true),
        (Phase::Greeting, Close, "retry", true),
        (Phase::Greeting, Reply("421 4.3.2 shutting down"), "retry", true),
        (Phase::Rcpt, Reply("451 4.3.0 lookup failure"), "retry", true),
        (Phase::Data, Reply("550 5.4.5 Daily user sending limit exceeded."), "retry", true),
        (Phase::End, Reply("554 Message rejected"), "retry", true),
        (Phase::End, Close, "unknown", true),
        (Phase::Rcpt, Reply("450 4.2.0 greylisted"), "retry", false),
        (Phase::Rcpt, Reply("550 5.1.1 no such user"), "permanent", false),
        (Phase::End, Reply("554 5.7.1 Spam message rejected"), "permanent", false),
    ];
    join_all(cases.map(|(phase, behaviour, expected, is_failing)| async move {
        let server = Server::start();
        server.set_behavior(phase, behaviour);
        let timeout = if behaviour == Hang { SHORT_TIMEOUT } else { LONG_TIMEOUT };
        let email = Email::new(config(&[server.url()], timeout), clock()).unwrap();
        let (outcome_kind, detail) = outcome_text(&email.send(&fixture::message()).await);
        assert_eq!(outcome_kind, expected, "{phase:?} {behaviour:?}: {detail}");
        let problem = email.relay_statuses().remove(0).problem.map(|problem| problem.reply.to_string());
        assert_eq!(problem, is_failing.then_some(detail), "{phase:?} {behaviour:?}");
    }))
    .await;
}

#[tokio::test]
async fn oauth_is_suggested_when_relay_disables_password_auth() {
    let rejects = Server::start_with(Extensions { auth: true, ..Extensions::default() });
    let reply = "550 5.7.30 Basic authentication is not supported for Client Submission.";
    rejects.set_behavior(Phase::Auth, Behavior::Reply(reply));
    let only_oauth = Server::start_with(Extensions { others: &["AUTH XOAUTH2"], ..Extensions::default() });
    for server in [rejects, only_oauth] {
        let mut config = config(&[server.url()], LONG_TIMEOUT);
        let password = Password::from_file_text("secret");
        config.relays[0].login = Some(Login::Password { user: "ann".to_owned(), password });
        let outcome = Email::new(config, clock()).unwrap().send(&fixture::message()).await;
        let advises_oauth =
            matches!(outcome, Outcome::Retry { todo: Some(todo), .. } if todo.contains("set up OAuth"));
        assert!(advises_oauth, "{outcome:?}");
    }
}

#[tokio::test]
async fn next_relay_is_tried_only_after_definite_failure() {
    use Behavior::{Close, Hang, Reply};
    let cases = [
        (Phase::Greeting, Hang, "sent", 1),
        (Phase::Greeting, Close, "sent", 1),
        (Phase::Email, Reply("451 later"), "sent", 1),
        (Phase::Rcpt, Reply("450 greylisted"), "sent", 1),
        (Phase::Rcpt, Reply("550 nobody here"), "permanent", 0),
        (Phase::End, Reply("451 disk full"), "sent", 1),
        (Phase::End, Reply("554 Message rejected: Email address is not verified."), "sent", 1),
        (Phase::Data, Reply("550 5.4.5 Daily user sending limit exceeded."), "sent", 1),
        (Phase::End, Reply("554 5.7.1 Spam message rejected"), "sent", 1),
        (Phase::End, Close, "unknown", 0),
        (Phase::End, Hang, "unknown", 0),
    ];
    join_all(cases.map(|(phase, behaviour, expected, accepted_by_second)| async move {
        let first = Server::start();
        let second = Server::start();
        first.set_behavior(phase, behaviour);
        let timeout = if behaviour == Hang { 2 * SHORT_TIMEOUT } else { LONG_TIMEOUT };
        let (outcome_kind, detail) = outcome_text(&send(&[first.url(), second.url()], timeout).await);
        assert_eq!(outcome_kind, expected, "{phase:?} {behaviour:?}: {detail}");
        assert_eq!(second.emails().len(), accepted_by_second, "{phase:?} {behaviour:?}: {detail}");
    }))
    .await;
}

#[tokio::test]
async fn failover_records_error_from_first_relay() {
    for (reply, is_error) in [("451 4.3.0 disk full", true), ("450 4.2.0 greylisted", false)] {
        let first = Server::start();
        let second = Server::start();
        first.set_behavior(Phase::Rcpt, Behavior::Reply(reply));
        let outcome = send(&[first.url(), second.url()], LONG_TIMEOUT).await;
        let Outcome::Sent { failover, .. } = outcome else { panic!("{outcome:?}") };
        assert_eq!(failover.is_some_and(|error| error.contains(reply)), is_error, "{reply}");
    }
}

#[tokio::test]
async fn send_outcome_includes_rejections_from_all_relays() {
    let first = Server::start();
    let second = Server::start();
    first.set_behavior(Phase::Rcpt, Behavior::Reply("450 4.2.0 <ann@example.com> greylisted"));
    second.set_behavior(Phase::Greeting, Behavior::Reply("421 busy"));
    let (outcome_kind, detail) = outcome_text(&send(&[first.url(), second.url()], LONG_TIMEOUT).await);
    let detail = detail
        .replace(&first.address().port().to_string(), "FIRST")
        .replace(&second.address().port().to_string(), "SECOND");
    insta::assert_snapshot!(format!("{outcome_kind}: {detail}"), @r##"retry: smtp://127.0.0.1:FIRST, while sending RCPT TO: the relay returned 450 4.2.0 <(address)> greylisted; smtp://127.0.0.1:SECOND, while connecting: the relay returned 421 busy"##);
}

#[tokio::test]
async fn relay_receives_complete_email() {
    let server = Server::start();
    let outcome = send(&[server.url()], LONG_TIMEOUT).await;
    assert_eq!(outcome, Outcome::sent("250 2.0.0 taken as 4711"));
    let emails = server.wait_for(1, LONG_TIMEOUT);
    assert_eq!(
        (emails[0].from.as_str(), emails[0].to.as_slice()),
        ("pd@example.com", ["ann@example.com".to_owned()].as_slice())
    );
    assert_eq!(emails[0].subject(), "[#7] disk full on db1");
    assert!(emails[0].raw.contains("pd ack 7"), "{}", emails[0].raw);
    assert_eq!(server.counts().values().copied().collect::<Vec<_>>(), [1]);
}

/// Sends an email through a relay that enforces the given restriction, with a second relay as a fallback. Returns
/// the outcome, the number of emails that the fallback accepted, and the suggested fix for the first relay.
async fn send_with_fallback(
    relay_kind: RelayKind,
    restriction: Restriction,
    helo: Option<&str>,
) -> (&'static str, usize, &'static str) {
    let first = Server::start();
    let second = Server::start();
    first.restrict(relay_kind, restriction);
    let mut config = config(&[first.url(), second.url()], LONG_TIMEOUT);
    config.helo = helo.map(str::to_owned);
    let email = Email::new(config, clock()).unwrap();
    let (outcome_kind, _) = outcome_text(&email.send(&fixture::message()).await);
    let problem = email.relay_statuses().remove(0).problem;
    (outcome_kind, second.emails().len(), problem.and_then(|problem| problem.remedy).unwrap_or_default())
}

#[tokio::test]
async fn postfix_exchange_and_google_rejections_are_classified() {
    const NAME: &str = "set `helo` in [deliver.email] to this host's fully qualified domain name";
    const LOGIN: &str = "check `username` and `password_file` in [deliver.email]";
    const RELAYING: &str =
        "set `username` and `password_file` to authenticate, or allow this host to send through the relay";
    for relay_kind in [RelayKind::Postfix, RelayKind::Exchange, RelayKind::Google] {
        let login = if relay_kind == RelayKind::Postfix {
            "allow this host's IP address on the relay, or use a different relay"
        } else {
            LOGIN
        };
        for (restriction, helo, expected) in [
            // The fallback accepts the email immediately, and the relay status suggests a fix.
            (Restriction::BareName, Some("pd-1"), ("sent", 1, NAME)),
            (Restriction::NoLogin, None, ("sent", 1, login)),
            (Restriction::Relaying, None, ("sent", 1, RELAYING)),
            // In these cases, no fix is suggested.
            (Restriction::Greylisting, None, ("sent", 1, "")),
            (Restriction::Unknown, None, ("permanent", 0, "")),
            (Restriction::CodesOnly, None, ("sent", 0, "")),
            (Restriction::BareName, None, ("sent", 0, "")),
        ] {
            let actual = send_with_fallback(relay_kind, restriction, helo).await;
            assert_eq!(actual, expected, "{relay_kind:?} {restriction:?}");
        }
    }
}

#[tokio::test]
async fn deferred_email_is_retried_after_a_delay() {
    let relay = Server::start();
    let email = Email::new(config(&[relay.url()], LONG_TIMEOUT), clock()).unwrap();
    for restriction in [Restriction::Greylisting, Restriction::Relaying] {
        relay.restrict(RelayKind::Postfix, restriction);
        let outcome = email.send(&fixture::message()).await;
        let pause = match (restriction, &outcome) {
            // Greylisting only defers the email, whereas a relaying restriction counts as a problem with the relay.
            (Restriction::Greylisting, Outcome::Deferred { after, .. })
            | (Restriction::Relaying, Outcome::Retry { after: Some(after), .. }) => *after,
            _ => panic!("{restriction:?}: {outcome:?}"),
        };
        assert!(pause >= Duration::from_secs(30), "{restriction:?}: {outcome:?}");
        relay.accept_all();
    }
    assert!(email.relay_statuses()[0].problem.is_some());
    assert_eq!(outcome_text(&email.send(&fixture::message()).await).0, "sent");
    assert_eq!(
        email.relay_statuses()[0].problem,
        None,
        "a successful send should clear the relay's problem status"
    );
}

#[tokio::test]
async fn probe_detects_relay_problems_without_sending_email() {
    let relay = Server::start();
    let email = Email::new(config(&[relay.url()], LONG_TIMEOUT), clock()).unwrap();
    let probe_error = async || {
        email.probe().await.remove(0).problem.map(|problem| problem.reply.to_string()).unwrap_or_default()
    };
    assert_eq!(probe_error().await, "");
    relay.set_behavior(Phase::Ehlo, Behavior::Reply("504 5.5.2 need fully-qualified hostname"));
    assert!(probe_error().await.ends_with("504 5.5.2 need fully-qualified hostname"));
    relay.accept_all();
    assert_eq!((probe_error().await.as_str(), email.relay_statuses()[0].problem.as_ref()), ("", None));
    // A successful login does not prove that the relay accepts email, so the probe does not clear a relaying error.
    relay.restrict(RelayKind::Postfix, Restriction::Relaying);
    email.send(&fixture::message()).await;
    assert!(probe_error().await.ends_with("Relay access denied"));
    assert_eq!(relay.emails().len(), 0);
}

#[tokio::test]
async fn advertised_smtp_extensions_are_used() {
    let server = |extensions| Server::start_with(Extensions { others: extensions, ..Extensions::default() });
    let sized = server(&["SIZE 100000"]);
    send(&[sized.url()], LONG_TIMEOUT).await;
    let email = sized.wait_for(1, LONG_TIMEOUT).remove(0);
    assert_eq!(email.parameters, format!("SIZE={}", email.raw.len()));
    assert!(
        email.ehlo_name.contains('.') || email.ehlo_name.starts_with('['),
        "the EHLO name should be an FQDN or an address literal: {}",
        email.ehlo_name
    );

    // A relay whose size limit is too small for the email is skipped without sending a MAIL command.
    let small = server(&["SIZE 100"]);
    let large = server(&["SIZE"]);
    assert_eq!(outcome_text(&send(&[small.url(), large.url()], LONG_TIMEOUT).await).0, "sent");
    let (outcome_kind, detail) = outcome_text(&send(&[small.url()], LONG_TIMEOUT).await);
    assert_eq!(outcome_kind, "permanent", "{detail}");
    assert!(detail.contains("bytes, which exceeds the relay's limit of 100"), "{detail}");

    let mut message = fixture::message();
    message.to.address = "änn@example.com".to_owned();
    let ascii = server(&[]);
    let utf8 = server(&["SMTPUTF8"]);
    let email = Email::new(config(&[ascii.url(), utf8.url()], LONG_TIMEOUT), clock()).unwrap();
    assert_eq!(outcome_text(&email.send(&message).await).0, "sent");
    let email = utf8.wait_for(1, LONG_TIMEOUT).remove(0);
    assert_eq!(
        (email.to[0].as_str(), email.parameters.as_str()),
        ("änn@example.com", "BODY=8BITMIME SMTPUTF8")
    );
}

#[tokio::test]
async fn latin_1_smtp_replies_are_decoded() {
    let server = Server::start();
    server.set_behavior(Phase::Rcpt, Behavior::Bytes(b"550 5.1.1 Empf\xe4nger unbekannt\r\n"));
    let (outcome_kind, detail) = outcome_text(&send(&[server.url()], LONG_TIMEOUT).await);
    assert_eq!(outcome_kind, "permanent", "{detail}");
    assert!(detail.ends_with("550 5.1.1 Empfänger unbekannt"), "{detail}");
    server.accept_all();
    server.set_behavior(Phase::End, Behavior::Bytes(b"250 f\xfcr sp\xe4ter\r\n"));
    assert_eq!(
        outcome_text(&send(&[server.url()], LONG_TIMEOUT).await),
        ("sent", "250 für später".to_owned())
    );
}

#[test]
fn config_without_relays_or_with_invalid_ca_is_rejected() {
    assert!(matches!(Email::new(config(&[], LONG_TIMEOUT), clock()), Err(Error::NoRelay)));
    let mut bad = config(&["smtp://mx".to_owned()], LONG_TIMEOUT);
    bad.ca_pem = Some(b"-----BEGIN CERTIFICATE-----\n!\n-----END CERTIFICATE-----\n".to_vec());
    assert!(matches!(Email::new(bad, clock()), Err(Error::Authorities)));
}
