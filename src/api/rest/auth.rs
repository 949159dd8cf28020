//! Authentication, permissions and rate limiting for API requests.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::extract::{MatchedPath, Request, State as Extract};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, HeaderValue, Method, header};
use pd_base::encoding::shell_quote;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_domain::access::Access;
use pd_domain::access::token::{Scope, SessionKind, Token};
use pd_domain::id::TokenId;
use pd_domain::query::access::authorization::{self, Principal};
use pd_domain::query::access::last_administrator;
use pd_domain::state::State;
use pd_pipeline::keyring::hex;
use pd_wire::endpoint::{DRY_RUN_PREFIX, Route, SelfService, undocumented};
use pd_wire::endpoints::{APPLY, LIST_AUDIT_RECORDS};
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;

use super::context::Api;
use super::error::Error;
use super::team_routes::RoleScope;
use super::{body_limit, redaction, untrusted_text};

const WINDOW: Duration = Duration::from_secs(60);
/// Appended to an access-denied error when there is no owner or admin left who could grant more access.
const NO_ADMINISTRATOR_HINT: &str =
    "; no owner or admin has a valid token: run `pd admin token` on the server to create one";

/// Middleware that checks the token, its access level and its rate limit.
pub(crate) async fn authorize(Extract(api): Extract<Arc<Api>>, mut request: Request, next: Next) -> Response {
    let state = api.deps.incidents.borrow().clone();
    let now = api.deps.clock.now();
    // Requests from the web app and from chat carry their token as an extension. External requests cannot set extensions.
    let session = request.extensions().get::<Arc<Token>>().cloned();
    let token = match session.map_or_else(|| authenticate(&state, request.headers(), now), Ok) {
        Ok(token) => token,
        Err(error) => return error.into_response(),
    };
    api.deps.token_uses.note(token.id, now);
    let route = match check_access(&api.routes, &state, &token, &request, now) {
        Ok(route) => route,
        Err(error) => return error.into_response(),
    };
    let usage = api.rate_limit.take(token.id, api.deps.clock.monotonic());
    let mut response = match usage {
        Some(Usage { exceeded: true, reset, .. }) => Error::too_many(reset).into_response(),
        Some(_) | None => {
            request.extensions_mut().insert(Arc::clone(&token));
            request.extensions_mut().insert(route);
            let needs_marking =
                token.scope == Scope::Agent && untrusted_text::may_appear_at(request.uri().path());
            let shared = Arc::clone(&api);
            let access = token.access(&state);
            let work = async move {
                let result = body_limit::run(&shared, route.body_limit, access, request, next).await;
                let response = result.unwrap_or_else(Error::into_response);
                let redacted = redaction::redact_response(&shared, &token, response).await;
                if needs_marking { untrusted_text::mark_response(redacted).await } else { redacted }
            };
            match route.budget {
                Some(budget) => api.computing.run(budget, Box::pin(work)).await,
                None => work.await,
            }
        }
    };
    if let Some(usage) = usage {
        usage.write_headers(response.headers_mut());
    }
    response
}

/// Returns the requested route if the token has the required access. A self-service route also allows a token with
/// less access, as long as the request could be about the token's own user.
pub fn check_access(
    table: &[Route],
    state: &State,
    token: &Token,
    request: &Request,
    now: Timestamp,
) -> Result<Route, Error> {
    let access = token.access(state);
    let path = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    let route = find_route(table, request.method(), path.strip_prefix(DRY_RUN_PREFIX).unwrap_or(path));
    let own_id = token.user.filter(|_| access >= Access::ManageSelf).map(|id| id.to_string());
    let is_own = own_id.is_some_and(|id| match route.self_service {
        Some(SelfService::OwnPath(_)) => request.uri().path().split('/').nth(2) == Some(&id),
        Some(SelfService::CheckedByHandler(_)) => true,
        None => false,
    });
    if access >= route.access || is_own || is_decided_by_teams(state, token, &route) {
        return Ok(route);
    }
    let mut error = team_denial(state, token, &route, request.uri().path())
        .unwrap_or_else(|| access_denied(state, token, route.access, now));
    if let Some(alternative) = team_alternative(state, token, &route) {
        error = error.with_line(alternative);
    }
    Err(error)
}

/// Tells a team's members about the team's version of a route that needs an admin.
fn team_alternative(state: &State, token: &Token, route: &Route) -> Option<String> {
    let team = shell_quote(&state.teams.referrers(token.user?).next()?.name);
    if route.path == APPLY.route.path {
        // Commands that create users also use this route.
        return Some(format!("a manager can invite users in the web app, or run `pd apply --team {team}`"));
    }
    (route.path == LIST_AUDIT_RECORDS.route.path)
        .then(|| format!("for your team's log, run `pd audit --team {team}`"))
}

