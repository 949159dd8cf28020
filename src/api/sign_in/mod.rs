//! Signing in.
//!
//! `browser` has what all pages share; `codes`, `terminal` and `oidc` are the ways in, which need no token, and
//! `sessions` is the part of the REST API.

pub(crate) mod browser;
mod codes;
pub mod oidc;
pub(crate) mod sessions;
pub(crate) mod terminal;

use std::sync::Arc;

use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};
use pd_domain::command::{Actor, CommandOutput, CommandResult, Operation};
use pd_domain::id::{TokenId, UserId};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use self::browser::Refusal;
use crate::rest::auth::RateLimit;
use crate::rest::context::Api;

/// The token is the permission.
pub(crate) const LINK: &str = "/login/link/{token}";
/// Codes that a group of clients may ask for or try in a minute, and returns from the identity provider.
const ATTEMPTS_PER_MINUTE: u32 = 20;
/// The same for the requests of terminals that wait.
const POLLS_PER_MINUTE: u32 = 200;
/// Commands of clients who have not signed in that may be under way, so that they never stand before an acknowledgement.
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

pub(crate) fn router(api: &Arc<Api>) -> Router<Arc<Api>> {
    Router::new()
        .route("/login", get(codes::show).post(codes::send))
        .route("/login/code", post(codes::enter))
        .route(LINK, get(codes::show_link).post(codes::use_link))
        .route("/login/oidc", get(oidc::start))
        .route("/login/oidc/callback", get(oidc::finish))
        .route_layer(from_fn_with_state(Arc::clone(api), browser::guard))
        .route("/login/token", post(terminal::poll))
}

impl Api {
    /// Counts an attempt to sign in.
    fn attempt(&self, client: u64) -> Result<(), Refusal> {
        match self.sign_in_limits.attempts.take(client, self.deps.clock.monotonic()) {
            Some(usage) if usage.exceeded => Err(Refusal::TooMany),
            Some(_) | None => Ok(()),
        }
    }

    fn command_permit(&self) -> Result<OwnedSemaphorePermit, Refusal> {
        Arc::clone(&self.sign_in_limits.commands).try_acquire_owned().map_err(|_| Refusal::TooMany)
    }

    /// Submits a command that starts a session, and returns its user.
    async fn start_session(&self, user: Option<UserId>, operation: Operation) -> Result<UserId, Refusal> {
        match self.deps.commands.submit(Actor { user, token: None }, None, operation).await {
            Ok(CommandResult::Done(CommandOutput::Object(id))) => {
                let user =
                    self.deps.incidents.borrow().tokens.get(&TokenId::from(id)).and_then(|token| token.user);
                user.ok_or_else(|| Refusal::Denied("the session has ended already".to_owned()))
            }
            Ok(CommandResult::Done(_)) => {
                Err(Refusal::Unavailable("signing in had an unexpected result".to_owned()))
            }
            Ok(CommandResult::Rejected(rejection)) => Err(Refusal::Denied(rejection.to_string())),
            Err(error) => Err(Refusal::Unavailable(error.to_string())),
        }
    }
}
