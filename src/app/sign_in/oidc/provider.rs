//! The HTTP client for the identity provider, with a cache of its metadata and signing keys.

use std::sync::Arc;
use std::time::Duration;

use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use pd_base::clock::{SharedClock, within};
use pd_base::details::one_line;
use pd_base::mutex::Mutex;
use pd_channels::http_client::causes;
use pd_channels::{Proxy, read_secret};
use reqwest::{Client, RequestBuilder, redirect};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::sync::Semaphore;
use url::{Url, form_urlencoded};

use super::claims::Claims;
use super::settings::{Settings, is_safe};
use crate::sign_in::browser::SignInError;

const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
const REQUESTS_MAX: usize = 16;
const RELOAD_EVERY: Duration = Duration::from_hours(1);
/// Minimum interval between early reloads of the signing keys. Providers rotate keys without notice, so a token
/// signed with an unknown key triggers a reload before the cache expires.
const RELOAD_EARLY_EVERY: Duration = Duration::from_secs(5 * 60);

pub struct Provider {
    pub(super) settings: Settings,
    secret: Option<String>,
    client: Client,
    clock: SharedClock,
    requests: Semaphore,
    /// Locked only briefly to copy values, and never across an await.
    cache: Mutex<Cache>,
}

#[derive(Clone, Default)]
struct Cache {
    /// The cached value, and the monotonic time at which it is due to be reloaded.
    published: Option<(Arc<Published>, Duration)>,
    reloaded_early_at: Option<Duration>,
}

/// The provider's discovery document and keys.
pub(super) struct Published {
    pub(super) metadata: Metadata,
    /// The signing keys. Encryption keys are omitted.
    pub(super) keys: Vec<Jwk>,
}

#[derive(Deserialize)]
pub(super) struct Metadata {
    issuer: String,
    pub(super) authorization_endpoint: Url,
    token_endpoint: Url,
    jwks_uri: Url,
    userinfo_endpoint: Option<Url>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    scopes_supported: Option<Vec<String>>,
}

impl Metadata {
    pub(super) fn scopes_for<'a>(&self, settings: &'a Settings) -> Vec<&'a str> {
        let mut scopes = vec!["openid"];
        scopes.extend(settings.scopes.iter().map(String::as_str).filter(|scope| *scope != "openid"));
        // Request the `groups` scope only if the provider advertises it. Dex and Okta send no groups without it,
        // but other providers reject unknown scopes.
        let is_supported = self.scopes_supported.iter().flatten().any(|scope| scope == "groups");
        if is_supported && settings.uses_groups() && !scopes.contains(&"groups") {
            scopes.push("groups");
        }
        scopes
    }
}

#[derive(Deserialize)]
pub(super) struct Tokens {
    pub(super) id_token: String,
    access_token: Option<String>,
}

impl Provider {
    /// Creates the client without contacting the provider, so that the server can start while the provider is down.
    ///
    /// # Errors
    /// Returns an error if the client secret or the system's certificates cannot be read.
    pub fn new(settings: Settings, proxy: &Proxy, clock: SharedClock) -> Result<Self, String> {
        let secret = settings.client_secret_file.as_deref().map(read_secret).transpose()?;
        let client =
            proxy.client_builder().redirect(redirect::Policy::none()).pool_max_idle_per_host(0).build();
        let client = client.map_err(|error| causes(&error))?;
        Ok(Self {
            settings,
            secret,
            client,
            clock,
            requests: Semaphore::new(REQUESTS_MAX),
            cache: Mutex::default(),
        })
    }

    pub(crate) fn name(&self) -> &str {
        &self.settings.name
    }

    /// Returns the provider's metadata and keys. Falls back to the stale cached copy while the provider is
    /// unavailable.
    pub(super) async fn published(&self) -> Result<Arc<Published>, SignInError> {
        let cached = self.cache.lock().published.clone();
        match cached {
            Some((cached, due)) if self.clock.monotonic() < due => Ok(cached),
            Some((cached, _)) => Ok(self.load().await.unwrap_or(cached)),
            None => self.load().await,
        }
    }

    /// Like `published`, but reloads the keys if no cached key has the ID `key_id`.
    pub(super) async fn published_with(&self, key_id: Option<&str>) -> Result<Arc<Published>, SignInError> {
        let cached = self.published().await?;
        let now = self.clock.monotonic();
        let is_known = cached.keys.iter().any(|key| key.common.key_id.as_deref() == key_id);
        if is_known || self.cache.lock().reloaded_early_at.is_some_and(|at| now < at + RELOAD_EARLY_EVERY) {
            return Ok(cached);
        }
        self.cache.lock().reloaded_early_at = Some(now);
        Ok(self.load().await.unwrap_or(cached))
    }