/// Returns a denial that names a protected team and who can help. The body has not been read yet, so the team is that
/// of the object in the path, or else the caller's own.
fn team_denial(state: &State, token: &Token, route: &Route, path: &str) -> Option<Error> {
    if RoleScope::of(route) != RoleScope::Team {
        return None;
    }
    let mut segments = path.split('/').skip(1);
    let kind = segments.next().and_then(Kind::from_plural);
    let id = segments.next().and_then(|id| id.parse().ok());
    let (teams, action) = match kind.zip(id) {
        Some((kind, id)) => (state.affected_teams(kind, id), "make this change"),
        None => (
            state.teams.referrers(token.user?).map(|team| team.id).collect(),
            "make such changes, even in your own team",
        ),
    };
    let check = |caller| authorization::authorize(state, caller, route.access, &teams);
    let denial = check(Principal::of_token(state, token)).err().filter(|denial| denial.is_by_team(state))?;
    // Without an object, any one of the caller's teams could help.
    let can_help = |helper| id.is_none() || check(helper).is_ok();
    Some(Error::denied(denial.explain_shared(state, action, can_help)))
}

/// Whether the caller has the route's role in some team. The affected teams are checked later.
fn is_decided_by_teams(state: &State, token: &Token, route: &Route) -> bool {
    RoleScope::of(route).accepts_team_role()
        && Principal::of_token(state, token).highest_access(state) >= route.access
}

/// Looks up a route. A route that is missing from the table requires administrator access.
pub(crate) fn find_route(table: &[Route], method: &Method, path: &str) -> Route {
    let method = if *method == Method::HEAD { &Method::GET } else { method };
    let found = table.iter().find(|route| route.method == method.as_str() && route.path == path);
    found.copied().unwrap_or(undocumented("", "", Access::Administer).route)
}

/// Builds the error for a caller with less access than `needed`. The error names the limit: the token or session if
/// it has less access than its user, and otherwise the user's role.
pub(crate) fn access_denied(state: &State, token: &Token, needed: Access, now: Timestamp) -> Error {
    let access = token.access(state);
    let user = token.user.and_then(|id| state.users.get(&id));
    let mut error = if user.is_some_and(|user| user.role.access() == access) {
        let role = access.role_name();
        let article = if role.starts_with(['a', 'o']) { "an" } else { "a" };
        let has_team_role = Principal::of_token(state, token).highest_access(state) >= needed;
        let scope = if has_team_role { " in the account, not only in a team" } else { "" };
        format!("this needs the {} role{scope}; you are {article} {role}", needed.role_name())
    } else if token.session.is_some() {
        format!("this session can only {}", access.phrase())
    } else if access == Access::Configure {
        format!("token `{}` cannot manage users or tokens, or perform other admin actions", token.label)
    } else {
        format!("the token `{}` can only {}", token.label, access.phrase())
    };
    if token.scope == Scope::Agent {
        error.push_str("; agent tokens cannot perform this action");
    } else if token.session != Some(SessionKind::Browser) && last_administrator(state, now).is_none() {
        error.push_str(NO_ADMINISTRATOR_HINT);
    }
    Error::denied(error)
}

pub(crate) fn authenticate(state: &State, headers: &HeaderMap, now: Timestamp) -> Result<Arc<Token>, Error> {
    let secret = headers
        .get(header::AUTHORIZATION)
        .and_then(|value| value.to_str().ok())
        .and_then(token_in_header)
        .ok_or_else(Error::unauthenticated)?;
    find_by_secret(state.tokens.values(), secret, |token| &token.sha256)
        .filter(|token| token.is_valid(state, now) && token.session != Some(SessionKind::Browser))
        .cloned()
        .ok_or_else(Error::unauthenticated)
}

/// Extracts the key from `Token token=KEY`, `Token token="KEY"` or `Bearer KEY`.
fn token_in_header(value: &str) -> Option<&str> {
    let (scheme, rest) = value.trim().split_once(' ')?;
    let rest = rest.trim();
    let key = match scheme.to_ascii_lowercase().as_str() {
        "token" => rest.strip_prefix("token=").unwrap_or(rest),
        "bearer" => rest,
        _ => return None,
    };
    Some(key.trim_matches('"')).filter(|key| !key.is_empty())
}

/// Finds the object whose stored hash matches `secret`. `sha256` returns an object's stored hash. Every object is
/// compared, to prevent timing attacks.
pub fn find_by_secret<'a, T>(
    objects: impl Iterator<Item = &'a Arc<T>>,
    secret: &str,
    sha256: impl Fn(&T) -> &str,
) -> Option<&'a Arc<T>> {
    let hash = sha256_hex(secret);
    let matches = |object: &&Arc<T>| bool::from(sha256(object).as_bytes().ct_eq(hash.as_bytes()));
    objects.filter(matches).last()
}

