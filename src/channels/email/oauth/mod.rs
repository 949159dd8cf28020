//! OAuth 2.0 access tokens for SMTP. A token is requested when an email needs one, then cached and renewed before
//! it expires.
//!
//! Secret files are read on every token request, so a rotated secret takes effect without a restart.

mod service_account;
mod settings;

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::SharedClock;
use pd_base::ids::{Ids as _, SystemIds};
use reqwest::StatusCode;
use serde_json::Value;
use tokio::sync::Mutex;

use self::service_account::ServiceAccount;
use self::settings::Grant;
pub use self::settings::OAuthSettings;
use crate::provider_client::{ProviderClient, ProviderResponse};
use crate::{Proxy, read_secret};

/// How long before its expiry a token is renewed. Renewing early keeps a short outage of the authorization server
/// from blocking email.
const RENEW_AHEAD: Duration = Duration::from_secs(300);
/// The token lifetime to assume if the authorization server does not specify one.
const LIFETIME_DEFAULT: Duration = Duration::from_secs(3600);
const LIFETIME_MAX: Duration = Duration::from_secs(24 * 3600);
/// Backoff between failed token requests.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(30));
/// Minimum interval between discarding one token and the next. If a relay rejects every token, this limits token
/// requests to one per interval.
const DISCARD_INTERVAL: Duration = Duration::from_secs(30);

/// Why an access token could not be obtained.
#[derive(Clone, Debug)]
pub(super) enum TokenError {
    /// The request will keep failing until an administrator changes the configuration.
    Rejected(String),
    /// The authorization server is unavailable, but may recover.
    Unavailable(String),
}

/// Provides access tokens for one mailbox. Shared by all relays.
pub struct TokenSource {
    settings: OAuthSettings,
    user: String,
    client: ProviderClient,
    clock: SharedClock,
    /// Stays locked during a token request, so that concurrent sends share the result of one request.
    cache: Mutex<Cache>,
}

/// The cached token and retry state. All times are from the monotonic clock.
struct Cache {
    token: Option<Token>,
    /// The last request's error, and when the next request may be made.
    failure: Option<(TokenError, Duration)>,
    backoff: Backoff,
    discarded_at: Option<Duration>,
    unsaved: Option<UnsavedRefreshToken>,
}

struct Token {
    value: Arc<str>,
    renew_at: Duration,
    expires_at: Duration,
}

/// A new refresh token that could not be written to its file.
struct UnsavedRefreshToken {
    /// The old refresh token, which is still in the file. If the file no longer contains this value, an
    /// administrator has supplied a new token.
    replaces: String,
    value: String,
}

impl fmt::Debug for TokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenSource").field("settings", &self.settings).finish_non_exhaustive()
    }
}

impl TokenSource {
    /// Creates a token source. `timeout` applies to each request. The secret files are checked here, so that an
    /// unusable file is reported at startup.
    pub(super) fn new(
        settings: OAuthSettings,
        user: String,
        timeout: Duration,
        proxy: &Proxy,
        clock: SharedClock,
    ) -> Result<Self, String> {
        let client = ProviderClient::new(timeout, proxy, Arc::clone(&clock))?;
        let cache = Cache { token: None, failure: None, backoff: BACKOFF, discarded_at: None, unsaved: None };
        let source = Self { settings, user, client, clock, cache: Mutex::new(cache) };
        source.form(None)?;
        Ok(source)
    }

    pub(super) async fn access_token(&self) -> Result<Arc<str>, TokenError> {
        let mut cache = self.cache.lock().await;
        let now = self.clock.monotonic();
        if let Some(token) = cache.token.as_ref().filter(|token| now < token.renew_at) {
            return Ok(Arc::clone(&token.value));
        }
        let renewed = match &cache.failure {
            Some((error, retry_at)) if now < *retry_at => Err(error.clone()),
            _ => self.renew(&mut cache).await,
        };
        // If renewal failed, keep using the old token until it expires.
        renewed.or_else(|error| {
            let valid = cache.token.as_ref().filter(|token| self.clock.monotonic() < token.expires_at);
            valid.map(|token| Arc::clone(&token.value)).ok_or(error)
        })
    }

    /// Discards a token that a relay has rejected. Returns whether the caller should retry with a new token.
    pub(super) async fn discard(&self, rejected: &str) -> bool {
        let mut cache = self.cache.lock().await;
        if cache.token.as_ref().is_none_or(|token| *token.value != *rejected) {
            // A concurrent send has already discarded this token.
            return true;
        }
        let now = self.clock.monotonic();
        if cache.discarded_at.is_some_and(|at| now < at + DISCARD_INTERVAL) {
            return false;
        }
        cache.token = None;
        cache.discarded_at = Some(now);
        true
    }

    async fn renew(&self, cache: &mut Cache) -> Result<Arc<str>, TokenError> {
        match self.request(&mut cache.unsaved).await {
            Ok(token) => {
                let value = Arc::clone(&token.value);
                cache.token = Some(token);
                cache.failure = None;
                cache.backoff.reset();
                Ok(value)
            }
            Err(error) => {
                let (TokenError::Rejected(reason) | TokenError::Unavailable(reason)) = &error;
                tracing::warn!(reason = %crate::text::reason(reason, ""), "cannot get an OAuth token for SMTP");
                let half = cache.backoff.next_limit() / 2;
                cache.failure = Some((error.clone(), self.clock.monotonic() + half + SystemIds.jitter(half)));
                Err(error)
            }
        }
    }

