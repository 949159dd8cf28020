//! Signing in by OpenID Connect: the code flow with PKCE.
//!
//! The server keeps nothing between the two requests. State, nonce and verifier follow from a secret in the browser's cookie.

mod claims;
mod provider;
mod settings;

use std::time::Duration;

use axum::extract::Query;
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::{StatusCode, header};
use pd_base::address;
use pd_base::details::one_line;
use pd_domain::command::{NewUser, Operation};
use pd_domain::sign_in::ProviderSignIn;
use pd_domain::user::Role;
use serde::Deserialize;
use sha2::{Digest as _, Sha256};

use self::claims::Claims;
pub use self::provider::Provider;
use self::provider::ProviderError;
pub use self::settings::Settings;
use super::browser::{Browser, Refusal};
use super::codes::refuse;
use crate::app::{HOME, OWN_PAGE};
use crate::deps::Deps;

const CALLBACK: &str = "/login/oidc/callback";
const COOKIE: &str = "pd_oidc";
/// How long a person may take at the provider.
const LIFETIME: Duration = Duration::from_secs(15 * 60);
/// In the cookie, instead of the page that was wanted.
const CONNECT: &str = "connect";
const NAME_CHARS_MAX: usize = 100;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Start {
    next: String,
    /// Whether a user who is signed in connects an account.
    connect: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Return {
    code: String,
    state: String,
    iss: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

/// One of the values of a sign-in, none of which tells its secret.
fn derived(what: &str, secret: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(format!("{what} {secret}")))
}

fn provider(browser: &Browser) -> Result<&Provider, Refusal> {
    browser.api.attempt(browser.client)?;
    browser
        .api
        .deps
        .oidc
        .as_deref()
        .ok_or_else(|| Refusal::Denied("this server has no identity provider".to_owned()))
}

pub(super) async fn start(browser: Browser, Query(start): Query<Start>) -> Response {
    if start.connect && !browser.session().is_some_and(|session| browser.has_signed_in_recently(&session)) {
        return browser.ask_to_sign_in("again", OWN_PAGE);
    }
    let secret = browser.random_secret();
    match authorization_url(&browser, &secret).await {
        Ok(url) => {
            let next = URL_SAFE_NO_PAD.encode(if start.connect {
                CONNECT
            } else {
                Some(&*start.next).filter(|it| it.starts_with('/')).unwrap_or(HOME)
            });
            let response = (StatusCode::SEE_OTHER, [(header::LOCATION, url)]).into_response();
            browser.set_cookie(response, COOKIE, &format!("{secret}.{next}"), LIFETIME)
        }
        Err(refusal) => refuse(&browser, &refusal),
    }
}

async fn authorization_url(browser: &Browser, secret: &str) -> Result<String, Refusal> {
    let provider = provider(browser)?;
    let mut url = provider.published().await?.metadata.authorization_endpoint.clone();
    let scopes = provider.settings.scopes.iter().map(String::as_str).filter(|scope| *scope != "openid");
    url.query_pairs_mut().extend_pairs([
        ("response_type", "code"),
        ("client_id", &provider.settings.client_id),
        ("redirect_uri", &browser.links.called(CALLBACK)),
        ("scope", &Vec::from_iter(["openid"].into_iter().chain(scopes)).join(" ")),
        ("state", &derived("state", secret)),
        ("nonce", &derived("nonce", secret)),
        ("code_challenge", &URL_SAFE_NO_PAD.encode(Sha256::digest(derived("verifier", secret)))),
        ("code_challenge_method", "S256"),
    ]);
    Ok(url.into())
}

pub(super) async fn finish(browser: Browser, Query(answer): Query<Return>) -> Response {
    let (secret, next) = browser.cookie(COOKIE).and_then(|value| value.split_once('.')).unwrap_or_default();
    let next =
        URL_SAFE_NO_PAD.decode(next).ok().and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or_default();
    let session_secret = browser.random_secret();
    let signed_in = async {
        let provider = provider(&browser)?;
        let (claims, settings) =
            (vouched_claims(&browser, provider, secret, answer).await?, &provider.settings);
        let session =
            browser.session().filter(|session| next == CONNECT && browser.has_signed_in_recently(session));
        let vouched = ProviderSignIn {
            identity: claims.identity(settings),
            connects: session.and_then(|session| session.user),
            person: claims
                .trusted_email(settings)
                .and_then(|email| person(&browser.api.deps, email, &claims)),
            role: claims.role(settings).map_err(Refusal::Denied)?,
            session: browser.new_session(&session_secret),
        };
        let _permit = browser.api.command_permit()?;
        browser.api.start_session(None, Operation::SignInByProvider(Box::new(vouched))).await
    };
    let response = match signed_in.await {
        Ok(_) => browser.welcome(&session_secret, if next == CONNECT { OWN_PAGE } else { &next }),
        Err(refusal) => refuse(&browser, &refusal),
    };
    browser.set_cookie(response, COOKIE, "", Duration::ZERO)
}

async fn vouched_claims(
    browser: &Browser,
    provider: &Provider,
    secret: &str,
    answer: Return,
) -> Result<Claims, Refusal> {
    let (Return { code, state, iss, error, error_description }, settings) = (answer, &provider.settings);
    if secret.is_empty() || state != derived("state", secret) {
        return Err(Refusal::Denied(format!(
            "this sign-in took too long, or did not begin in this browser at {}",
            browser.links.called("/login")
        )));
    }
    if let Some(error) = error {
        return Err(ProviderError { error, error_description }.refusal());
    }
    if iss.is_some_and(|iss| iss != settings.issuer) {
        return Err(Refusal::Denied("the answer is from another issuer".to_owned()));
    }
    let tokens =
        provider.redeem(&code, &derived("verifier", secret), &browser.links.called(CALLBACK)).await?;
    let header = claims::header(&tokens.id_token).map_err(Refusal::Denied)?;
    let published = provider.published_with(header.kid.as_deref()).await?;
    let mut claims = Claims::verified(&tokens.id_token, &header, &published.keys).map_err(Refusal::Denied)?;
    claims
        .check(settings, &derived("nonce", secret), browser.api.deps.clock.now())
        .map_err(Refusal::Denied)?;
    if claims.is_thin(settings)
        && let Some(more) = provider.user_info(&tokens).await?
    {
        claims.complete(more).map_err(Refusal::Denied)?;
    }
    Ok(claims)
}

/// `None`: that is no address.
fn person(deps: &Deps, email: &str, claims: &Claims) -> Option<NewUser> {
    let (email, key) = (address::email(email).ok()?, deps.keyring.new_user_key(&*deps.ids));
    let name = claims.name.as_deref().map(one_line).filter(|name| !name.trim().is_empty());
    let name = name.as_deref().or(email.split('@').next())?.chars().take(NAME_CHARS_MAX).collect::<String>();
    let time_zone = claims.zoneinfo.as_deref().and_then(|zone| address::time_zone(zone).ok());
    Some(NewUser {
        email: deps.keyring.seal(&key, &email, &*deps.ids).ok()?,
        key,
        name: name.into(),
        role: Role::Observer,
        time_zone: time_zone.as_deref().unwrap_or("UTC").into(),
        job_title: None,
        description: None,
        color: None,
    })
}
