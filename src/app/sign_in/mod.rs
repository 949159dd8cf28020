//! The sign-in pages and methods.
//!
//! `browser` has the code that all pages share. `codes`, `terminal` and `oidc` each implement one sign-in method.
//! Their routes do not require a token.

pub(crate) mod browser;
mod codes;
mod cookies;
pub mod oidc;
pub(crate) mod terminal;

use std::sync::Arc;

use pd_api::rest::auth::RateLimit;
use pd_api::routes::Routes;
use pd_domain::access::Access::Observe;
use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandOutput, CommandResult, Operation};
use pd_domain::id::{TokenId, UserId};
use pd_wire::endpoint::{BodyLimit, undocumented};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use self::browser::SignInError;
use crate::App;

/// The route of a sign-in link. The token in the path is the only credential.
const LINK: &str = "/login/link/{token}";
/// Maximum number of code requests and failed sign-ins, combined, per minute from one rate limit group.
const ATTEMPTS_PER_MINUTE: u32 = 20;
/// Maximum number of polls per minute from one rate limit group. `pd login` polls while it waits to be authorized.
const POLLS_PER_MINUTE: u32 = 200;
/// Maximum number of in-flight commands from unauthenticated clients. The limit keeps these commands from delaying
/// an acknowledgment.
const COMMANDS_MAX: usize = 8;

#[derive(Debug)]
pub(crate) struct Limits {
    attempts: RateLimit<u64>,
    polls: RateLimit<u64>,
    commands: Arc<Semaphore>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            attempts: RateLimit::new(Some(ATTEMPTS_PER_MINUTE)),
            polls: RateLimit::new(Some(POLLS_PER_MINUTE)),
            commands: Arc::new(Semaphore::new(COMMANDS_MAX)),
        }
    }
}

/// Returns the routes that need no session.
pub(crate) fn routes() -> Routes {
    let form = |path| undocumented("POST", path, Observe).limit(BodyLimit::SignIn);
    Routes::default()
        .get("/login", Observe, codes::show)
        .add_raw(form("/login"), codes::send)
        .add_raw(form("/login/code"), codes::enter)
        .get(LINK, Observe, codes::show_link)
        .add_raw(form(LINK), codes::use_link)
        .get("/login/oidc", Observe, oidc::start)
        .get("/login/oidc/callback", Observe, oidc::finish)
}

impl App {
    /// Counts a sign-in attempt against the client's rate limit.
    fn attempt(&self, client: u64) -> Result<(), SignInError> {
        match self.sign_in_limits.attempts.take(client, self.api.deps.clock.monotonic()) {
            Some(usage) if usage.exceeded => Err(SignInError::TooMany),
            Some(_) | None => Ok(()),
        }
    }

    /// Runs a sign-in step, and counts it against the rate limit only if it fails. Successful sign-ins are not
    /// counted, because a whole office may share one IP address.
    async fn counting_failure<T>(
        &self,
        client: u64,
        step: impl Future<Output = Result<T, SignInError>>,
    ) -> Result<T, SignInError> {
        // Count the attempt in advance and refund it on success, so that parallel guesses cannot exceed the limit.
        self.attempt(client)?;
        step.await.inspect(|_| self.sign_in_limits.attempts.refund(&client))
    }

    fn command_permit(&self) -> Result<OwnedSemaphorePermit, SignInError> {
        Arc::clone(&self.sign_in_limits.commands).try_acquire_owned().map_err(|_| SignInError::TooMany)
    }

    /// Submits a command that starts a session, and returns the session's user.
    async fn start_session(&self, user: Option<UserId>, operation: Operation) -> Result<UserId, SignInError> {
        match self.api.deps.commands.submit(Actor { user, token: None }, None, operation).await {
            Ok(CommandResult::Done(CommandOutput::Object(id))) => {
                let user = self
                    .api
                    .deps
                    .incidents
                    .borrow()
                    .tokens
                    .get(&TokenId::from(id))
                    .and_then(|token| token.user);
                user.ok_or_else(|| SignInError::Denied("the session is no longer valid".to_owned()))
            }
            Ok(CommandResult::Done(_)) => {
                Err(SignInError::Unavailable("sign-in returned an unexpected result".to_owned()))
            }
            Ok(CommandResult::Rejected(rejection)) => Err(SignInError::Denied(rejection.to_string())),
            Err(error) => Err(SignInError::Unavailable(error.to_string())),
        }
    }
}
