//! A request of somebody who is signed in, and their way to the REST API.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::FromRequestParts;
use axum::response::Response;
use http::{Method, Request, header, request};
use http_body_util::BodyExt as _;
use pd_base::time::Timestamp;
use pd_domain::access::Access;
use pd_domain::user::User;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use tower::ServiceExt as _;

use super::frame::Done;
use crate::answers::standing::Reader;
use crate::rest::auth::sha256_hex;
use crate::rest::context::{Api, RequestContext};
use crate::rest::error::Error;
use crate::sign_in::browser::Browser;

#[derive(Clone)]
pub(super) struct Rest(pub(super) Router);

pub(super) struct Visit {
    pub(super) browser: Browser,
    pub(super) cx: RequestContext,
    pub(super) user: Arc<User>,
    pub(super) reader: Reader,
    pub(super) now: Timestamp,
    /// Tells a form that is sent twice from a second one with the same fields.
    pub(super) form_id: Option<String>,
    rest: Rest,
}

impl FromRequestParts<Arc<Api>> for Visit {
    type Rejection = Error;

    async fn from_request_parts(request: &mut request::Parts, api: &Arc<Api>) -> Result<Self, Error> {
        let Ok(browser) = Browser::from_request_parts(request, api).await;
        let cx = RequestContext::from_request_parts(request, api).await?;
        let user = cx.token.user.and_then(|id| cx.state.users.get(&id)).cloned();
        let (user, rest) =
            user.zip(request.extensions.get::<Rest>().cloned()).ok_or_else(Error::unauthenticated)?;
        let (reader, now) = (Reader::new(&user, cx.links.clone()), api.deps.clock.now());
        Ok(Self { browser, cx, user, reader, now, form_id: None, rest })
    }
}

impl Visit {
    pub(super) fn may_respond(&self) -> bool {
        self.cx.access() >= Access::Respond
    }

    /// `02:15`; with the day, unless it is today.
    pub(super) fn time(&self, at: Timestamp) -> String {
        self.reader.time(at, self.now)
    }

    /// The same of a time from the REST API.
    pub(super) fn time_of(&self, iso: &str) -> String {
        Timestamp::parse(iso).map(|at| self.time(at)).unwrap_or_default()
    }

    /// The same in a sentence from the REST API.
    pub(super) fn with_own_times(&self, text: &str) -> String {
        let mut words: Vec<String> = Vec::new();
        for word in text.split(' ') {
            let bare = word.trim_end_matches([',', ';', ':', '.']);
            let has_preposition =
                words.last().is_some_and(|it| ["at", "from", "since", "until"].contains(&it.as_str()));
            words.push(match Timestamp::parse(bare).filter(|_| bare.ends_with('Z')) {
                Some(at) => format!(
                    "{}{}{}",
                    if has_preposition { "" } else { "at " },
                    self.time(at),
                    &word[bare.len()..]
                ),
                None => word.to_owned(),
            });
        }
        words.join(" ")
    }

    /// Leads to a page that says what was done, so that loading it again repeats nothing.
    pub(super) fn done(&self, path: &str, done: Done) -> Response {
        let is_own = path.starts_with("/app/") && path.bytes().all(|byte| byte.is_ascii_graphic());
        let path = if is_own { path } else { super::HOME };
        self.browser.redirect(&format!(
            "{path}{}done={}",
            if path.contains('?') { '&' } else { '?' },
            done.as_ref()
        ))
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        self.ask(Method::GET, path, &Value::Null).await
    }

    pub(super) async fn send(&self, method: Method, path: &str, body: &Value) -> Result<(), Error> {
        self.ask::<IgnoredAny>(method, path, body).await.map(drop)
    }

    /// Makes a request with this session's rights. What a form has put into `path` must have been read as an id or a number.
    pub(super) async fn ask<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: &Value,
    ) -> Result<T, Error> {
        let (body, internal) = (body.to_string(), |error: &dyn ToString| Error::internal(error.to_string()));
        let mut request = Request::builder().method(method).uri(path).extension(Arc::clone(&self.cx.token));
        request = request.header(header::CONTENT_TYPE, "application/json");
        if let Some(host) = self.browser.header(header::HOST) {
            request = request.header(header::HOST, host);
        }
        if let Some(id) = &self.form_id {
            request = request.header("idempotency-key", sha256_hex(&format!("{id} {path} {body}")));
        }
        let request = request.body(Body::from(body)).map_err(|error| internal(&error))?;
        let Ok(mut answer) = self.rest.0.clone().oneshot(request).await;
        if let Some(error) = answer.extensions_mut().remove::<Error>() {
            return Err(error);
        }
        let bytes = answer.into_body().collect().await.map_err(|error| internal(&error))?.to_bytes();
        serde_json::from_slice(if bytes.is_empty() { b"null" } else { &bytes })
            .map_err(|error| internal(&error))
    }
}
