//! What the pages for signing in and of sessions share: headers, cookies, and the check where a form comes from.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::{ConnectInfo, FromRequestParts, Request, State as Extract};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Response};
use http::header::{self, HeaderMap, HeaderValue};
use http::{Method, StatusCode, request};
use pd_domain::sign_in::NewSession;
use pd_domain::token::{SessionKind, Token};
use pd_pipeline::keyring::hex;

use crate::answers::page::client_group;
use crate::app::{HOME, error_page};
use crate::html::{self, Reached};
use crate::rest::auth::{check_access, find_by_secret, sha256_hex};
use crate::rest::context::Api;
use crate::rest::error::Error;
use crate::rest::links::Links;

const SESSION_COOKIE: &str = "pd";
/// The most that browsers keep; the server ends sessions earlier.
const COOKIE_LIFETIME: Duration = Duration::from_hours(400 * 24);
/// What gives lasting access needs a sign-in within this time, so that a browser that was left open does not suffice.
const RECENT: Duration = Duration::from_secs(10 * 60);

/// Why somebody is not signed in.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("{0}")]
    Denied(String),
    #[error("there were too many attempts; try again in a minute")]
    TooMany,
    #[error("{0}")]
    Unavailable(String),
}

impl Refusal {
    /// Also logs it, unless that would let a flood fill the log.
    pub(crate) fn status(&self) -> StatusCode {
        if *self != Self::TooMany {
            tracing::warn!(reason = %self, "sign-in refused");
        }
        match self {
            Self::Denied(_) => StatusCode::FORBIDDEN,
            Self::TooMany => StatusCode::TOO_MANY_REQUESTS,
            Self::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

/// Who asks for a page.
pub(crate) struct Browser {
    pub(crate) api: Arc<Api>,
    pub(crate) links: Links,
    /// The group of its address.
    pub(crate) client: u64,
    headers: HeaderMap,
}

impl FromRequestParts<Arc<Api>> for Browser {
    type Rejection = std::convert::Infallible;

    async fn from_request_parts(
        request: &mut request::Parts,
        api: &Arc<Api>,
    ) -> Result<Self, Self::Rejection> {
        let peer = request.extensions.get::<ConnectInfo<SocketAddr>>().map(|ConnectInfo(peer)| peer.ip());
        let links = Links::of(&api.deps.settings, &request.uri, &request.headers);
        Ok(Self { api: Arc::clone(api), links, client: client_group(peer), headers: request.headers.clone() })
    }
}

impl Browser {
    /// What the URLs of pages begin with for this browser.
    pub(crate) fn base(&self) -> &str {
        self.links.base()
    }

    /// The path of that, without a slash at the end.
    pub(crate) fn root(&self) -> String {
        url::Url::parse(self.base())
            .map(|url| url.path().trim_end_matches('/').to_owned())
            .unwrap_or_default()
    }

    pub(crate) fn header(&self, name: http::HeaderName) -> Option<&HeaderValue> {
        self.headers.get(name)
    }

    pub(crate) fn redirect(&self, path: &str) -> Response {
        (StatusCode::SEE_OTHER, [(header::LOCATION, format!("{}{path}", self.base()))]).into_response()
    }

    /// Leads to the page for signing in, and from there to `next`.
    pub(crate) fn ask_to_sign_in(&self, why: &str, next: &str) -> Response {
        let query = url::form_urlencoded::Serializer::new(String::new())
            .extend_pairs([("why", why), ("next", next)])
            .finish();
        self.redirect(&format!("/login?{query}"))
    }

    /// With the prefix, browsers take the cookie only from this very host, and only over HTTPS.
    fn cookie_name(&self, name: &str) -> (String, &'static str) {
        if self.base().starts_with("https:") {
            (format!("__Host-{name}"), "; Secure")
        } else {
            (name.to_owned(), "")
        }
    }

    pub(crate) fn cookie(&self, name: &str) -> Option<&str> {
        let (name, _) = self.cookie_name(name);
        let all = self.headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
        all.flat_map(|value| value.split(';'))
            .find_map(|cookie| cookie.trim().strip_prefix(&name)?.strip_prefix('='))
    }

    /// `Lax`, since links in mails and the identity provider's redirect bring no stricter ones.
    pub(crate) fn set_cookie(
        &self,
        mut response: Response,
        name: &str,
        value: &str,
        lifetime: Duration,
    ) -> Response {
        let ((name, secure), seconds) = (self.cookie_name(name), lifetime.as_secs());
        let cookie = format!("{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
        if let Ok(cookie) = HeaderValue::from_str(&cookie) {
            response.headers_mut().append(header::SET_COOKIE, cookie);
        }
        response
    }

    pub(crate) fn session(&self) -> Option<Arc<Token>> {
        self.known_session()
            .filter(|it| it.is_valid(&self.api.deps.incidents.borrow(), self.api.deps.clock.now()))
    }

    /// Also one that has ended by its age.
    fn known_session(&self) -> Option<Arc<Token>> {
        let state = self.api.deps.incidents.borrow().clone();
        let sessions = state.tokens.values().filter(|token| token.session == Some(SessionKind::Browser));
        find_by_secret(sessions, self.cookie(SESSION_COOKIE)?, |token| &token.sha256).cloned()
    }

    pub(crate) fn has_signed_in_recently(&self, session: &Token) -> bool {
        self.api.deps.clock.now().since(session.created_at) < RECENT
    }

    pub(crate) fn random_secret(&self) -> String {
        let mut bytes = [0; 32];
        self.api.deps.ids.fill(&mut bytes);
        hex(&bytes)
    }

    /// A session with this secret, named after the browser.
    pub(crate) fn new_session(&self, secret: &str) -> NewSession {
        let agent =
            self.headers.get(header::USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default();
        // Each names those after it, too.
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
            replaces: self.known_session().map(|it| it.id),
        }
    }

    /// Gives the browser its session, and leads to `next` if that is a page of this server.
    pub(crate) fn welcome(&self, secret: &str, next: &str) -> Response {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "/?=-_&%+".contains(c);
        let is_own = next.starts_with('/') && !next.starts_with("//") && next.chars().all(is_plain);
        self.set_cookie(
            self.redirect(if is_own { next } else { HOME }),
            SESSION_COOKIE,
            secret,
            COOKIE_LIFETIME,
        )
    }

    pub(crate) fn forget_session(&self, response: Response) -> Response {
        self.set_cookie(response, SESSION_COOKIE, "", Duration::ZERO)
    }

    /// Browsers send `Sec-Fetch-Site` only over HTTPS and to this machine.
    fn is_own_form(&self) -> bool {
        let origin = url::Url::parse(self.base()).map(|url| url.origin().ascii_serialization());
        match self.headers.get("sec-fetch-site") {
            Some(site) => site == "same-origin",
            None => {
                self.headers.get(header::ORIGIN).is_some_and(|sent| origin.is_ok_and(|own| *sent == *own))
            }
        }
    }
}

pub(crate) fn render(status: StatusCode, page: &impl Template) -> Response {
    match html::render(page) {
        Ok(html) => (status, Html(html)).into_response(),
        Err(error) => Error::internal(error).into_response(),
    }
}

/// Middleware of all these pages.
pub(crate) async fn guard(browser: Browser, request: Request, next: Next) -> Response {
    if matches!(*request.method(), Method::GET | Method::HEAD) || browser.is_own_form() {
        return (Reached::BySession.headers(), next.run(request).await).into_response();
    }
    (
        StatusCode::FORBIDDEN,
        Reached::BySession.headers(),
        "Nothing was done: this form is not from a page of this server.",
    )
        .into_response()
}

/// Middleware that checks the session, and the access that the page declares.
pub(crate) async fn require_session(
    Extract(api): Extract<Arc<Api>>,
    browser: Browser,
    mut request: Request,
    next: Next,
) -> Response {
    let Some(token) = browser.session() else {
        let wanted = request
            .uri()
            .path_and_query()
            .filter(|it| request.method() == Method::GET && it.path() != HOME.trim_end_matches('/'))
            .map_or(HOME, |it| it.as_str());
        return match browser.cookie(SESSION_COOKIE) {
            None => browser.ask_to_sign_in("", wanted),
            Some(_) if api.attempt(browser.client).is_err() => {
                super::codes::refuse(&browser, &Refusal::TooMany)
            }
            Some(_) => browser.forget_session(browser.ask_to_sign_in("ended", wanted)),
        };
    };
    api.deps.token_uses.note(token.id, api.deps.clock.now());
    let state = api.deps.incidents.borrow().clone();
    let route = match check_access(&api.pages, &state, &token, &request, api.deps.clock.now()) {
        Ok(route) => route,
        Err(error) => return error_page(&browser, &error),
    };
    request.extensions_mut().insert(token);
    request.extensions_mut().insert(route);
    next.run(request).await
}
