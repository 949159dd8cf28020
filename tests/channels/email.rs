//! E-mail: the outcome by phase and failure, the order of relays, and what a relay receives.

use std::time::Duration;

use crate::{clock, outcome_text};
use futures_util::future::join_all;
use pd_channels::email::{Email, EmailConfig, Error, Login, Password, Relay};
use pd_kit::mocks::relay::{RelayKind, Restriction};
use pd_kit::mocks::smtp::{Behavior, Extensions, Phase, Server};
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::{MessageKind, Outcome, Transport};

/// Short, so that a relay that hangs is given up soon; long enough for a busy machine.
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
async fn the_outcome_follows_from_the_phase() {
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
        // The mail is short: all of it may be in buffers before the relay's failure is noticed.
        (Body, Hang, "unknown", 0),
        (Body, Close, "unknown", 0),
        (Body, Reset, "unknown", 0),
    ];
    // Concurrently, since most of the time is spent waiting for relays that hang.
    join_all(cases.map(|(phase, behaviour, expected, taken)| async move {
        let server = Server::start();
        server.set_behavior(phase, behaviour);
        let timeout = if behaviour == Hang { SHORT_TIMEOUT } else { LONG_TIMEOUT };
        let (word, said) = outcome_text(&send(&[server.url()], timeout).await);
        assert_eq!(word, expected, "{phase:?} {behaviour:?}: {said}");
        assert_eq!(server.emails().len(), taken, "{phase:?} {behaviour:?}: {said}");
        assert_eq!(server.connections(), 1, "{phase:?} {behaviour:?}: one attempt is one attempt");
    }))
    .await;
}

#[tokio::test]
async fn a_mail_that_was_not_written_to_its_end_was_surely_not_taken() {
    // Too large for the buffers of both sides, and the relay reads only its start.
    let mut message = fixture::message();
    let mut about = fixture::about(7, "disk full");
    about.service_name = "x".repeat(3_000_000).into();
    message.kind = MessageKind::Incidents(vec![about]);
    let server = Server::start();
    for behaviour in [Behavior::Hang, Behavior::Reset] {
        server.set_behavior(Phase::Body, behaviour);
        let timeout = if behaviour == Behavior::Hang { 2 * SHORT_TIMEOUT } else { LONG_TIMEOUT };
        let email = Email::new(config(&[server.url()], timeout), clock()).unwrap();
        let (word, said) = outcome_text(&email.send(&message).await);
        assert_eq!(word, "retry", "{behaviour:?}: {said}");
        assert!(said.contains("while sending the message"), "{said}");
    }
    assert_eq!(server.emails().len(), 0);
}

#[tokio::test]
async fn nothing_listens() {
    let url = Server::start().url();
    let email = Email::new(config(&[url], LONG_TIMEOUT), clock()).unwrap();
    let (word, said) = outcome_text(&email.send(&fixture::message()).await);
    assert_eq!(word, "retry", "{said}");
    assert!(said.contains("while connecting: Connection refused"), "{said}");
    assert_eq!(*email.relay_statuses().remove(0).problem.unwrap().reply, *said);
}

#[tokio::test]
async fn a_relay_is_reported_as_failing_only_for_its_own_failures() {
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
        let (word, said) = outcome_text(&email.send(&fixture::message()).await);
        assert_eq!(word, expected, "{phase:?} {behaviour:?}: {said}");
        let problem = email.relay_statuses().remove(0).problem.map(|problem| problem.reply.to_string());
        assert_eq!(problem, is_failing.then_some(said), "{phase:?} {behaviour:?}");
    }))
    .await;
}

