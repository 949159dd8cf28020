//! The request context: the caller, a consistent view of the state, the query, and the base URLs for links in the
//! response.

use std::sync::{Arc, Mutex, PoisonError};

use axum::extract::FromRequestParts;
use http::{Extensions, request};
use pd_base::address;
use pd_domain::access::Access;
use pd_domain::access::actor::Actor;
use pd_domain::access::token::Token;
use pd_domain::command::{Command, CommandOutput, CommandResult, Operation, Rejection};
use pd_domain::decide::{Decision, dry_run_command};
use pd_domain::id::long_ids::LongIds;
use pd_domain::id::{IdKey, ObjectId, UserId};
use pd_domain::incident::{ClosedIncident, Incident, ResolveReason, Status};
use pd_domain::query::access::authorization::{Principal, authorize, authorize_incident};
use pd_domain::query::ownership::Teams;
use pd_domain::query::privacy::Viewer;
use pd_domain::state::State;
use pd_domain::state::tables::InState;
use pd_wire::endpoint::Route;
use pd_wire::rest::dry_run::DryRunOutcome;

use super::auth::{self, RateLimit};
use super::body_limit::LargeBodies;
use super::compute_pool::ComputePool;
use super::dry_run::DryRun;
use super::error::Error;
use super::links::Links;
use super::query::Query;
use crate::deps::Deps;
use crate::view::View;

const IDEMPOTENCY_KEY_MAX: usize = 255;

/// The API's dependencies and the state shared by all requests.
#[derive(Debug)]
pub struct Api {
    pub deps: Deps,
    pub(crate) routes: Vec<Route>,
    pub(crate) large_bodies: LargeBodies,
    pub(crate) rate_limit: RateLimit,
    /// Rate limits requests that use an invalid notification link. The key is the client's address group.
    pub(crate) invalid_links: RateLimit<u64>,
    pub computing: ComputePool,
    /// See [`RequestContext::shared`].
    pub(crate) handler_state: Mutex<Extensions>,
}

pub struct RequestContext {
    api: Arc<Api>,
    /// The state that the request is served from. It changes only when the request submits a command or waits for
    /// events, and is then replaced with a state that includes the result.
    pub state: Arc<State>,
    pub token: Arc<Token>,
    pub query: Query,
    pub links: Links,
    /// The access level that the caller needs in order to make this request on behalf of other users.
    needed_access: Access,
    from: Option<String>,
    requester: Option<UserId>,
    idempotency_key: Option<Arc<str>>,
    dry_run: Option<DryRun>,
    pub(crate) is_from_terraform: bool,
}

impl FromRequestParts<Arc<Api>> for RequestContext {
    type Rejection = Error;

    async fn from_request_parts(request: &mut request::Parts, api: &Arc<Api>) -> Result<Self, Error> {
        let token = request.extensions.get::<Arc<Token>>().cloned().ok_or_else(Error::unauthenticated)?;
        let text =
            |name: &str| request.headers.get(name).and_then(|value| value.to_str().ok()).map(str::trim);
        let idempotency_key = match text("idempotency-key") {
            Some(key) if key.len() > IDEMPOTENCY_KEY_MAX => {
                return Err(Error::invalid(format!(
                    "Idempotency-Key: must be at most {IDEMPOTENCY_KEY_MAX} characters"
                )));
            }
            key => key.filter(|key| !key.is_empty()).map(Arc::from),
        };
        let route = request.extensions.get::<Route>().copied();
        let mut query = Query::parse(request.uri.query().unwrap_or(""));
        query.route = route.filter(|route| !route.summary.is_empty());
        Ok(Self {
            state: api.deps.incidents.borrow().clone(),
            token,
            needed_access: route.map_or(Access::Administer, |route| route.access),
            query,
            links: Links::of(&api.deps.settings, &request.uri, &request.headers),
            from: text("from").filter(|from| !from.is_empty()).map(str::to_owned),
            requester: None,
            idempotency_key,
            dry_run: request.extensions.get::<DryRun>().cloned(),
            // Both API clients in PagerDuty's provider send a user agent such as `(linux amd64) Terraform/1.9.0`.
            is_from_terraform: text("user-agent").is_some_and(|agent| agent.contains("Terraform/")),
            api: api.clone(),
        })
    }
}