    async fn load(&self) -> Result<Arc<Published>, SignInError> {
        #[derive(Deserialize)]
        struct KeySet {
            /// The keys are parsed individually, so that a key of an unknown type does not invalidate the others.
            keys: Vec<serde_json::Value>,
        }
        let issuer = &self.settings.issuer;
        let address = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let metadata: Metadata = self.fetch(self.client.get(address)).await?;
        if metadata.issuer != *issuer {
            let reported = &metadata.issuer;
            return Err(SignInError::Unavailable(format!(
                "the identity provider reports its issuer as `{reported}`, but `issuer` in [oidc] is `{issuer}`"
            )));
        }
        if ![&metadata.authorization_endpoint, &metadata.token_endpoint, &metadata.jwks_uri]
            .into_iter()
            .chain(&metadata.userinfo_endpoint)
            .all(is_safe)
        {
            return Err(SignInError::Unavailable(
                "the identity provider advertises a non-HTTPS endpoint".to_owned(),
            ));
        }
        let KeySet { keys } = self.fetch(self.client.get(metadata.jwks_uri.clone())).await?;
        let keys = keys.into_iter().filter_map(|key| serde_json::from_value::<Jwk>(key).ok());
        let keys = keys
            .filter(|key| {
                key.common.public_key_use.as_ref().is_none_or(|key_use| *key_use == PublicKeyUse::Signature)
            })
            .collect();
        let published = Arc::new(Published { metadata, keys });
        self.cache.lock().published = Some((Arc::clone(&published), self.clock.monotonic() + RELOAD_EVERY));
        Ok(published)
    }

    pub(super) async fn redeem(
        &self,
        code: &str,
        verifier: &str,
        redirect_uri: &str,
    ) -> Result<Tokens, SignInError> {
        let published = self.published().await?;
        let id = &self.settings.client_id;
        let mut request = self.client.post(published.metadata.token_endpoint.clone());
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", verifier),
            ("redirect_uri", redirect_uri),
        ];
        let methods = published.metadata.token_endpoint_auth_methods_supported.as_ref();
        match &self.secret {
            Some(secret)
                if methods.is_none_or(|all| all.iter().any(|method| method == "client_secret_basic")) =>
            {
                let encoded =
                    |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
                request = request.basic_auth(encoded(id), Some(encoded(secret)));
            }
            Some(secret) => form.extend([("client_id", id.as_str()), ("client_secret", secret)]),
            None => form.push(("client_id", id)),
        }
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        self.fetch(request.header(http::header::CONTENT_TYPE, "application/x-www-form-urlencoded").body(body))
            .await
    }

    /// Fetches the user's claims, or returns `None` if the provider has no userinfo endpoint.
    pub(super) async fn user_info(&self, tokens: &Tokens) -> Result<Option<Claims>, SignInError> {
        let Some((url, token)) =
            self.published().await?.metadata.userinfo_endpoint.clone().zip(tokens.access_token.as_ref())
        else {
            return Ok(None);
        };
        self.fetch(self.client.get(url).bearer_auth(token)).await.map(Some)
    }

    async fn fetch<T: DeserializeOwned>(&self, request: RequestBuilder) -> Result<T, SignInError> {
        let _permit = self.requests.try_acquire().map_err(|_| SignInError::TooMany)?;
        let unavailable = |reason: String| {
            SignInError::Unavailable(format!(
                "{} is unavailable ({reason}); sign in with a code instead",
                self.name()
            ))
        };
        let read = async {
            let mut response = request.header(http::header::ACCEPT, "application/json").send().await?;
            let mut body = Vec::new();
            while body.len() <= RESPONSE_BYTES_MAX
                && let Some(chunk) = response.chunk().await?
            {
                body.extend(chunk);
            }
            Ok::<_, reqwest::Error>((response.status(), body))
        };
        let result = within(&*self.clock, TIMEOUT, read)
            .await
            .ok_or_else(|| unavailable(format!("no response within {} s", TIMEOUT.as_secs())))?;
        let (status, body) = result.map_err(|error| unavailable(causes(&error.without_url())))?;
        match serde_json::from_slice::<ProviderError>(&body) {
            _ if status.is_success() => serde_json::from_slice(&body)
                .map_err(|error| unavailable(format!("invalid response: {error}"))),
            Ok(error) if status.is_client_error() => Err(error.to_sign_in_error()),
            _ => Err(unavailable(format!("HTTP {status}"))),
        }
    }
}

/// An OAuth error response.
#[derive(Deserialize)]
pub(super) struct ProviderError {
    pub(super) error: String,
    pub(super) error_description: Option<String>,
}

impl ProviderError {
    pub(super) fn to_sign_in_error(&self) -> SignInError {
        let more = self.error_description.as_ref().map(|text| format!(": {text}")).unwrap_or_default();
        let message: String = one_line(&format!("{}{more}", self.error)).chars().take(300).collect();
        SignInError::Denied(format!("the identity provider rejected the request ({message})"))
    }
}
