//! Code shared by the sign-in pages and the authenticated pages: headers, cookies, and the CSRF check for forms.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::{ConnectInfo, FromRequestParts, Request, State as Extract};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::header::{self, HeaderMap, HeaderValue};
use http::{Method, StatusCode, request};
use pd_api::html::{self, Notice};
use pd_api::replies::page::{HOST_PREFIX, SAME_NAME_MAX, SESSION_COOKIE, client_group};
use pd_api::rest::auth::{check_access, find_by_secret, sha256_hex};
use pd_api::rest::body_limit;
use pd_api::rest::context::Api;
use pd_api::rest::error::Error;
use pd_api::rest::links::Links;
use pd_base::error_text::excerpt;
use pd_domain::access::credential::Origin;
use pd_domain::access::sign_in::NewSession;
use pd_domain::access::token::{SessionKind, Token};
use pd_pipeline::keyring::hex;

use super::codes::NEXT_BYTES_MAX;
use super::cookies;
use crate::middleware::error_page;
use crate::{App, HOME};

/// The longest cookie lifetime that browsers accept. The server expires sessions sooner.
const COOKIE_LIFETIME: Duration = Duration::from_hours(400 * 24);
const DESTINATION_COOKIE: &str = "pd-next";
const DESTINATION_LIFETIME: Duration = Duration::from_mins(30);

/// Why a sign-in failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum SignInError {
    #[error("{0}")]
    Denied(String),
    #[error("too many attempts; try again in a minute")]
    TooMany,
    #[error("{0}")]
    Unavailable(String),
}