impl RequestContext {
    /// Returns the server-wide instance of `T`, creating it on first use. Handlers keep their caches and rate
    /// limits here, so that this module does not need to know their types.
    pub(crate) fn shared<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        let mut extensions = self.api.handler_state.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(extensions.get_or_insert_default::<Arc<T>>())
    }

    pub(crate) fn large_bodies(&self) -> &LargeBodies {
        &self.api.large_bodies
    }

    pub fn deps(&self) -> &Deps {
        &self.api.deps
    }

    pub(crate) fn id_key(&self) -> Result<IdKey, Error> {
        // Before the installation is set up there are no tokens, so the caller cannot be authenticated.
        self.state.account.as_ref().map(|account| account.id_key).ok_or_else(Error::unauthenticated)
    }

    pub(crate) fn long_ids(&self) -> Result<LongIds, Error> {
        self.state.account.as_ref().map(|account| account.long_ids()).ok_or_else(Error::unauthenticated)
    }

    /// Returns a view that uses the current names of objects.
    pub fn view(&self) -> Result<View<'_>, Error> {
        self.view_of(None)
    }

    /// Returns a view that uses the names stored with the archived incident `closed`, if there is one.
    pub fn view_of<'a>(&'a self, closed: Option<&'a ClosedIncident>) -> Result<View<'a>, Error> {
        let deps = self.deps();
        let on_call = deps.settings.on_call_contacts.then(|| (&*self.state, deps.clock.now()));
        let viewer = Viewer::new(self.access(), self.token.user, on_call);
        let view = View::new(deps, &self.state, &self.links, &self.query, viewer);
        Ok(View { closed, ..view.ok_or_else(Error::unauthenticated)? })
    }

    /// Looks up an object by ID. A malformed ID yields 404, just as an unknown ID does.
    pub fn object<T: InState>(&self, id: &str) -> Result<Arc<T>, Error> {
        let key = id.parse::<ObjectId>().ok().map(T::Id::from);
        let object = key.and_then(|key| T::table(&self.state).get(&key)).cloned();
        object.ok_or_else(|| Error::unknown_id(T::KIND.names().label, id))
    }

    /// Returns the user on whose behalf the caller acts, which is normally the token's user.
    ///
    /// Only an account token or an administrator's token may specify another user, either with `From` or in the
    /// body. For other tokens, `From` is ignored rather than rejected, because PagerDuty clients send it with every
    /// change.
    pub(crate) fn actor(&self) -> Result<Actor, Error> {
        if let Some(own) = self.token.user.filter(|_| self.access() < Access::Administer) {
            return Ok(Actor { user: Some(own), token: self.token.stored_id() });
        }
        let user = match (&self.requester, &self.from) {
            (Some(user), _) => Some(*user),
            (None, Some(email)) => Some(self.user_by_email(email).ok_or_else(|| Error::no_requester(email))?),
            (None, None) => self.token.user,
        };
        Ok(Actor { user, token: self.token.stored_id() })
    }

    pub fn access(&self) -> Access {
        self.token.access(&self.state)
    }

    pub fn principal(&self) -> Principal {
        Principal::of_token(&self.state, &self.token)
    }

    /// Checks the caller's access to something that affects `teams`. `action` completes "you cannot …".
    pub fn authorize(&self, needed: Access, teams: &Teams, action: &str) -> Result<(), Error> {
        let check = |caller| authorize(&self.state, caller, needed, teams);
        check(self.principal()).map_err(|denial| {
            Error::denied(denial.explain_shared(&self.state, action, |helper| check(helper).is_ok()))
        })
    }

    /// Checks that the caller may take any action on this incident.
    pub(crate) fn authorize_incident(&self, incident: &Incident) -> Result<(), Error> {
        authorize_incident(&self.state, self.principal(), incident).map_err(|denial| {
            if denial.is_by_team(&self.state) {
                Error::denied(denial.explain(&self.state, &format!("change incident #{}", incident.number)))
            } else {
                auth::access_denied(&self.state, &self.token, Access::Respond, self.deps().clock.now())
            }
        })
    }

    /// Whether the caller is a responder in the account or in a protected team.
    pub fn may_respond(&self) -> bool {
        self.principal().highest_access(&self.state) >= Access::Respond
    }

    /// Whether the caller may make this request for every user, not only for itself.
    pub(crate) fn may_act_for_others(&self) -> bool {
        self.access() >= self.needed_access
    }

    /// Checks that the caller may make this request on behalf of `whose`. Callers may always act for their own
    /// user.
    pub fn require_permission_for(&self, whose: Option<UserId>) -> Result<(), Error> {
        if self.may_act_for_others() || (whose.is_some() && whose == self.token.user) {
            return Ok(());
        }
        Err(auth::access_denied(&self.state, &self.token, self.needed_access, self.deps().clock.now()))
    }

    /// Sets the requester specified in the request body.
    pub(crate) fn set_requester(&mut self, user: UserId) {
        self.requester = Some(user);
    }

    fn user_by_email(&self, email: &str) -> Option<UserId> {
        let lookup = |email: &str| {
            let fingerprint = self.deps().keyring.fingerprint(email);
            self.state.users.with_unique_key(&fingerprint).map(|user| user.id)
        };
        lookup(email).or_else(|| lookup(&address::email(email).ok()?))
    }

    pub(crate) fn has_idempotency_key(&self) -> bool {
        self.idempotency_key.is_some()
    }

    /// Whether the request must change nothing. See [`super::dry_run`].
    pub(crate) fn is_dry_run(&self) -> bool {
        self.dry_run.is_some()
    }

    /// Reports that a part of the request failed. A dry run discards the handler's response, which would say so.
    pub(crate) fn note_partial_failure(&self, error: String) {
        if let Some(dry_run) = &self.dry_run {
            dry_run.record(DryRunOutcome {
                unchanged: true,
                errors: vec![error],
                ..DryRunOutcome::default()
            });
        }
    }

    /// Rejects a dry run of a request whose outcome cannot be known without performing it.
    pub(crate) fn reject_dry_run(&self) -> Result<(), Error> {
        if self.is_dry_run() { Err(Error::invalid("this request does not support dry runs")) } else { Ok(()) }
    }

    /// Decides a command on a copy of the state, and returns its output and the decision.
    pub(crate) fn decide_on_copy(
        &self,
        operation: Operation,
        subject: Option<&str>,
    ) -> Result<(CommandOutput, Decision), Error> {
        let now = self.deps().clock.now();
        let id = self.deps().ids.uuid(now);
        let command =
            Command { id, actor: self.actor()?, accepted_at: now, idempotency_key: None, operation };
        let decision = dry_run_command(&self.state, &command)
            .map_err(|rejection| self.explain_rejection(rejection, subject))?;
        match decision.state.command_results.get(&id).cloned() {
            Some(CommandResult::Done(output)) => Ok((output, decision)),
            _ => Err(Error::internal("the dry run produced no result")),
        }
    }

    /// Submits a command. Afterward, [`Self::state`] includes its changes. `subject` is the ID in the path, if any;
    /// see `Error::rejected`.
    pub async fn submit(
        &mut self,
        operation: Operation,
        subject: Option<&str>,
    ) -> Result<CommandOutput, Error> {
        let key = self.idempotency_key.clone();
        self.submit_with_key(key, operation, subject).await
    }

    /// Submits a command that creates an object, and returns the new ID. `what` names the kind of object in error
    /// messages, such as `heartbeat`.
    pub(crate) async fn submit_new(
        &mut self,
        operation: Operation,
        subject: Option<&str>,
        what: &str,
    ) -> Result<ObjectId, Error> {
        let CommandOutput::Object(id) = self.submit(operation, subject).await? else {
            let article = if what.starts_with(['a', 'e', 'i', 'o']) { "an" } else { "a" };
            return Err(Error::internal(format!("creating {article} {what} returned an unexpected result")));
        };
        Ok(id)
    }

    /// Submits one of several commands that make up a request. The command has no idempotency key, because several
    /// commands cannot share the request's key.
    pub(crate) async fn submit_part(&mut self, operation: Operation) -> Result<CommandOutput, Error> {
        self.submit_with_key(None, operation, None).await
    }

    /// Like [`Self::submit_part`], but for a command that must not be repeated when the request is retried. Its
    /// idempotency key is derived from the request's key and `name`.
    pub(crate) async fn submit_named_part(
        &mut self,
        name: &str,
        operation: Operation,
    ) -> Result<CommandOutput, Error> {
        // A header cannot contain a newline, so the derived key never collides with another request's key.
        let key = self.idempotency_key.as_ref().map(|key| format!("{key}\n{name}").into());
        self.submit_with_key(key, operation, None).await
    }

    async fn submit_with_key(
        &mut self,
        key: Option<Arc<str>>,
        operation: Operation,
        subject: Option<&str>,
    ) -> Result<CommandOutput, Error> {
        if let Some(dry_run) = &self.dry_run {
            let (output, decision) = self.decide_on_copy(operation, subject)?;
            let before = std::mem::replace(&mut self.state, Arc::new(decision.state));
            dry_run.record(self.view()?.dry_run_outcome(&before, &decision.facts));
            return Ok(output);
        }
        let actor = self.actor()?;
        let result = self.deps().commands.submit(actor, key, operation).await?;
        let state = self.deps().incidents.borrow().clone();
        self.state = state;
        match result {
            CommandResult::Done(output) => Ok(output),
            CommandResult::Rejected(rejection) => Err(self.explain_rejection(rejection, subject)),
        }
    }

    /// Converts a rejection into an error. A merged incident gets its own message, because "already resolved" would
    /// sound like an all-clear even though the problem continues in another incident.
    fn explain_rejection(&self, rejection: Rejection, subject: Option<&str>) -> Error {
        if let Rejection::AlreadyResolved { number } = rejection
            && let Some(incident) = self.state.incidents.get(&number)
            && let Status::Resolved { reason: ResolveReason::Merged { into }, .. } = incident.status
        {
            return Error::already_resolved(format!("incident #{number} was merged into #{into}"));
        }
        Error::rejected(rejection, subject)
    }
}
