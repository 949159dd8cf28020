//! Single sign-on with OpenID Connect, using the authorization code flow with PKCE.
//!
//! The server stores nothing between the request that starts a sign-in and the provider's callback. The state,
//! nonce and PKCE verifier are derived from a secret in the browser's cookie.

mod claims;
mod provider;
mod settings;
mod teams;

use std::time::Duration;

use axum::extract::Query;
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::{StatusCode, header};
use pd_api::deps::Deps;
use pd_base::address;
use pd_base::details::one_line;
use pd_domain::access::actor::Actor;
use pd_domain::access::sign_in::Identity;
use pd_domain::command::{CommandResult, NewUser, Operation, ProviderSignIn, UserChange};
use pd_domain::user::Role;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use self::claims::Claims;
use self::provider::ProviderError;
use super::browser::{Browser, SignInError};
use super::codes::{NEXT_BYTES_MAX, failure_page};
use crate::{HOME, PROFILE_PAGE};

pub use self::provider::Provider;
pub use self::settings::Settings;

const CALLBACK: &str = "/login/oidc/callback";
/// The prefix of the cookie name. The start of the sign-in's `state` is appended, so that each tab gets a separate
/// cookie.
const COOKIE_PREFIX: &str = "pd_oidc_";
/// Maximum number of unfinished sign-ins per browser.
const COOKIES_MAX: usize = 5;
/// How long a user has to complete the sign-in at the identity provider.
const LIFETIME: Duration = Duration::from_secs(15 * 60);
/// The `max_age` to send when a user must authenticate again. It is half of `RECENT_SIGN_IN`, which leaves the user
/// the other half to finish the action that required a recent sign-in.
const MAX_AGE: Duration = Duration::from_mins(5);
const NAME_CHARS_MAX: usize = 100;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct StartParams {
    next: String,
    /// Whether a signed-in user is linking an SSO account.
    connect: bool,
    /// Whether the user must authenticate again, even if they are signed in at the provider.
    again: bool,
}

/// A sign-in in progress. The browser keeps it in a cookie.
#[derive(Serialize, Deserialize)]
struct Attempt {
    secret: String,
    next: String,
    connect: bool,
    again: bool,
}

impl Attempt {
    fn to_cookie(&self) -> String {
        URL_SAFE_NO_PAD.encode(serde_json::to_vec(self).expect("strings and booleans"))
    }

    fn from_cookie(value: &str) -> Option<Self> {
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(value).ok()?).ok()
    }
}

fn cookie_name(state: &str) -> String {
    COOKIE_PREFIX.chars().chain(state.chars().filter(char::is_ascii_alphanumeric).take(8)).collect()
}

