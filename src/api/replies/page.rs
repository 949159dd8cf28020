//! `/a/TOKEN`: the page that a notification links to, where the recipient can respond without signing in.
//!
//! Email clients and link scanners open links, sometimes in real browsers, and some even press buttons. Opening the
//! page therefore never changes anything; only its buttons do. Shortly after the message is sent, a button must
//! also be pressed twice, unless the browser has responded before or is signed in.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{ConnectInfo, Form, FromRequest as _, Path, Request, State as Extract};
use axum::response::{Html, IntoResponse as _, Response};
use http::{HeaderMap, StatusCode, header};
use pd_base::encoding::quoted;
use pd_channels::replies::APP_QUERY;
use pd_domain::access::token::SessionKind;
use pd_domain::id::UserId;
use pd_domain::notification::reply::{
    Choice, Effect, ReplyContent, ReplyRejection, ReplyResult, SNOOZE_DEFAULT,
};
use serde::Deserialize;

use super::confirmation::{INVALID_TOKEN, nothing_done, rejection_text};
use super::incident_status::Reader;
use super::page_content::{self, TokenHolder};
use crate::deps::SubmitError;
use crate::html::{Notice, failed, link_headers, notice};
use crate::rest::auth::find_by_secret;
use crate::rest::context::Api;
use crate::rest::links::Links;

/// How long link scanners are expected to be active after a message is sent.
pub(super) const SCAN_TIME: Duration = Duration::from_secs(5 * 60);
/// Maximum number of invalid links that a group of clients may open per minute. Valid links are not limited.
pub(crate) const INVALID_PER_MINUTE: u32 = 30;
/// The number of client groups, which bounds the size of the rate limiter's table.
const CLIENT_GROUPS: u64 = 4093;

/// The cookie that marks a browser from which a user has already responded. It grants no permissions, and is sent
/// for all paths under `/a`.
const COOKIE: &str = "pd_answered=1";
const SET_COOKIE: &str = "pd_answered=1; Max-Age=31536000; HttpOnly; SameSite=Lax";

/// The web app's session cookie.
pub const SESSION_COOKIE: &str = "pd";
/// Browsers accept a cookie with this prefix only from the exact host, and only over HTTPS.
pub const HOST_PREFIX: &str = "__Host-";
/// Maximum number of session cookies to try if a request has several with the same name.
pub const SAME_NAME_MAX: usize = 8;

/// `GET /a/{token}`
pub(crate) async fn show(
    Extract(api): Extract<Arc<Api>>,
    Path(token): Path<String>,
    request: Request,
) -> Response {
    match authenticate(&api, &token, &request) {
        Ok(recipient) => page(&api, &recipient, &reader(&api, &recipient, &request), None).await,
        Err((status, why)) => notice(status, &why),
    }
}

/// The form that is submitted when a button is pressed.
#[derive(Clone, Deserialize)]
pub(crate) struct ButtonPress {
    choice: String,
    minutes: Option<u64>,
    text: Option<String>,
    /// Identifies the form, so that a note that is submitted twice is added only once.
    form: Option<String>,
    /// Set when the button is pressed a second time to confirm.
    sure: Option<String>,
}

impl ButtonPress {
    /// Returns the chosen action and its button's label.
    fn choice(&self) -> Option<(Choice, &'static str)> {
        let snooze = self.minutes.map(|minutes| Duration::from_secs(minutes.saturating_mul(60)));
        Some(match self.choice.as_str() {
            "acknowledge" => (Choice::Acknowledge, "Acknowledge"),
            "resolve" => (Choice::Resolve, "Resolve"),
            "escalate" => (Choice::Escalate, "Escalate"),
            "snooze" => (Choice::Snooze(snooze.unwrap_or(SNOOZE_DEFAULT)), "Snooze"),
            "note" => (
                Choice::Note(self.text.as_deref().filter(|text| !text.trim().is_empty())?.into()),
                "Add note",
            ),
            "worth_it" => (Choice::Rate(true), "Worth it"),
            "not_worth_it" => (Choice::Rate(false), "Not worth it"),
            "join" => (Choice::Join, "Accept"),
            "decline" => (Choice::Decline, "Decline"),
            _ => return None,
        })
    }