impl SignInError {
    /// Returns the HTTP status, and logs the error. Rate limit errors are not logged, so that a flood of requests
    /// cannot fill the log.
    pub(crate) fn status(&self) -> StatusCode {
        if *self != Self::TooMany {
            tracing::warn!(reason = %self, "sign-in denied");
        }
        match self {
            Self::Denied(_) => StatusCode::FORBIDDEN,
            Self::TooMany => StatusCode::TOO_MANY_REQUESTS,
            Self::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

/// The browser that is requesting a page.
pub(crate) struct Browser {
    pub(crate) api: Arc<Api>,
    pub(crate) app: Arc<App>,
    pub(crate) links: Links,
    /// The rate limit group that the browser's IP address belongs to.
    pub(crate) client: u64,
    /// Whether the browser uses HTTPS. Behind a proxy, this is a best guess.
    pub(super) is_https: bool,
    headers: HeaderMap,
}

impl FromRequestParts<Arc<Api>> for Browser {
    type Rejection = Error;

    async fn from_request_parts(
        request: &mut request::Parts,
        api: &Arc<Api>,
    ) -> Result<Self, Self::Rejection> {
        let app =
            request.extensions.get().cloned().ok_or_else(|| Error::internal("the app is not attached"))?;
        let peer = request.extensions.get::<ConnectInfo<SocketAddr>>().map(|ConnectInfo(peer)| peer.ip());
        let links = Links::of(&api.deps.settings, &request.uri, &request.headers);
        let headers = request.headers.clone();
        let is_https = links.base().starts_with("https:")
            || headers.get(header::ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"https:"));
        Ok(Self { api: Arc::clone(api), app, links, client: client_group(peer), is_https, headers })
    }
}

impl Browser {
    /// Returns the base URL of pages for this browser.
    fn base(&self) -> &str {
        self.links.base()
    }

    pub(crate) fn root(&self) -> String {
        self.links.root()
    }

    pub(crate) fn header(&self, name: http::HeaderName) -> Option<&HeaderValue> {
        self.headers.get(name)
    }

    /// Redirects to `path`. The location is relative, because a proxy may have changed the scheme and the host.
    pub(crate) fn redirect(&self, path: &str) -> Response {
        let location = format!("{}{path}", self.root());
        (StatusCode::SEE_OTHER, [(header::LOCATION, location.as_bytes())]).into_response()
    }

    /// Redirects to the sign-in page, which then continues to `next`.
    pub(crate) fn redirect_to_sign_in(&self, reason: &str, next: &str) -> Response {
        let query = url::form_urlencoded::Serializer::new(String::new())
            .extend_pairs([("why", reason), ("next", next)])
            .finish();
        self.redirect(&format!("/login?{query}"))
    }

    /// Returns the cookies as (name, value), with `HOST_PREFIX` stripped from the names. Prefixed cookies come
    /// first.
    fn cookies(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = || cookies::parse(&self.headers);
        let prefixed = all().filter_map(|(name, value)| Some((name.strip_prefix(HOST_PREFIX)?, value)));
        // Any site on the same domain can set an unprefixed cookie, so accept unprefixed cookies only if plain HTTP
        // may be in use.
        prefixed.chain(all().filter(|_| !self.base().starts_with("https:")))
    }

    pub(crate) fn cookie(&self, name: &str) -> Option<&str> {
        self.cookies().find(|(found, _)| *found == name).map(|(_, value)| value)
    }

    pub(super) fn cookie_names(&self) -> impl Iterator<Item = &str> {
        self.cookies().map(|(name, _)| name)
    }

    /// Sets a cookie with `SameSite=Lax`. Browsers would not send a `Strict` cookie when following a link in an
    /// email or the identity provider's redirect.
    pub(crate) fn set_cookie(
        &self,
        response: Response,
        name: &str,
        value: &str,
        lifetime: Duration,
    ) -> Response {
        with_cookie(response, self.is_https, name, value, lifetime)
    }

    pub(crate) fn remove_cookie(&self, mut response: Response, name: &str) -> Response {
        for is_secure in [true, false] {
            let full_name = format!("{}{name}", if is_secure { HOST_PREFIX } else { "" });
            if cookies::parse(&self.headers).any(|(found, _)| found == full_name) {
                response = with_cookie(response, is_secure, name, "", Duration::ZERO);
            }
        }
        response
    }

    pub(crate) fn session(&self) -> Option<Arc<Token>> {
        self.known_session()
            .filter(|session| session.is_valid(&self.api.deps.incidents.borrow(), self.api.deps.clock.now()))
    }

    /// Returns the browser's session, even if it has expired.
    fn known_session(&self) -> Option<Arc<Token>> {
        let state = self.api.deps.incidents.borrow().clone();
        let sessions = || state.tokens.values().filter(|token| token.session == Some(SessionKind::Browser));
        // Try several cookies, because another site on the same domain may set a cookie with the same name.
        let mut candidates = self.cookies().filter(|(name, _)| *name == SESSION_COOKIE).take(SAME_NAME_MAX);
        candidates.find_map(|(_, secret)| find_by_secret(sessions(), secret, |token| &token.sha256)).cloned()
    }

    pub(crate) fn has_signed_in_recently(&self, session: &Token) -> bool {
        !Origin::of(session).is_stale(self.api.deps.clock.now())
    }

    pub(crate) fn random_secret(&self) -> String {
        let mut bytes = [0; 32];
        self.api.deps.ids.fill(&mut bytes);
        hex(&bytes)
    }

    /// Builds a new session from this secret. The session's label names the browser and operating system.
    pub(crate) fn new_session(&self, secret: &str) -> NewSession {
        let agent =
            self.headers.get(header::USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default();
        // Order matters: a user agent string can also contain the names that come later in this list.
        let browser = ["Edg", "Firefox", "Chrome", "Safari"].into_iter().find(|name| agent.contains(name));
        let browser = browser.map_or("a browser", |name| if name == "Edg" { "Edge" } else { name });
        let system = ["iPhone", "iPad", "Android", "Windows", "Macintosh", "Linux"]
            .into_iter()
            .find(|name| agent.contains(name));
        let label = system.map_or_else(|| browser.to_owned(), |system| format!("{browser} on {system}"));
        NewSession {
            kind: SessionKind::Browser,
            sha256: sha256_hex(secret).into(),
            label: label.into(),
            replaces: self.known_session().map(|session| session.id),
        }
    }

    /// Sets the session cookie, and redirects to `next` if that is a path on this server.
    pub(crate) fn finish_sign_in(&self, secret: &str, next: &str) -> Response {
        let redirect = self
            .remove_cookie(self.redirect(if is_local_path(next) { next } else { HOME }), DESTINATION_COOKIE);
        self.set_cookie(redirect, SESSION_COOKIE, secret, COOKIE_LIFETIME)
    }

    /// Remembers where a sign-in should end. An emailed link cannot carry that, and neither can a failed SSO attempt.
    pub(super) fn remember_destination(&self, response: Response, next: &str) -> Response {
        if next == HOME || !is_local_path(next) {
            return response;
        }
        self.set_cookie(response, DESTINATION_COOKIE, &URL_SAFE_NO_PAD.encode(next), DESTINATION_LIFETIME)
    }

    /// Returns `next`, or the remembered destination if it is empty.
    pub(super) fn destination(&self, next: &str) -> Option<String> {
        if !next.is_empty() {
            return Some(next.to_owned());
        }
        String::from_utf8(URL_SAFE_NO_PAD.decode(self.cookie(DESTINATION_COOKIE)?).ok()?).ok()
    }

    pub(crate) fn forget_session(&self, response: Response) -> Response {
        self.remove_cookie(response, SESSION_COOKIE)
    }

    /// Whether the request is same-origin. Browsers send `Sec-Fetch-Site` only over HTTPS or to localhost, so this
    /// falls back to the `Origin` header.
    fn is_same_origin(&self) -> bool {
        match self.headers.get("sec-fetch-site") {
            Some(site) => site == "same-origin",
            None => self.is_sent_from(self.base()) || self.is_sent_from(&self.links.external_url("")),
        }
    }

    fn is_sent_from(&self, url: &str) -> bool {
        let own = url::Url::parse(url).map(|url| url.origin().ascii_serialization());
        self.headers.get(header::ORIGIN).is_some_and(|sent| own.is_ok_and(|own| *sent == *own))
    }

    /// Returns an explanation if the form's origin differs from the server's public URL.
    pub(super) fn address_mismatch(&self) -> Option<String> {
        let public = self.links.external_url("");
        let sent_from = self.headers.get(header::ORIGIN)?.to_str().ok().filter(|origin| *origin != "null")?;
        (!self.is_sent_from(&public)).then(|| {
            format!(
                "This form was sent from {}, but pd's address is {public}. If pd is behind a reverse proxy, set \
                 `public_url` to the proxy's address.",
                excerpt(sent_from)
            )
        })
    }
}

/// Browsers treat a backslash as a slash and ignore tabs and line breaks, so any of them could lead to another host.
fn is_local_path(path: &str) -> bool {
    let is_plain = path.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    is_plain && path.starts_with('/') && !path.starts_with("//") && path.len() <= NEXT_BYTES_MAX
}

fn with_cookie(
    mut response: Response,
    is_secure: bool,
    name: &str,
    value: &str,
    lifetime: Duration,
) -> Response {
    let (prefix, secure) = if is_secure { (HOST_PREFIX, "; Secure") } else { ("", "") };
    let seconds = lifetime.as_secs();
    let cookie = format!("{prefix}{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
    if let Ok(cookie) = HeaderValue::from_str(&cookie) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
    response
}

pub(crate) fn render(status: StatusCode, page: &impl Template) -> Response {
    match html::render(page) {
        Ok(html) => (status, Html(html)).into_response(),
        Err(error) => Error::internal(error).into_response(),
    }
}

/// Middleware that adds security headers to every page and rejects cross-origin form submissions.
pub(crate) async fn guard(browser: Browser, request: Request, next: Next) -> Response {
    // With a `no-referrer` policy, browsers would not reveal a form's origin.
    let headers = crate::assets::page_headers("same-origin");
    if matches!(*request.method(), Method::GET | Method::HEAD) || browser.is_same_origin() {
        return (headers, next.run(request).await).into_response();
    }
    let hint = browser.address_mismatch().unwrap_or_default();
    let text = format!("Nothing was done: this form did not come from this server's address. {hint}");
    (StatusCode::FORBIDDEN, headers, text).into_response()
}

/// Middleware that requires a valid session with the access level that the route declares.
pub(crate) async fn require_session(
    Extract(api): Extract<Arc<Api>>,
    browser: Browser,
    mut request: Request,
    next: Next,
) -> Response {
    let Some(token) = browser.session() else {
        let return_to = request
            .uri()
            .path_and_query()
            .filter(|target| request.method() == Method::GET && target.path() != HOME.trim_end_matches('/'))
            .map_or(HOME, |target| target.as_str());
        return match browser.cookie(SESSION_COOKIE) {
            None => browser.redirect_to_sign_in("", return_to),
            Some(_) if browser.app.attempt(browser.client).is_err() => {
                super::codes::failure_page(&browser, &SignInError::TooMany)
            }
            // The session may be newer than this server's state. Keep it, because nobody can sign in now.
            Some(_) if api.deps.incidents.borrow().outages.is_local() => {
                let text = "This server cannot verify your session while the database is down. Nothing was changed. \
                    Try again, or use the link in your notification.";
                html::notice(StatusCode::SERVICE_UNAVAILABLE, &Notice::new("Temporarily unavailable", text))
                    .into_response()
            }
            Some(_) => browser.forget_session(browser.redirect_to_sign_in("ended", return_to)),
        };
    };
    api.deps.token_uses.note(token.id, api.deps.clock.now());
    let state = api.deps.incidents.borrow().clone();
    let route = match check_access(&browser.app.pages, &state, &token, &request, api.deps.clock.now()) {
        Ok(route) => route,
        Err(error) => return error_page(&browser, &error),
    };
    let access = token.access(&state);
    request.extensions_mut().insert(token);
    request.extensions_mut().insert(route);
    let response = body_limit::run(&api, route.body_limit, access, request, next).await;
    response.unwrap_or_else(|error| error_page(&browser, &error))
}