/// Returns the SHA-256 hash in lowercase hex, which is how tokens are stored.
pub fn sha256_hex(text: &str) -> String {
    hex(&Sha256::digest(text.as_bytes()))
}

/// Counts each client's requests in one-minute windows. A client is typically a token.
#[derive(Debug)]
pub struct RateLimit<K = TokenId> {
    per_minute: Option<u32>,
    // A plain lock is enough here, because it is held for one lookup and never across an await.
    windows: Mutex<BTreeMap<K, Window>>,
}

#[derive(Clone, Copy, Debug)]
struct Window {
    started_at: Duration,
    used: u32,
}

/// How much of its limit a token has used.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Usage {
    limit: u32,
    remaining: u32,
    pub(crate) reset: Duration,
    pub exceeded: bool,
}

impl<K: Ord> RateLimit<K> {
    /// Creates a limiter, which allows all requests if `per_minute` is `None`.
    pub fn new(per_minute: Option<u32>) -> Self {
        Self { per_minute, windows: Mutex::default() }
    }

    /// Counts a request and returns the client's usage, or `None` if there is no limit.
    pub fn take(&self, client: K, now: Duration) -> Option<Usage> {
        let limit = self.per_minute?;
        let mut windows = self.windows.lock().unwrap_or_else(PoisonError::into_inner);
        // Drop expired windows. Otherwise, the windows of deleted tokens would accumulate.
        windows.retain(|_, window| now.saturating_sub(window.started_at) < WINDOW);
        let window = windows.entry(client).or_insert(Window { started_at: now, used: 0 });
        let exceeded = window.used >= limit;
        window.used = window.used.saturating_add(1);
        let reset = WINDOW.saturating_sub(now.saturating_sub(window.started_at));
        Some(Usage { limit, remaining: limit.saturating_sub(window.used), reset, exceeded })
    }

    /// Refunds a request that turned out not to count against the limit.
    pub fn refund(&self, client: &K) {
        if let Some(window) = self.windows.lock().unwrap_or_else(PoisonError::into_inner).get_mut(client) {
            window.used = window.used.saturating_sub(1);
        }
    }
}

impl Usage {
    fn write_headers(self, headers: &mut HeaderMap) {
        let reset = self.reset.as_millis().div_ceil(1000);
        let reset = u64::try_from(reset).unwrap_or(u64::MAX);
        headers.insert("ratelimit-limit", HeaderValue::from(self.limit));
        headers.insert("ratelimit-remaining", HeaderValue::from(self.remaining));
        headers.insert("ratelimit-reset", HeaderValue::from(reset));
    }
}

#[cfg(test)]
mod tests {
    use pd_domain::access::token::Scope;

    use super::*;

    #[test]
    fn authorization_header_accepts_token_and_bearer_schemes() {
        for (value, key) in [
            ("Token token=abc", Some("abc")),
            ("Token token=\"abc\"", Some("abc")),
            ("token  token=abc ", Some("abc")),
            ("Bearer abc", Some("abc")),
            ("Token abc", Some("abc")),
            ("Basic abc", None),
            ("abc", None),
            ("Token token=", None),
            ("", None),
        ] {
            assert_eq!(token_in_header(value), key, "{value}");
        }
    }

    #[test]
    fn access_denied_error_explains_recovery_when_no_administrator_exists() {
        let token = Token {
            id: "PTOKEN1".parse::<TokenId>().expect("an id"),
            sha256: "".into(),
            user: None,
            scope: Scope::Read,
            role: None,
            label: "first token".into(),
            created_at: Timestamp::EPOCH,
            expires_at: None,
            session: None,
            origin: None,
            authenticated_at: None,
        };
        let error = access_denied(&State::default(), &token, Access::Respond, Timestamp::EPOCH);
        let message = format!("{error:?}");
        assert!(
            message.contains("`first token` can only read") && message.contains("run `pd admin token`"),
            "{message}"
        );
    }

    #[test]
    fn rate_limit_window_resets_after_a_minute() {
        let token = "PTOKEN1".parse::<TokenId>().expect("an id");
        let limit = RateLimit::new(Some(2));
        let at = Duration::from_secs;
        let take = |now| limit.take(token, now).map(|usage| (usage.exceeded, usage.remaining));
        assert_eq!(take(at(0)), Some((false, 1)));
        assert_eq!(take(at(59)), Some((false, 0)));
        assert_eq!(take(at(59)), Some((true, 0)));
        assert_eq!(take(at(60)), Some((false, 1)));
        assert_eq!(RateLimit::new(None).take(token, at(0)), None);
    }
}