    /// Returns the form fields for a button that confirms or retries this press.
    fn fields(&self) -> Vec<(&'static str, String)> {
        let fields = [
            ("choice", Some(self.choice.clone())),
            ("minutes", self.minutes.map(|minutes| minutes.to_string())),
            ("text", self.text.clone()),
            ("form", self.form.clone()),
            ("sure", Some("yes".to_owned())),
        ];
        fields.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }
}

/// `POST /a/{token}`
pub(crate) async fn act(
    Extract(api): Extract<Arc<Api>>,
    Path(token): Path<String>,
    request: Request,
) -> Response {
    if request.uri().query() == Some(APP_QUERY) {
        let (status, text) = act_for_app(&api, &token, request).await;
        return (status, link_headers(), [(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")], text).into_response();
    }
    let recipient = match authenticate(&api, &token, &request) {
        Ok(recipient) => recipient,
        Err((status, why)) => return notice(status, &why),
    };
    let reader = reader(&api, &recipient, &request);
    let is_known =
        has_responded_before(request.headers()) || is_signed_in(&api, request.headers(), recipient.user.id);
    let pressed = Form::<ButtonPress>::from_request(request, &()).await.ok().map(|Form(pressed)| pressed);
    let Some((pressed, (choice, label))) = pressed.and_then(|press| Some((press.clone(), press.choice()?)))
    else {
        let text = "Your browser sent an invalid action. Open the link again.";
        return notice(StatusCode::BAD_REQUEST, &Notice::new("Nothing was done", text));
    };
    let is_fresh = api.deps.clock.now().since(recipient.grant.sent_at) < SCAN_TIME;
    if is_fresh && !is_known && pressed.sure.is_none() {
        let text = "This extra step stops link scanners from acting on your behalf. You only need to do it \
         once in this browser.";
        let confirmation =
            Notice { button: Some((label, pressed.fields())), ..Notice::new("Tap again to confirm", text) };
        return notice(StatusCode::OK, &confirmation);
    }
    let id = pressed
        .form
        .as_ref()
        .map(|form| format!("{}:{form}:{}", recipient.grant.contact_method, key_part(&choice)));
    match api
        .deps
        .answers()
        .reply_with_token(recipient.grant.clone(), ReplyContent::Choice(choice), id.as_deref())
        .await
    {
        Ok(ReplyResult { effect: Effect::Rejected(why), .. }) => {
            page(&api, &recipient, &reader, Some(nothing_done(&why))).await
        }
        Ok(_) => done(&token),
        Err(SubmitError::Pending { .. }) => {
            let text = "Your response is still being processed. Open the link again in a minute to check.";
            notice(StatusCode::ACCEPTED, &Notice::new("Your response was saved", text))
        }
        Err(error) => {
            tracing::warn!(%error, "failed to store a reply to a notification");
            let text = "The server could not save your response. Tap to try again.";
            let retry =
                Notice { button: Some((label, pressed.fields())), ..Notice::new("NOT completed", text) };
            notice(StatusCode::SERVICE_UNAVAILABLE, &retry)
        }
    }
}

/// Handles an action button in a push notification. Push apps show the user only whether the HTTP request
/// succeeded, so a success status is returned only if the chosen action has taken effect.
///
/// A push service's web app sends this request from a different origin, so any origin may read the response. That
/// is safe because the response contains no incident data, and cookies grant no permissions here.
async fn act_for_app(api: &Api, token: &str, request: Request) -> (StatusCode, String) {
    let grant = match authenticate(api, token, &request) {
        Ok(recipient) => recipient.grant,
        Err((status, why)) => return (status, why.text),
    };
    let pressed = Form::<ButtonPress>::from_request(request, &()).await.ok();
    let Some((choice, _)) = pressed.and_then(|Form(pressed)| pressed.choice()) else {
        return (StatusCode::BAD_REQUEST, "Nothing was done: invalid action.".to_owned());
    };
    // Acknowledging an incident that no longer needs to be acknowledged counts as success, because the incident is
    // already in the state that the user wanted.
    let must_change = matches!(choice, Choice::Escalate | Choice::Snooze(_));
    match api
        .deps
        .answers()
        .reply_with_token(grant, ReplyContent::Choice(choice), None)
        .await
        .map(|result| result.effect)
    {
        Ok(Effect::Rejected(why)) => (StatusCode::CONFLICT, nothing_done(&why)),
        Ok(Effect::Applied { done, .. }) if must_change && done.is_empty() => {
            (StatusCode::CONFLICT, "Nothing changed.".to_owned())
        }
        Ok(Effect::Applied { .. } | Effect::Tested) => (StatusCode::OK, "Done.".to_owned()),
        Err(SubmitError::Pending { .. }) => (StatusCode::ACCEPTED, "Your response was saved.".to_owned()),
        Err(error) => {
            tracing::warn!(%error, "failed to store a reply to a notification");
            (
                StatusCode::SERVICE_UNAVAILABLE,
                "NOT completed: the server could not save your response.".to_owned(),
            )
        }
    }
}

/// Redirects back to the page, so that reloading it does not repeat the action.
pub(super) fn done(token: &str) -> Response {
    // Use a relative URL, because a proxy may serve `pd` under a path prefix.
    let page: String = token.chars().take_while(char::is_ascii_alphanumeric).collect();
    let headers = [(header::LOCATION, page), (header::SET_COOKIE, SET_COOKIE.to_owned())];
    (StatusCode::SEE_OTHER, link_headers(), headers).into_response()
}

pub(super) fn has_responded_before(headers: &HeaderMap) -> bool {
    cookies(headers).any(|cookie| cookie == COOKIE)
}

/// Whether the request has a session for this user. A link scanner would not have a session, so a signed-in user
/// does not need to press the button twice. The action itself is still authorized by the token.
fn is_signed_in(api: &Api, headers: &HeaderMap, user: UserId) -> bool {
    let state = Arc::clone(&api.deps.incidents.borrow());
    let secrets = cookies(headers).filter_map(|cookie| {
        let (name, secret) = cookie.split_once('=')?;
        (name.strip_prefix(HOST_PREFIX).unwrap_or(name) == SESSION_COOKIE).then_some(secret)
    });
    secrets.take(SAME_NAME_MAX).any(|secret| {
        let sessions =
            state.tokens.referrers(user).filter(|token| token.session == Some(SessionKind::Browser));
        find_by_secret(sessions, secret, |token| &token.sha256)
            .is_some_and(|session| session.is_valid(&state, api.deps.clock.now()))
    })
}

fn cookies(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    lines.flat_map(|line| line.split(';')).map(str::trim)
}

fn reader(api: &Api, recipient: &TokenHolder, request: &Request) -> Reader {
    Reader::new(&recipient.user, Links::of(&api.deps.settings, request.uri(), request.headers()))
}

/// Returns the token's owner, or the error page to show if the token grants no access.
fn authenticate(api: &Api, token: &str, request: &Request) -> Result<TokenHolder, (StatusCode, Notice)> {
    let deny = |status, heading, why: &str| {
        (
            status,
            Notice::new(heading, format!("{why} Use the link in your latest notification, or run pd show.")),
        )
    };
    let Some(mut grant) = api.deps.keyring.read_reply_token(token) else {
        let heading = "Invalid link";
        if exceeds_invalid_link_limit(api, request) {
            let text = "Too many invalid links were opened from your network. Try again in a minute.";
            return Err((StatusCode::TOO_MANY_REQUESTS, Notice::new(heading, text)));
        }
        return Err(deny(StatusCode::FORBIDDEN, heading, INVALID_TOKEN));
    };
    let state = api.deps.answers().state();
    grant.incidents = state.without_duplicates(&grant.incidents);
    match grant.owner(&state, api.deps.clock.now()) {
        Ok(user) => Ok(TokenHolder { user: Arc::clone(user), grant }),
        Err(why @ ReplyRejection::Removed) => {
            Err(deny(StatusCode::GONE, "This link is no longer valid", &rejection_text(&why)))
        }
        Err(why) => Err(deny(StatusCode::GONE, "This link has expired", &rejection_text(&why))),
    }
}

/// Counts an invalid link against the client's rate limit, and returns whether the limit is exceeded.
pub fn exceeds_invalid_link_limit(api: &Api, request: &Request) -> bool {
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|ConnectInfo(peer)| peer.ip());
    let usage = api.invalid_links.take(client_group(peer), api.deps.clock.monotonic());
    usage.is_some_and(|usage| usage.exceeded)
}

/// Maps a client to its rate limit group. IPv6 clients are grouped by /64 network, because a single client can use
/// many addresses within that network.
pub fn client_group(peer: Option<IpAddr>) -> u64 {
    let network = match peer.map(|peer| peer.to_canonical()) {
        None => 0,
        Some(IpAddr::V4(address)) => u64::from(address.to_bits()),
        Some(IpAddr::V6(address)) => (address.to_bits() >> 64) as u64,
    };
    network % CLIENT_GROUPS
}

async fn page(api: &Api, recipient: &TokenHolder, reader: &Reader, feedback: Option<String>) -> Response {
    match page_content::render(api, recipient, reader, feedback).await {
        Ok(html) => (link_headers(), Html(html)).into_response(),
        Err(reason) => failed(&reason),
    }
}

/// Formats a choice for the key that deduplicates repeated presses. Keys are stored, so this format must never
/// change.
fn key_part(choice: &Choice) -> String {
    match choice {
        Choice::Acknowledge => "Acknowledge".to_owned(),
        Choice::Resolve => "Resolve".to_owned(),
        Choice::Escalate => "Escalate".to_owned(),
        Choice::Join => "Join".to_owned(),
        Choice::Decline => "Decline".to_owned(),
        Choice::Rate(is_worth_it) => format!("Rate({is_worth_it})"),
        Choice::Snooze(Duration::ZERO) => "Snooze(0ns)".to_owned(),
        Choice::Snooze(time) => format!("Snooze({}s)", time.as_secs()),
        Choice::Note(text) => format!("Note({})", quoted(text)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ipv6_addresses_in_one_subnet_count_as_one_client() {
        let group = |text: &str| client_group(text.parse().ok());
        assert_eq!(group("2001:db8::1"), group("2001:db8::ffff:1"));
        assert_ne!(group("2001:db8::1"), group("2001:db8:0:1::1"));
        assert_eq!(group("::ffff:10.0.0.1"), group("10.0.0.1"));
        assert_ne!(group("10.0.0.2"), group("10.0.0.1"));
    }

    #[test]
    fn every_template_button_maps_to_a_choice() {
        let page = include_str!("../templates/answer.html");
        let buttons =
            page.split("name=\"choice\" value=\"").skip(1).filter_map(|rest| rest.split('"').next());
        let buttons: Vec<_> = buttons.collect();
        assert!(buttons.len() >= 7, "{buttons:?}");
        for choice in buttons {
            let text = Some("on my way".to_owned());
            let pressed =
                ButtonPress { choice: choice.to_owned(), minutes: None, text, form: None, sure: None };
            assert!(pressed.choice().is_some(), "{choice}");
        }
    }

    #[test]
    fn deduplication_key_for_each_choice_is_stable() {
        for (choice, part) in [
            (Choice::Acknowledge, "Acknowledge"),
            (Choice::Resolve, "Resolve"),
            (Choice::Escalate, "Escalate"),
            (Choice::Join, "Join"),
            (Choice::Decline, "Decline"),
            (Choice::Rate(false), "Rate(false)"),
            (Choice::Snooze(Duration::ZERO), "Snooze(0ns)"),
            (Choice::Snooze(SNOOZE_DEFAULT), "Snooze(3600s)"),
            (Choice::Note("it's \"Å\"\r\n\\".into()), r#"Note("it's \"Å\"\r\n\\")"#),
        ] {
            assert_eq!(key_part(&choice), part);
        }
    }
}
