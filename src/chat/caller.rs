//! The member who sent a request, and the REST API as that member may use it.
//!
//! A member is the user whose account has the email address that the platform vouches for. Contact methods play no
//! part, because users can enter any member ID in those.

use std::sync::Arc;

use http::{HeaderMap, Uri};
use pd_api::replies::incident_status::Reader;
use pd_api::rest::in_process;
use pd_api::rest::links::Links;
use pd_api::{Error, sha256_hex};
use pd_base::time::Timestamp;
use pd_base::time::parse::TimeError;
use pd_base::zone::Zone;
use pd_channels::chat::{self, Action, Member, Request, Text};
use pd_domain::access::token::Token;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{ResolveReason, Status};
use pd_domain::state::State;
use pd_domain::user::{Role, User};
use pd_wire::endpoint::Call;
use serde::de::DeserializeOwned;

use crate::service::Service;

pub(crate) struct Caller<'a> {
    pub(crate) service: &'a Service,
    pub(crate) request: &'a Request,
    pub(crate) now: Timestamp,
    member: Result<Member, chat::Error>,
    user: Option<Arc<User>>,
}

impl<'a> Caller<'a> {
    pub(crate) async fn identify(service: &'a Service, request: &'a Request) -> Self {
        let member = service.app.platform.member(&request.member).await;
        let email = member.as_ref().ok().and_then(|member| member.email.as_deref());
        let user = email.and_then(|email| service.user_with_email(email));
        Self { service, request, now: service.deps.clock.now(), member, user }
    }

    /// Returns the linked user, or an error that explains why there is none.
    pub(crate) fn user(&self) -> Result<&Arc<User>, Error> {
        let platform = self.service.app.label;
        self.user.as_ref().ok_or_else(|| {
            Error::denied(match &self.member {
                Err(error) => format!(
                    "pd cannot find out who you are in {platform}: {error}. The web app and the CLI still work."
                ),
                Ok(Member { email: None, .. }) => format!(
                    "{platform} has no verified email address for you in this workspace, so pd cannot find your account"
                ),
                Ok(Member { email: Some(email), .. }) => format!(
                    "no pd account has your {platform} email address, {email}; ask a pd admin to invite you, or to \
                     correct your account's address"
                ),
            })
        })
    }

    /// Checks that the caller is a user, or that the settings allow a guest to go on. While the platform's API is
    /// down, everyone counts as a guest, because a page must not depend on it.
    pub(crate) fn require_user_or_guest(&self, is_allowed_for_guests: bool) -> Result<(), Error> {
        let is_restricted = match &self.member {
            Ok(member) => member.is_restricted,
            Err(error) => !matches!(error, chat::Error::Unavailable(_) | chat::Error::Throttled(_)),
        };
        if is_allowed_for_guests && !is_restricted { Ok(()) } else { self.user().map(drop) }
    }

    /// Returns a name for people who do not know the caller from `pd`.
    pub(crate) fn guest_name(&self) -> &str {
        match (&self.user, &self.member) {
            (Some(user), _) => &user.name,
            (None, Ok(member)) => &member.name,
            (None, Err(_)) => &self.request.member,
        }
    }

    pub(crate) fn state(&self) -> Arc<State> {
        self.service.state()
    }

    /// Returns the user's time zone. A guest gets that of the last resort, as team channels do.
    pub(crate) fn zone(&self) -> Zone {
        let state = self.state();
        let user = self.user.as_ref().or_else(|| state.users.get(&state.last_resort()?));
        user.map_or_else(Zone::utc, |user| Zone::named_or_utc(&user.time_zone))
    }

    /// Returns the slash command as the caller typed it, for use in hints.
    pub(crate) fn slash(&self) -> &str {
        match &self.request.action {
            Action::Command { name, .. } => name,
            Action::Press { .. } | Action::SaveMessage(_) => "/pd",
        }
    }

    /// Returns the incident whose channel the caller is in.
    pub(crate) fn channel_incident(&self) -> Option<IncidentNumber> {
        self.service.app.workspace.as_ref()?;
        self.state().incident_of_conversation(&self.request.conversation)
    }

    pub(crate) fn merged_into(&self, number: IncidentNumber) -> Option<IncidentNumber> {
        match self.state().incidents.get(&number)?.status {
            Status::Resolved { reason: ResolveReason::Merged { into }, .. } => Some(into),
            _ => None,
        }
    }

    /// Makes a REST request with the user's permissions.
    pub(crate) async fn call<R: DeserializeOwned>(&self, call: Call<R>) -> Result<R, Error> {
        self.call_with(Token::transient(Some(self.user()?.id), None, self.service.app.label), call).await
    }

    /// Makes a REST request as the account, with this role. Call [`Self::require_user_or_guest`] first.
    pub(crate) async fn call_as_guest<R: DeserializeOwned>(
        &self,
        role: Role,
        call: Call<R>,
    ) -> Result<R, Error> {
        self.call_with(Token::transient(None, Some(role), self.service.app.label), call).await
    }

    async fn call_with<R: DeserializeOwned>(&self, token: Token, call: Call<R>) -> Result<R, Error> {
        // The body is left out of the key, because it may contain the current time. A key that the call already
        // has tells it apart from an earlier call to the same path.
        let Request { member, id, .. } = self.request;
        let step = call.key.as_deref().unwrap_or_default();
        let key = sha256_hex(&format!("chat {member} {id} {} {} {step}", call.route.method, call.path));
        in_process::call(&self.service.rest, Arc::new(token), None, call.with_key(key)).await
    }

    /// Describes an incident's current status, such as `#12 disk full: acknowledged by you at 02:15`.
    pub(crate) fn status_line(&self, number: IncidentNumber) -> Text {
        let state = self.state();
        let deps = &self.service.deps;
        let (Some(incident), Some(user)) = (state.incidents.get(&number), &self.user) else {
            return self.service.headline(number.get(), "is resolved");
        };
        let reader = Reader::new(user, Links::of(&deps.settings, &Uri::default(), &HeaderMap::new()));
        let status = reader.view(deps, &state, None).map(|view| reader.status(&view, incident));
        self.service.headline(number.get(), &incident.title).and(format!(": {}", status.unwrap_or_default()))
    }
}

pub(crate) fn invalid_time(error: TimeError) -> Error {
    Error::invalid(format!("{}; {}", error.message, error.hint))
}
