//! Tests SMTP with OAuth 2.0: the requests that the token endpoint and the relay receive, and token renewal.

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der};
use aws_lc_rs::rsa::{KeyPair, KeySize};
use aws_lc_rs::signature::{KeyPair as _, RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use futures_util::future::join_all;
use pd_base::clock::{SharedClock, VirtualClock};
use pd_base::config::Reader;
use pd_base::time::Timestamp;
use pd_channels::{Settings, Transports};
use pd_domain::user::channel::Channel;
use pd_kit::mocks::http::{self, Reply};
use pd_kit::mocks::smtp::{self, Extensions};
use pd_pipeline::notify::fixture;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::outcome_text;

const FIRST: Reply = Reply::Text(r#"{"access_token":"first","expires_in":3600}"#);
const SECOND: Reply = Reply::Text(r#"{"access_token":"second","expires_in":3600}"#);
const MICROSOFT: &str = "provider = 'microsoft'\nclient_id = 'app'";
const CLIENT_SECRET: (&str, &str) = ("client_secret_file", "s3cret&+");

struct Fixture {
    relay: smtp::Server,
    endpoint: http::Server,
    folder: TempDir,
    transports: Transports,
}

impl Fixture {
    /// Starts the fixture, or returns the startup error. Each entry in `files` is a configuration key that names a
    /// file, and the contents to write to that file.
    fn try_start(keys: &str, files: &[(&str, &str)]) -> Result<Self, String> {
        let relay =
            smtp::Server::start_with(Extensions { others: &["AUTH LOGIN XOAUTH2"], ..Extensions::default() });
        relay.set_valid_token("first");
        let endpoint = http::Server::start();
        endpoint.reply_with(FIRST);
        let folder = tempfile::tempdir().unwrap();
        let mut config = format!(
            "[deliver]\nproxy = 'none'\n{}[deliver.email.oauth]\ntoken_url = '{}'\n{keys}\n",
            relay.config(),
            endpoint.url()
        );
        for (key, content) in files {
            let path = folder.path().join(key);
            fs::write(&path, format!("{content}\n")).unwrap();
            config += &format!("{key} = '{}'\n", path.display());
        }
        let settings = Reader::new("pd.toml", &config)
            .read(|top| Settings::read(&mut top.section("deliver"), None))
            .map_err(|error| error.to_string())?;
        let clock: SharedClock = Arc::new(VirtualClock::new(Timestamp::EPOCH));
        let transports = Transports::new(&settings, &clock).map_err(|error| error.to_string())?;
        Ok(Self { relay, endpoint, folder, transports })
    }

    fn start(keys: &str, files: &[(&str, &str)]) -> Self {
        Self::try_start(keys, files).unwrap()
    }

    async fn send(&self) -> (&'static str, String) {
        outcome_text(&self.transports.by_channel[&Channel::Email].send(&fixture::message()).await)
    }

    async fn assert_sent(&self) {
        let (outcome_kind, detail) = self.send().await;
        assert_eq!(outcome_kind, "sent", "{detail}");
    }

    /// Returns the form fields of each token request.
    fn forms(&self) -> Vec<BTreeMap<String, String>> {
        let requests = self.endpoint.requests();
        requests
            .iter()
            .map(|request| url::form_urlencoded::parse(&request.body).into_owned().collect())
            .collect()
    }

    fn advice(&self) -> String {
        self.transports.statuses().remove(0).todo.unwrap_or_default()
    }
}

async fn skip_minutes(minutes: u64) {
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(minutes * 60)).await;
    tokio::time::resume();
}

#[tokio::test]
async fn client_credentials_token_is_cached_until_near_expiry() {
    let setup = Fixture::start(MICROSOFT, &[CLIENT_SECRET]);
    join_all([setup.assert_sent(), setup.assert_sent(), setup.assert_sent()]).await;
    let expected = json!([{
        "grant_type": "client_credentials",
        "client_id": "app",
        "client_secret": "s3cret&+",
        "scope": "https://outlook.office365.com/.default",
    }]);
    assert_eq!(json!(setup.forms()), expected);
    let login = setup.relay.emails().remove(0).login.unwrap();
    assert_eq!(login, "XOAUTH2 user=pd@example.com\x01auth=Bearer first\x01\x01");

    // The token is still valid, so a failed renewal does not block delivery.
    skip_minutes(55).await;
    setup.endpoint.reply_once_with(Reply::Status(503));
    setup.assert_sent().await;
    assert_eq!(setup.forms().len(), 2);

    skip_minutes(1).await;
    setup.endpoint.reply_with(SECOND);
    setup.relay.set_valid_token("second");
    setup.assert_sent().await;
    assert_eq!(setup.relay.connections(), 5, "expected no extra connection caused by a rejected login");
}

#[tokio::test]
async fn token_is_renewed_once_after_relay_rejects_it() {
    let setup = Fixture::start(MICROSOFT, &[CLIENT_SECRET]);
    setup.assert_sent().await;
    setup.endpoint.reply_with(SECOND);
    setup.relay.set_valid_token("second");
    setup.assert_sent().await;
    assert_eq!((setup.forms().len(), setup.relay.emails().len()), (2, 2));

    skip_minutes(1).await;
    setup.relay.set_valid_token("never issued");
    let (outcome_kind, detail) = setup.send().await;
    assert_eq!((outcome_kind, setup.forms().len()), ("retry", 3));
    assert!(detail.contains("535 5.7.8") && !detail.contains("second"), "{detail}");
    assert!(setup.advice().contains("is allowed to send as `username`"), "{}", setup.advice());
}

#[tokio::test]
async fn login_succeeds_with_token_longer_than_smtp_command_limit() {
    let setup = Fixture::start(MICROSOFT, &[CLIENT_SECRET]);
    let token = "x".repeat(2500);
    setup.endpoint.reply_with(Reply::Text(json!({"access_token": token}).to_string().leak()));
    setup.relay.set_valid_token(&token);
    setup.assert_sent().await;
}

#[tokio::test]
async fn token_endpoint_error_is_reported_until_renewal_succeeds() {
    let expired = r#"{"error":"invalid_client","error_description":"AADSTS7000222: The secret is expired."}"#;
    for (reply, reason, needs_change) in [
        (Reply::Error(401, expired), "401: invalid_client: AADSTS7000222", true),
        (Reply::Text("<html>"), "has no `access_token`", true),
        (Reply::Status(503), "returned 503", false),
        (Reply::Reset, "while requesting an OAuth token", false),
    ] {
        let setup = Fixture::start(MICROSOFT, &[CLIENT_SECRET]);
        setup.endpoint.reply_once_with(reply);
        let (outcome_kind, detail) = setup.send().await;
        assert_eq!(outcome_kind, "retry", "{detail}");
        assert!(detail.contains(reason) && !detail.contains("s3cret"), "{detail}");
        assert_eq!(setup.advice().contains("[deliver.email.oauth]"), needs_change, "{detail}");
        assert_eq!(setup.transports.statuses().remove(0).problem, Some(detail));

        fs::write(setup.folder.path().join("client_secret_file"), "renewed").unwrap();
        skip_minutes(1).await;
        setup.assert_sent().await;
        assert_eq!(setup.forms()[1]["client_secret"], "renewed");
        assert_eq!(setup.transports.statuses().remove(0).problem, None);
    }
}

#[tokio::test]
async fn rotated_refresh_token_is_saved_for_next_renewal() {
    let setup = Fixture::start(MICROSOFT, &[("refresh_token_file", "old")]);
    setup
        .endpoint
        .reply_with(Reply::Text(r#"{"access_token":"first","expires_in":3600,"refresh_token":"new"}"#));
    setup.assert_sent().await;
    assert_eq!(fs::read_to_string(setup.folder.path().join("refresh_token_file")).unwrap(), "new\n");
    skip_minutes(60).await;
    setup.assert_sent().await;
    let forms = setup.forms();
    assert_eq!(forms[0]["grant_type"], "refresh_token");
    assert_eq!([&forms[0]["refresh_token"], &forms[1]["refresh_token"]], ["old", "new"]);
}

#[tokio::test]
async fn service_account_signs_jwt_assertion_for_mailbox() {
    let key = KeyPair::generate(KeySize::Rsa2048).unwrap();
    let der: Pkcs8V1Der<'static> = key.as_der().unwrap();
    let label = "PRIVATE KEY";
    let pem = format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(der.as_ref()));
    let file = json!({"client_email": "pd@project.example", "private_key": pem}).to_string();
    let setup = Fixture::start("provider = 'google'", &[("service_account_file", &file)]);
    setup.assert_sent().await;

    let form = setup.forms().remove(0);
    assert_eq!(form["grant_type"], "urn:ietf:params:oauth:grant-type:jwt-bearer");
    let (signed, signature) = form["assertion"].rsplit_once('.').unwrap();
    UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, key.public_key().as_ref())
        .verify(signed.as_bytes(), &URL_SAFE_NO_PAD.decode(signature).unwrap())
        .unwrap();
    let claims = URL_SAFE_NO_PAD.decode(signed.split_once('.').unwrap().1).unwrap();
    let claims: Value = serde_json::from_slice(&claims).unwrap();
    let issued_at = claims["iat"].as_u64().unwrap();
    let expected = json!({
        "iss": "pd@project.example",
        "sub": "pd@example.com",
        "scope": "https://mail.google.com/",
        "aud": setup.endpoint.url(),
        "iat": issued_at,
        "exp": issued_at + 3600,
    });
    assert_eq!(claims, expected);
}

#[tokio::test]
async fn unusable_secret_files_are_reported_at_startup() {
    for (keys, file, expected) in [
        (MICROSOFT, ("client_secret_file", ""), "client_secret_file is empty"),
        ("provider = 'google'", ("service_account_file", "{}"), "is not a service account key"),
    ] {
        let error = Fixture::try_start(keys, &[file]).err().unwrap();
        assert!(error.contains(expected), "{error}");
    }
}