#[tokio::test]
async fn a_relay_that_has_turned_off_passwords_gets_advice_about_oauth() {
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
async fn the_next_relay_is_tried_only_after_a_certain_refusal() {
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
    join_all(cases.map(|(phase, behaviour, expected, second_takes)| async move {
        let (first, second) = (Server::start(), Server::start());
        first.set_behavior(phase, behaviour);
        let timeout = if behaviour == Hang { 2 * SHORT_TIMEOUT } else { LONG_TIMEOUT };
        let (word, said) = outcome_text(&send(&[first.url(), second.url()], timeout).await);
        assert_eq!(word, expected, "{phase:?} {behaviour:?}: {said}");
        assert_eq!(second.emails().len(), second_takes, "{phase:?} {behaviour:?}: {said}");
    }))
    .await;
}

#[tokio::test]
async fn a_failover_keeps_the_error_of_the_first_relay() {
    for (reply, is_error) in [("451 4.3.0 disk full", true), ("450 4.2.0 greylisted", false)] {
        let (first, second) = (Server::start(), Server::start());
        first.set_behavior(Phase::Rcpt, Behavior::Reply(reply));
        let outcome = send(&[first.url(), second.url()], LONG_TIMEOUT).await;
        let Outcome::Sent { failover, .. } = outcome else { panic!("{outcome:?}") };
        assert_eq!(failover.is_some_and(|error| error.contains(reply)), is_error, "{reply}");
    }
}

#[tokio::test]
async fn refusals_of_all_relays_are_told() {
    let (first, second) = (Server::start(), Server::start());
    first.set_behavior(Phase::Rcpt, Behavior::Reply("450 4.2.0 <ann@example.com> greylisted"));
    second.set_behavior(Phase::Greeting, Behavior::Reply("421 busy"));
    let (word, said) = outcome_text(&send(&[first.url(), second.url()], LONG_TIMEOUT).await);
    let said = said
        .replace(&first.address().port().to_string(), "FIRST")
        .replace(&second.address().port().to_string(), "SECOND");
    insta::assert_snapshot!(format!("{word}: {said}"), @r##"retry: smtp://127.0.0.1:FIRST, while sending RCPT TO: the relay returned 450 4.2.0 <(address)> greylisted; smtp://127.0.0.1:SECOND, while connecting: the relay returned 421 busy"##);
}

#[tokio::test]
async fn a_relay_gets_a_whole_mail() {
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

/// Sends a mail to a relay that refuses this, with a second relay as fallback. Returns the outcome, the number of mails
/// that the fallback accepted, and the remedy for the first relay.
async fn send_with_fallback(
    house: RelayKind,
    habit: Restriction,
    helo: Option<&str>,
) -> (&'static str, usize, &'static str) {
    let (first, second) = (Server::start(), Server::start());
    first.restrict(house, habit);
    let mut config = config(&[first.url(), second.url()], LONG_TIMEOUT);
    config.helo = helo.map(str::to_owned);
    let email = Email::new(config, clock()).unwrap();
    let (word, _) = outcome_text(&email.send(&fixture::message()).await);
    let complaint = email.relay_statuses().remove(0).problem;
    (word, second.emails().len(), complaint.and_then(|it| it.remedy).unwrap_or_default())
}

#[tokio::test]
async fn relays_are_understood_as_they_answer() {
    const NAME: &str = "set `helo` in [deliver.email] to this host's fully qualified domain name";
    const LOGIN: &str = "check `username` and `password_file` in [deliver.email]";
    const RELAYING: &str =
        "set `username` and `password_file` to authenticate, or allow this host to send through the relay";
    for house in [RelayKind::Postfix, RelayKind::Exchange, RelayKind::Google] {
        let login = if house == RelayKind::Postfix {
            "allow this host's IP address on the relay, or use a different relay"
        } else {
            LOGIN
        };
        for (habit, helo, expected) in [
            // The other relay accepts the mail at once, and the administrator is told what to change.
            (Restriction::BareName, Some("pd-1"), ("sent", 1, NAME)),
            (Restriction::NoLogin, None, ("sent", 1, login)),
            (Restriction::Relaying, None, ("sent", 1, RELAYING)),
            // Nothing needs to be changed.
            (Restriction::Greylisting, None, ("sent", 1, "")),
            (Restriction::Unknown, None, ("permanent", 0, "")),
            (Restriction::CodesOnly, None, ("sent", 0, "")),
            (Restriction::BareName, None, ("sent", 0, "")),
        ] {
            let came = send_with_fallback(house, habit, helo).await;
            assert_eq!(came, expected, "{house:?} {habit:?}");
        }
    }
}

#[tokio::test]
async fn a_mail_that_is_put_off_is_not_given_up_and_rests() {
    let relay = Server::start();
    let email = Email::new(config(&[relay.url()], LONG_TIMEOUT), clock()).unwrap();
    for habit in [Restriction::Greylisting, Restriction::Relaying] {
        relay.restrict(RelayKind::Postfix, habit);
        let outcome = email.send(&fixture::message()).await;
        let pause = match (habit, &outcome) {
            // Only the second is a problem of the relay.
            (Restriction::Greylisting, Outcome::Deferred { after, .. })
            | (Restriction::Relaying, Outcome::Retry { after: Some(after), .. }) => *after,
            _ => panic!("{habit:?}: {outcome:?}"),
        };
        assert!(pause >= Duration::from_secs(30), "{habit:?}: {outcome:?}");
        relay.accept_all();
    }
    assert!(email.relay_statuses()[0].problem.is_some());
    assert_eq!(outcome_text(&email.send(&fixture::message()).await).0, "sent");
    assert_eq!(email.relay_statuses()[0].problem, None, "a relay that takes a mail has nothing against us");
}

#[tokio::test]
async fn relays_are_tried_without_a_mail() {
    let relay = Server::start();
    let email = Email::new(config(&[relay.url()], LONG_TIMEOUT), clock()).unwrap();
    let tried =
        async || email.probe().await.remove(0).problem.map(|it| it.reply.to_string()).unwrap_or_default();
    assert_eq!(tried().await, "");
    relay.set_behavior(Phase::Ehlo, Behavior::Reply("504 5.5.2 need fully-qualified hostname"));
    assert!(tried().await.ends_with("504 5.5.2 need fully-qualified hostname"));
    relay.accept_all();
    assert_eq!((tried().await.as_str(), email.relay_statuses()[0].problem.as_ref()), ("", None));
    // A successful login does not prove that the relay accepts mail.
    relay.restrict(RelayKind::Postfix, Restriction::Relaying);
    email.send(&fixture::message()).await;
    assert!(tried().await.ends_with("Relay access denied"));
    assert_eq!(relay.emails().len(), 0);
}

#[tokio::test]
async fn a_relay_hears_what_it_offers_to_hear() {
    let server = |offers| Server::start_with(Extensions { others: offers, ..Extensions::default() });
    let sized = server(&["SIZE 100000"]);
    send(&[sized.url()], LONG_TIMEOUT).await;
    let email = sized.wait_for(1, LONG_TIMEOUT).remove(0);
    assert_eq!(email.parameters, format!("SIZE={}", email.raw.len()));
    assert!(
        email.ehlo_name.contains('.') || email.ehlo_name.starts_with('['),
        "a bare name: {}",
        email.ehlo_name
    );

    // A relay whose limit is below the mail's size is skipped without a MAIL command.
    let (small, large) = (server(&["SIZE 100"]), server(&["SIZE"]));
    assert_eq!(outcome_text(&send(&[small.url(), large.url()], LONG_TIMEOUT).await).0, "sent");
    let (word, said) = outcome_text(&send(&[small.url()], LONG_TIMEOUT).await);
    assert_eq!(word, "permanent", "{said}");
    assert!(said.contains("bytes, which exceeds the relay's limit of 100"), "{said}");

    let mut message = fixture::message();
    message.to.address = "änn@example.com".to_owned();
    let (ascii, utf8) = (server(&[]), server(&["SMTPUTF8"]));
    let email = Email::new(config(&[ascii.url(), utf8.url()], LONG_TIMEOUT), clock()).unwrap();
    assert_eq!(outcome_text(&email.send(&message).await).0, "sent");
    let email = utf8.wait_for(1, LONG_TIMEOUT).remove(0);
    assert_eq!(
        (email.to[0].as_str(), email.parameters.as_str()),
        ("änn@example.com", "BODY=8BITMIME SMTPUTF8")
    );
}

#[tokio::test]
async fn replies_in_latin_1_are_replies() {
    let server = Server::start();
    server.set_behavior(Phase::Rcpt, Behavior::Bytes(b"550 5.1.1 Empf\xe4nger unbekannt\r\n"));
    let (word, said) = outcome_text(&send(&[server.url()], LONG_TIMEOUT).await);
    assert_eq!(word, "permanent", "{said}");
    assert!(said.ends_with("550 5.1.1 Empfänger unbekannt"), "{said}");
    server.accept_all();
    server.set_behavior(Phase::End, Behavior::Bytes(b"250 f\xfcr sp\xe4ter\r\n"));
    assert_eq!(
        outcome_text(&send(&[server.url()], LONG_TIMEOUT).await),
        ("sent", "250 für später".to_owned())
    );
}

#[test]
fn a_configuration_that_cannot_work_is_refused() {
    assert!(matches!(Email::new(config(&[], LONG_TIMEOUT), clock()), Err(Error::NoRelay)));
    let mut bad = config(&["smtp://mx".to_owned()], LONG_TIMEOUT);
    bad.ca_pem = Some(b"-----BEGIN CERTIFICATE-----\n!\n-----END CERTIFICATE-----\n".to_vec());
    assert!(matches!(Email::new(bad, clock()), Err(Error::Authorities)));
}
