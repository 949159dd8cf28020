//! Tests email over TLS: when TLS is used, which certificates are verified, and when a password is sent.

use std::sync::Arc;
use std::time::Duration;

use crate::{clock, outcome_text};
use pd_channels::email::{Email, Login, Password};
use pd_kit::mocks::smtp::{Behavior, Extensions, Phase, Server};
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::Transport;
use rcgen::{CertifiedKey, generate_simple_self_signed};
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::sign::{self, SingleCertAndKey};

use super::email::config;

const TIMEOUT: Duration = Duration::from_secs(30);

/// Returns a server configuration with a self-signed certificate for 127.0.0.1, and a copy of that certificate for
/// the client to trust.
fn certificate() -> (Arc<ServerConfig>, Vec<u8>) {
    let CertifiedKey { cert, signing_key } =
        generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(signing_key.serialize_der()).unwrap();
    let server = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![cert.der().clone()], key)
        .unwrap();
    (Arc::new(server), cert.pem().into_bytes())
}

struct Case {
    scheme: &'static str,
    /// Whether the relay supports TLS. If `implicit` is also set, the relay uses TLS from the first byte.
    tls: bool,
    implicit: bool,
    trusted: bool,
    login: bool,
}

/// Sends an email as described by `case`. Returns the outcome and, if the email was received, whether it arrived
/// over TLS.
async fn check(case: Case) -> (String, Option<bool>) {
    let (tls, authority) = certificate();
    let tls = case.tls.then_some(tls);
    let server =
        Server::start_with(Extensions { tls, implicit: case.implicit, auth: case.login, others: &[] });
    let mut config = config(&[format!("{}://{}", case.scheme, server.address())], TIMEOUT);
    let password = Password::from_file_text("secret\n");
    config.relays[0].login = case.login.then(|| Login::Password { user: "ann".to_owned(), password });
    config.ca_pem = case.trusted.then_some(authority);
    let (outcome_kind, detail) =
        outcome_text(&Email::new(config, clock()).unwrap().send(&fixture::message()).await);
    let emails = server.emails();
    if let Some(email) = emails.first() {
        // The Base64 encoding of `\0ann\0secret`.
        let login = case.login.then(|| "PLAIN AGFubgBzZWNyZXQ=".to_owned());
        assert_eq!(email.login, login);
    }
    let detail = detail.replace(&format!("{}://{}", case.scheme, server.address()), "RELAY");
    (format!("{outcome_kind}: {detail}"), emails.first().map(|email| email.over_tls))
}

#[tokio::test]
async fn plain_smtp_upgrades_to_tls_when_offered() {
    let case = |tls, login, trusted| Case { scheme: "smtp", tls, implicit: false, trusted, login };
    assert_eq!(check(case(false, false, false)).await.1, Some(false));
    assert_eq!(
        check(case(true, false, false)).await.1,
        Some(true),
        "without a login, STARTTLS should not require a trusted certificate"
    );
    assert_eq!(check(case(true, true, true)).await.1, Some(true));
    let (detail, _) = check(case(true, true, false)).await;
    assert!(
        detail.starts_with("retry: RELAY, while starting TLS: "),
        "a password should only be sent to a relay with a trusted certificate: {detail}"
    );
    assert_eq!(
        check(case(false, true, false)).await.1,
        Some(false),
        "a login without TLS should be allowed on localhost"
    );
}

#[tokio::test]
async fn starttls_scheme_requires_tls_and_trusted_certificate() {
    let case = |tls, trusted| Case { scheme: "smtp+starttls", tls, implicit: false, trusted, login: false };
    assert_eq!(check(case(true, true)).await.1, Some(true));
    let (detail, _) = check(case(true, false)).await;
    assert!(detail.starts_with("retry: RELAY, while starting TLS: "), "{detail}");
    let (detail, _) = check(case(false, true)).await;
    assert_eq!(detail, "retry: RELAY, while starting TLS: the relay does not offer STARTTLS");
}

