//! The request context for a signed-in user, including in-process access to the REST API.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use http::{header, request};
use pd_api::replies::incident_status::Reader;
use pd_api::rest::auth::sha256_hex;
use pd_api::rest::context::{Api, RequestContext};
use pd_api::rest::error::Error;
use pd_api::rest::in_process;
use pd_base::address;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::time::parse::{TimeError, TimeParser};
use pd_base::zone::Zone;
use pd_domain::incident::Incident;
use pd_domain::query::access::authorization::authorize_incident;
use pd_domain::user::User;
use pd_wire::endpoint::Call;
use pd_wire::rest::reference::ReferenceInput;
use serde::de::DeserializeOwned;

use super::frame::query;
use crate::sign_in::browser::Browser;

pub(crate) struct AppContext {
    pub(crate) browser: Browser,
    pub(crate) cx: RequestContext,
    pub(crate) user: Arc<User>,
    pub(crate) reader: Reader,
    pub(crate) now: Timestamp,
    /// Distinguishes a resubmitted form from a new form with the same fields. Used to derive the idempotency key.
    pub(crate) form_id: Option<String>,
}

impl FromRequestParts<Arc<Api>> for AppContext {
    type Rejection = Error;

    async fn from_request_parts(request: &mut request::Parts, api: &Arc<Api>) -> Result<Self, Error> {
        let browser = Browser::from_request_parts(request, api).await?;
        let cx = RequestContext::from_request_parts(request, api).await?;
        let user = cx.token.user.and_then(|id| cx.state.users.get(&id)).cloned();
        let user = user.ok_or_else(Error::unauthenticated)?;
        let reader = Reader::new(&user, cx.links.clone());
        let now = api.deps.clock.now();
        Ok(Self { browser, cx, user, reader, now, form_id: None })
    }
}

pub(crate) fn invalid_time(error: TimeError) -> Error {
    Error::invalid(format!("{}; {}", error.message, error.hint))
}

impl AppContext {
    pub(crate) fn may_respond(&self) -> bool {
        self.cx.may_respond()
    }

    /// Whether the user may take any action on this incident.
    pub(crate) fn may_act_on(&self, incident: &Incident) -> bool {
        authorize_incident(&self.cx.state, self.cx.principal(), incident).is_ok()
    }

    pub(crate) fn user_reference(&self) -> ReferenceInput {
        ReferenceInput::new(Kind::User, self.user.id.as_str())
    }

    /// Formats a time as `02:15`, adding the date unless it is today.
    pub(crate) fn time(&self, at: Timestamp) -> String {
        self.reader.time(at, self.now)
    }

    /// Formats an ISO 8601 time from the REST API in the same way as `time`.
    pub(crate) fn time_of(&self, iso: &str) -> String {
        Timestamp::parse(iso).map(|at| self.time(at)).unwrap_or_default()
    }

    /// Returns a parser for times that the user enters, in their time zone.
    pub(crate) fn time_parser(&self) -> TimeParser {
        TimeParser::new(self.reader.zone.clone(), self.now)
    }

    /// Shows and parses times in the query's `zone`, if it has one, instead of the user's own.
    pub(crate) fn use_requested_zone(&mut self) -> Result<(), Error> {
        if let Some(typed) = self.cx.query.get("zone") {
            self.reader.zone = Zone::named_or_utc(&address::time_zone(typed).map_err(Error::invalid)?);
        }
        Ok(())
    }

    /// Reloads the state, so that it includes the changes that this request has made.
    pub(crate) fn reload(&mut self) {
        let latest = self.cx.deps().incidents.borrow().clone();
        if let Some(user) = latest.users.get(&self.user.id) {
            self.user = Arc::clone(user);
        }
        self.cx.state = latest;
    }

    /// Makes a request whose response is not needed.
    pub(crate) async fn send<R>(&self, call: Call<R>) -> Result<(), Error> {
        self.call(call.ignore_response()).await.map(drop)
    }

    /// Makes a request with this session's permissions.
    pub(crate) async fn call<R: DeserializeOwned>(&self, mut call: Call<R>) -> Result<R, Error> {
        call.key = self.form_id.as_ref().map(|id| {
            let pairs = Vec::from_iter(call.query.iter().map(|(param, value)| (param.name, value.as_str())));
            let body = call.body.as_ref().map(ToString::to_string).unwrap_or_default();
            sha256_hex(&format!("{id} {}{} {body}", call.path, query(&pairs)))
        });
        let token = Arc::clone(&self.cx.token);
        let host = self.browser.header(header::HOST).and_then(|host| host.to_str().ok());
        in_process::call(&self.browser.app.rest, token, host, call).await
    }
}