    async fn request(&self, unsaved: &mut Option<UnsavedRefreshToken>) -> Result<Token, TokenError> {
        let (form, stored_refresh_token) = self.form(unsaved.as_ref()).map_err(TokenError::Rejected)?;
        let fields: Vec<(&str, &str)> = form.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let requested_at = self.clock.monotonic();
        let sent = self.client.post_form(self.settings.token_url.clone(), &fields, |request| request).await;
        let response = sent.map_err(|outcome| TokenError::Unavailable(outcome.into_text()))?;
        if !response.status.is_success() {
            return Err(parse_error(&response));
        }
        let body = response.json();
        if let Grant::RefreshToken { token_file, .. } = &self.settings.grant
            && let Some(stored) = stored_refresh_token
            && let Some(issued) = body["refresh_token"].as_str().filter(|issued| !issued.is_empty())
        {
            *unsaved = save_refresh_token(token_file, stored, issued, unsaved.is_some());
        }
        parse_token(&body, requested_at)
    }

    /// Returns the form fields for a token request, along with the refresh token as stored in its file.
    fn form(&self, unsaved: Option<&UnsavedRefreshToken>) -> Result<(Form, Option<String>), String> {
        let mut form = Form::new();
        let mut stored_refresh_token = None;
        match &self.settings.grant {
            Grant::ClientCredentials { client_id, secret_file } => {
                form.push(("grant_type", "client_credentials".to_owned()));
                form.push(("client_id", client_id.clone()));
                form.push(("client_secret", read_secret(secret_file)?));
            }
            Grant::RefreshToken { client_id, secret_file, token_file } => {
                form.push(("grant_type", "refresh_token".to_owned()));
                form.push(("client_id", client_id.clone()));
                if let Some(secret_file) = secret_file {
                    form.push(("client_secret", read_secret(secret_file)?));
                }
                let stored = read_secret(token_file)?;
                let newer = unsaved.filter(|unsaved| unsaved.replaces == stored);
                form.push(("refresh_token", newer.map_or(&stored, |newer| &newer.value).clone()));
                stored_refresh_token = Some(stored);
            }
            Grant::ServiceAccount { key_file } => {
                let assertion = ServiceAccount::read(key_file)?.assertion(
                    &self.settings,
                    &self.user,
                    self.clock.now(),
                )?;
                form.push(("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer".to_owned()));
                form.push(("assertion", assertion));
                // The scope is in the assertion.
                return Ok((form, None));
            }
        }
        if let Some(scope) = &self.settings.scope {
            form.push(("scope", scope.clone()));
        }
        Ok((form, stored_refresh_token))
    }
}

type Form = Vec<(&'static str, String)>;

/// Saves a newly issued refresh token to its file. If that fails, returns the token for the caller to keep in
/// memory.
///
/// Microsoft issues a new refresh token with each access token, and the old refresh token in the file expires after
/// 90 days.
fn save_refresh_token(
    file: &Path,
    stored: String,
    issued: &str,
    has_warned: bool,
) -> Option<UnsavedRefreshToken> {
    if issued == stored {
        return None;
    }
    let error = pd_base::disk::replace(file, format!("{issued}\n").as_bytes()).err()?;
    if !has_warned {
        tracing::warn!(
            file = %file.display(),
            %error,
            "cannot save the new OAuth refresh token; the saved one may no longer work after a restart"
        );
    }
    Some(UnsavedRefreshToken { replaces: stored, value: issued.to_owned() })
}

/// Parses a successful response (RFC 6749, section 5.1).
fn parse_token(body: &Value, requested_at: Duration) -> Result<Token, TokenError> {
    let Some(value) = body["access_token"].as_str().filter(|value| !value.is_empty()) else {
        return Err(TokenError::Rejected("the token endpoint's response has no `access_token`".to_owned()));
    };
    // Some servers send the number as a string.
    let seconds = body["expires_in"].as_u64().or_else(|| body["expires_in"].as_str()?.parse().ok());
    let lifetime = seconds.map_or(LIFETIME_DEFAULT, Duration::from_secs).min(LIFETIME_MAX);
    let expires_at = requested_at + lifetime;
    Ok(Token { value: value.into(), renew_at: expires_at - RENEW_AHEAD.min(lifetime / 2), expires_at })
}

/// Parses an error response (RFC 6749, section 5.2).
fn parse_error(response: &ProviderResponse) -> TokenError {
    let body = response.json();
    let mut parts = vec![format!("the token endpoint returned {}", response.status.as_u16())];
    parts.extend(
        ["error", "error_description"].iter().filter_map(|key| body[*key].as_str()).map(str::to_owned),
    );
    let reason = parts.join(": ");
    let may_recover = response.status.is_server_error()
        || matches!(response.status, StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT);
    if may_recover { TokenError::Unavailable(reason) } else { TokenError::Rejected(reason) }
}