#[tokio::test]
async fn implicit_tls_requires_trusted_certificate() {
    let case = |implicit, trusted, login| Case { scheme: "smtps", tls: true, implicit, trusted, login };
    assert_eq!(check(case(true, true, true)).await.1, Some(true));
    assert_eq!(check(case(true, true, false)).await.1, Some(true));
    for (implicit, trusted) in [(true, false), (false, true)] {
        let (detail, _) = check(case(implicit, trusted, false)).await;
        assert!(detail.starts_with("retry: RELAY, while connecting: "), "{detail}");
    }
}

/// An X.509 version 1 certificate, as produced by `openssl x509 -req` without extensions.
const VERSION_1_CERTIFICATE: &str = "\
-----BEGIN CERTIFICATE-----
MIIBGjCBwQIUAIruKa09GlgCZgH1qU2O/bsAyo8wCgYIKoZIzj0EAwIwEDEOMAwG
A1UEAwwFcmVsYXkwHhcNMjYxMjMwMjE1NjQ0WhcNMjYxMjMxMjE1NjQ0WjAQMQ4w
DAYDVQQDDAVyZWxheTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABAeBxh6RW0cT
2Uf7KdECdkzhVQg+PQkB1AJ5j8dRgE2yDeWo0ZTN4HFJFVhHepu4jBpsNUZUe+B6
8lWSwuxvv20wCgYIKoZIzj0EAwIDSAAwRQIgDTVAf+JN3JSpNdHOx7j14jsqszs5
Bx902MB43n1UG8QCIQDjALl8xkTRYm4PfKYLc43i8dbASZJEYcWAZXBqnO8m3Q==
-----END CERTIFICATE-----
";

#[tokio::test]
async fn x509_v1_certificate_is_accepted_for_unauthenticated_smtp() {
    let provider = Arc::new(aws_lc_rs::default_provider());
    // Any key will do, since nothing about the certificate is checked.
    let key = PrivateKeyDer::try_from(rcgen::KeyPair::generate().unwrap().serialize_der()).unwrap();
    let certified = sign::CertifiedKey::new(
        vec![CertificateDer::from_pem_slice(VERSION_1_CERTIFICATE.as_bytes()).unwrap()],
        provider.key_provider.load_private_key(key).unwrap(),
    );
    let tls = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
    let server = Server::start_with(Extensions { tls: Some(Arc::new(tls)), ..Extensions::default() });
    let email = Email::new(config(&[server.url()], TIMEOUT), clock()).unwrap();
    let (outcome_kind, detail) = outcome_text(&email.send(&fixture::message()).await);
    assert_eq!(outcome_kind, "sent", "{detail}");
    assert!(server.emails()[0].over_tls);
}

#[tokio::test]
async fn failed_starttls_falls_back_to_plaintext_only_if_tls_is_optional() {
    for behaviour in [
        // After this reply, the mock disconnects during the TLS handshake, as old relays do when they share no
        // cipher with the client.
        Behavior::Reply("220 go ahead"),
        Behavior::Reply("454 4.7.0 TLS not available due to local problem"),
        Behavior::Close,
    ] {
        for (scheme, has_login, expected) in
            [("smtp", false, "sent"), ("smtp", true, "retry"), ("smtp+starttls", false, "retry")]
        {
            let server =
                Server::start_with(Extensions { auth: true, others: &["STARTTLS"], ..Extensions::default() });
            server.set_behavior(Phase::StartTls, behaviour);
            let mut config = config(&[format!("{scheme}://{}", server.address())], TIMEOUT);
            let password = Password::from_file_text("secret");
            config.relays[0].login = has_login.then(|| Login::Password { user: "ann".to_owned(), password });
            let (outcome_kind, detail) =
                outcome_text(&Email::new(config, clock()).unwrap().send(&fixture::message()).await);
            assert_eq!(outcome_kind, expected, "{scheme} {behaviour:?}: {detail}");
            assert_eq!(server.emails().len(), usize::from(expected == "sent"), "{scheme} {behaviour:?}");
        }
    }
}