/// Marks the browser as using HTTPS if `public_url` is an HTTPS URL. The provider sends the browser back to
/// `public_url`, so the scheme that a proxy reports for the current request does not matter.
fn at_public_url(mut browser: Browser) -> Browser {
    browser.is_https |= browser.links.external_url("").starts_with("https:");
    browser
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct CallbackParams {
    code: String,
    state: String,
    iss: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

/// Derives the state, nonce or verifier from a sign-in's secret. The result does not reveal the secret.
fn derived(purpose: &str, secret: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(format!("{purpose} {secret}")))
}

fn provider(browser: &Browser) -> Result<&Provider, SignInError> {
    browser
        .app
        .oidc
        .as_deref()
        .ok_or_else(|| SignInError::Denied("SSO is not configured on this server".to_owned()))
}

pub(super) async fn start(browser: Browser, Query(start): Query<StartParams>) -> Response {
    if start.connect && !browser.session().is_some_and(|session| browser.has_signed_in_recently(&session)) {
        return browser.redirect_to_sign_in("again", PROFILE_PAGE);
    }
    let browser = at_public_url(browser);
    let StartParams { next, connect, again } = start;
    let next = if next.starts_with('/') && next.len() <= NEXT_BYTES_MAX { next } else { HOME.to_owned() };
    let attempt = Attempt { secret: browser.random_secret(), next, connect, again };
    let url = match browser.app.counting_failure(browser.client, authorization_url(&browser, &attempt)).await
    {
        Ok(url) => url,
        Err(error) => return failure_page(&browser, &error),
    };
    let mut response = (StatusCode::SEE_OTHER, [(header::LOCATION, url)]).into_response();
    // Remove the oldest unfinished sign-ins to stay within `COOKIES_MAX`. Browsers send the oldest cookie first.
    let unfinished: Vec<_> = browser.cookie_names().filter(|name| name.starts_with(COOKIE_PREFIX)).collect();
    for name in unfinished.iter().rev().skip(COOKIES_MAX - 1).take(COOKIES_MAX) {
        response = browser.remove_cookie(response, name);
    }
    browser.set_cookie(
        response,
        &cookie_name(&derived("state", &attempt.secret)),
        &attempt.to_cookie(),
        LIFETIME,
    )
}

async fn authorization_url(browser: &Browser, attempt: &Attempt) -> Result<String, SignInError> {
    let provider = provider(browser)?;
    let published = provider.published().await?;
    let secret = &attempt.secret;
    let mut url = published.metadata.authorization_endpoint.clone();
    url.query_pairs_mut().extend_pairs([
        ("response_type", "code"),
        ("client_id", &provider.settings.client_id),
        ("redirect_uri", &browser.links.external_url(CALLBACK)),
        ("scope", &published.metadata.scopes_for(&provider.settings).join(" ")),
        ("state", &derived("state", secret)),
        ("nonce", &derived("nonce", secret)),
        ("code_challenge", &URL_SAFE_NO_PAD.encode(Sha256::digest(derived("verifier", secret)))),
        ("code_challenge_method", "S256"),
    ]);
    if attempt.again {
        url.query_pairs_mut().append_pair("max_age", &MAX_AGE.as_secs().to_string());
    }
    Ok(url.into())
}

pub(super) async fn finish(browser: Browser, Query(callback): Query<CallbackParams>) -> Response {
    let browser = at_public_url(browser);
    let cookie = cookie_name(&callback.state);
    let attempt = browser.cookie(&cookie).and_then(Attempt::from_cookie);
    let signed_in = browser.app.counting_failure(browser.client, sign_in(&browser, attempt, callback)).await;
    let response = signed_in.unwrap_or_else(|error| failure_page(&browser, &error));
    browser.remove_cookie(response, &cookie)
}

async fn sign_in(
    browser: &Browser,
    attempt: Option<Attempt>,
    callback: CallbackParams,
) -> Result<Response, SignInError> {
    let provider = provider(browser)?;
    let settings = &provider.settings;
    let Some(attempt) = attempt.filter(|attempt| callback.state == derived("state", &attempt.secret)) else {
        return Err(SignInError::Denied(format!(
            "the sign-in timed out or was not started in this browser at {}",
            browser.links.external_url("/login")
        )));
    };
    let claims = verified_claims(browser, provider, &attempt.secret, callback).await?;
    if attempt.again {
        claims.check_recent(browser.api.deps.clock.now()).map_err(SignInError::Denied)?;
    }
    let _permit = browser.app.command_permit()?;
    let identity = claims.identity(settings);
    let groups = claims.all_groups(settings);
    let role = match claims.role(settings) {
        Ok(role) => role,
        Err(no_group) => {
            demote(&browser.api.deps, &identity).await;
            // Team roles grant permissions too, so they must follow the groups even if the sign-in is denied.
            let linked_user = identity.linked_user(&browser.api.deps.incidents.borrow());
            if let Some(user) = linked_user {
                teams::sync(&browser.api.deps, &settings.teams, user, groups.as_deref()).await;
            }
            return Err(SignInError::Denied(no_group));
        }
    };
    let current =
        browser.session().filter(|session| attempt.connect && browser.has_signed_in_recently(session));
    let session_secret = browser.random_secret();
    let provider_sign_in = ProviderSignIn {
        identity,
        connects: current.and_then(|session| session.user),
        person: claims.trusted_email(settings).and_then(|email| new_user(&browser.api.deps, email, &claims)),
        role,
        session: browser.new_session(&session_secret),
        authenticated_at: claims.authenticated_at(),
    };
    let user =
        browser.app.start_session(None, Operation::SignInByProvider(Box::new(provider_sign_in))).await?;
    teams::sync(&browser.api.deps, &settings.teams, user, groups.as_deref()).await;
    Ok(browser.finish_sign_in(&session_secret, if attempt.connect { PROFILE_PAGE } else { &attempt.next }))
}

/// Makes a user read-only because they are no longer in any mapped SSO group. Otherwise, they could keep using
/// their old role through existing sessions, tokens or sign-in codes.
async fn demote(deps: &Deps, identity: &Identity) {
    let Some((id, role)) = identity.demotion(&deps.incidents.borrow()) else { return };
    let change = Box::new(UserChange { role: Some(role), ..UserChange::default() });
    let reason = match deps.commands.submit(Actor::SERVER, None, Operation::UpdateUser { id, change }).await {
        Ok(CommandResult::Done(_)) => {
            return tracing::warn!(user = %id, ?role, "user is no longer in any mapped SSO group; demoted to a read-only role");
        }
        Ok(CommandResult::Rejected(rejection)) => rejection.to_string(),
        Err(error) => error.to_string(),
    };
    tracing::warn!(user = %id, reason, "user is no longer in any mapped SSO group but could not be demoted");
}

async fn verified_claims(
    browser: &Browser,
    provider: &Provider,
    secret: &str,
    callback: CallbackParams,
) -> Result<Claims, SignInError> {
    let CallbackParams { code, iss, error, error_description, .. } = callback;
    let settings = &provider.settings;
    if let Some(error) = error {
        return Err(ProviderError { error, error_description }.to_sign_in_error());
    }
    if iss.is_some_and(|iss| iss != settings.issuer) {
        return Err(SignInError::Denied("the response came from a different issuer".to_owned()));
    }
    let tokens =
        provider.redeem(&code, &derived("verifier", secret), &browser.links.external_url(CALLBACK)).await?;
    let header = claims::header(&tokens.id_token).map_err(SignInError::Denied)?;
    let published = provider.published_with(header.kid.as_deref()).await?;
    let mut claims =
        Claims::verified(&tokens.id_token, &header, &published.keys).map_err(SignInError::Denied)?;
    claims
        .check(settings, &derived("nonce", secret), browser.api.deps.clock.now())
        .map_err(SignInError::Denied)?;
    let user_info = if claims.needs_user_info(settings) {
        provider.user_info(&tokens).await?
    } else if claims.lacks_email_verified(settings) || claims.lacks_groups(settings) {
        // Only a first sign-in needs `email_verified`, and teams can be synced next time. So ignore a failed request
        // instead of locking out users whose accounts are already linked.
        provider.user_info(&tokens).await.unwrap_or_default()
    } else {
        None
    };
    if let Some(user_info) = user_info {
        claims.complete(user_info).map_err(SignInError::Denied)?;
    }
    Ok(claims)
}

/// Builds a new user from the claims, or returns `None` if `email` is not a valid address.
fn new_user(deps: &Deps, email: &str, claims: &Claims) -> Option<NewUser> {
    let email = address::email(email).ok()?;
    let key = deps.keyring.new_user_key(&*deps.ids);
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
