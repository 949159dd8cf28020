//! `/a/TOKEN`: the page behind the link in a message, where its recipient acts without signing in.
//!
//! Mail programs and scanners open links, also in real browsers, and some press buttons. So opening the page changes
//! nothing, in whatever way; only its buttons do, and soon after the message a browser that is not known yet must press
//! twice.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{ConnectInfo, Form, FromRequest as _, Path, Request, State as Extract};
use axum::response::{Html, IntoResponse as _, Response};
use http::{HeaderMap, StatusCode, header};
use pd_base::encoding::quoted;
use pd_channels::answers::APP_QUERY;
use pd_domain::answer::{AnswerResult, Choice, Effect, Refusal, SNOOZE_DEFAULT, Said};
use serde::Deserialize;

use super::page_content::{self, Answerer, Notice};
use super::reply::{INVALID_TOKEN, nothing_done, refusal};
use super::standing::Reader;
use crate::deps::SubmitError;
use crate::html::Reached;
use crate::rest::context::Api;
use crate::rest::links::Links;

/// So long after a message, scanners are at work.
pub(super) const SCAN_TIME: Duration = Duration::from_secs(5 * 60);
/// Invalid links that a group of clients may open in a minute; valid ones are not limited.
pub(crate) const INVALID_PER_MINUTE: u32 = 30;
/// Number of these groups, so that their list stays short.
const CLIENT_GROUPS: u64 = 4093;

/// Marks a browser in which somebody has answered. It permits nothing. The browser returns it for all paths in `/a`.
const COOKIE: &str = "pd_answered=1";
const SET_COOKIE: &str = "pd_answered=1; Max-Age=31536000; HttpOnly; SameSite=Lax";

/// `GET /a/{token}`
pub(crate) async fn show(
    Extract(api): Extract<Arc<Api>>,
    Path(token): Path<String>,
    request: Request,
) -> Response {
    match answerer(&api, &token, &request) {
        Ok(answerer) => page(&api, &answerer, &reader(&api, &answerer, &request), None).await,
        Err((status, why)) => notice(status, &why),
    }
}

/// A pressed button.
#[derive(Clone, Deserialize)]
pub(crate) struct Pressed {
    choice: String,
    minutes: Option<u64>,
    text: Option<String>,
    /// Identifies a form, so that a note that is sent twice is written once.
    form: Option<String>,
    /// Pressed twice.
    sure: Option<String>,
}

impl Pressed {
    /// What was chosen, and the button's text.
    fn choice(&self) -> Option<(Choice, &'static str)> {
        let snooze = self.minutes.map(|minutes| Duration::from_secs(minutes.saturating_mul(60)));
        Some(match self.choice.as_str() {
            "acknowledge" => (Choice::Acknowledge, "Acknowledge"),
            "resolve" => (Choice::Resolve, "Resolve"),
            "escalate" => (Choice::Escalate, "Escalate"),
            "snooze" => (Choice::Snooze(snooze.unwrap_or(SNOOZE_DEFAULT)), "Snooze"),
            "note" => (
                Choice::Note(self.text.as_deref().filter(|text| !text.trim().is_empty())?.into()),
                "Add the note",
            ),
            "worth_it" => (Choice::Rate(true), "It was worth it"),
            "not_worth_it" => (Choice::Rate(false), "It was not worth it"),
            "join" => (Choice::Join, "I will help"),
            "decline" => (Choice::Decline, "I cannot help"),
            _ => return None,
        })
    }

    /// The same, for the button that is pressed next.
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
        return (status, Reached::ByLink.headers(), [(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")], text)
            .into_response();
    }
    let answerer = match answerer(&api, &token, &request) {
        Ok(answerer) => answerer,
        Err((status, why)) => return notice(status, &why),
    };
    let (reader, is_known) = (reader(&api, &answerer, &request), is_known(request.headers()));
    let pressed = Form::<Pressed>::from_request(request, &()).await.ok().map(|Form(pressed)| pressed);
    let Some((pressed, (choice, label))) = pressed.and_then(|it| Some((it.clone(), it.choice()?))) else {
        let text = "The browser did not send a valid choice. Open the link again.";
        return notice(StatusCode::BAD_REQUEST, &Notice::new("Nothing was done", text));
    };
    let is_fresh = api.deps.clock.now().since(answerer.grant.sent_at) < SCAN_TIME;
    if is_fresh && !is_known && pressed.sure.is_none() {
        let text = "Tap once more: programs that check messages press buttons, too. After this, your browser is known.";
        let again = Notice { button: Some((label, pressed.fields())), ..Notice::new("Not done yet", text) };
        return notice(StatusCode::OK, &again);
    }
    let id = pressed
        .form
        .as_ref()
        .map(|form| format!("{}:{form}:{}", answerer.grant.contact_method, key_part(&choice)));
    match api.deps.answers.answer(answerer.grant.clone(), Said::Choice(choice), id.as_deref()).await {
        Ok(AnswerResult { effect: Effect::Refused(why), .. }) => {
            page(&api, &answerer, &reader, Some(nothing_done(&why))).await
        }
        Ok(_) => done(&token),
        Err(SubmitError::Pending { .. }) => {
            let text = "It is not processed yet. Open the link again in a minute, to see how things stand.";
            notice(StatusCode::ACCEPTED, &Notice::new("Your answer is stored", text))
        }
        Err(error) => {
            tracing::warn!(%error, "an answer to a message could not be stored");
            let text = "The server could not store your answer. Tap to try again.";
            let again = Notice { button: Some((label, pressed.fields())), ..Notice::new("NOT done", text) };
            notice(StatusCode::SERVICE_UNAVAILABLE, &again)
        }
    }
}

/// The button of a notification. Apps show only whether the status is one of success, so it is one only if the choice
/// holds. A web app calls from its own origin, so any origin may read the reply: it has nothing of the incident, and no
/// cookie permits anything.
async fn act_for_app(api: &Api, token: &str, request: Request) -> (StatusCode, String) {
    let grant = match answerer(api, token, &request) {
        Ok(answerer) => answerer.grant,
        Err((status, why)) => return (status, why.text),
    };
    let pressed = Form::<Pressed>::from_request(request, &()).await.ok();
    let Some((choice, _)) = pressed.and_then(|Form(pressed)| pressed.choice()) else {
        return (StatusCode::BAD_REQUEST, "Nothing was done: the choice is not valid.".to_owned());
    };
    // What needs no acknowledgement any more is as its reader wants it.
    let must_change = matches!(choice, Choice::Escalate | Choice::Snooze(_));
    match api.deps.answers.answer(grant, Said::Choice(choice), None).await.map(|result| result.effect) {
        Ok(Effect::Refused(why)) => (StatusCode::CONFLICT, nothing_done(&why)),
        Ok(Effect::Applied { done, .. }) if must_change && done.is_empty() => {
            (StatusCode::CONFLICT, "Nothing changed.".to_owned())
        }
        Ok(Effect::Applied { .. } | Effect::Tested) => (StatusCode::OK, "Done.".to_owned()),
        Err(SubmitError::Pending { .. }) => (StatusCode::ACCEPTED, "Your answer is stored.".to_owned()),
        Err(error) => {
            tracing::warn!(%error, "an answer to a message could not be stored");
            (StatusCode::SERVICE_UNAVAILABLE, "NOT done: the server could not store your answer.".to_owned())
        }
    }
}

/// Leads back to the page, so that reloading it repeats nothing.
pub(super) fn done(token: &str) -> Response {
    // Relative, since a proxy may serve `pd` under another path.
    let page: String = token.chars().take_while(char::is_ascii_alphanumeric).collect();
    let headers = [(header::LOCATION, page), (header::SET_COOKIE, SET_COOKIE.to_owned())];
    (StatusCode::SEE_OTHER, Reached::ByLink.headers(), headers).into_response()
}

pub(super) fn is_known(headers: &HeaderMap) -> bool {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    cookies.flat_map(|value| value.split(';')).any(|cookie| cookie.trim() == COOKIE)
}

fn reader(api: &Api, answerer: &Answerer, request: &Request) -> Reader {
    Reader::new(&answerer.user, Links::of(&api.deps.settings, request.uri(), request.headers()))
}

/// Whoever the token belongs to, or what the page says if it permits nothing.
fn answerer(api: &Api, token: &str, request: &Request) -> Result<Answerer, (StatusCode, Notice)> {
    let refused = |status, heading, why: &str| {
        (status, Notice::new(heading, format!("{why} Open the link in the latest message, or use pd show.")))
    };
    let Some(grant) = api.deps.keyring.read_answer(token) else {
        let heading = "This link is damaged";
        if are_too_many(api, request) {
            let text = "Too many invalid links were opened from your network. Try again in a minute.";
            return Err((StatusCode::TOO_MANY_REQUESTS, Notice::new(heading, text)));
        }
        return Err(refused(StatusCode::FORBIDDEN, heading, INVALID_TOKEN));
    };
    match grant.owner(&api.deps.answers.state(), api.deps.clock.now()) {
        Ok(user) => Ok(Answerer { user: Arc::clone(user), grant }),
        Err(why @ Refusal::Removed) => Err(refused(StatusCode::GONE, "This link has ended", &refusal(&why))),
        Err(why) => Err(refused(StatusCode::GONE, "This link has expired", &refusal(&why))),
    }
}

/// Counts an invalid link.
pub(crate) fn are_too_many(api: &Api, request: &Request) -> bool {
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|ConnectInfo(peer)| peer.ip());
    let usage = api.invalid_links.take(client_group(peer), api.deps.clock.monotonic());
    usage.is_some_and(|usage| usage.exceeded)
}

/// Clients with IPv6 have many addresses in one network.
pub(crate) fn client_group(peer: Option<IpAddr>) -> u64 {
    let network = match peer.map(|peer| peer.to_canonical()) {
        None => 0,
        Some(IpAddr::V4(address)) => u64::from(address.to_bits()),
        Some(IpAddr::V6(address)) => (address.to_bits() >> 64) as u64,
    };
    network % CLIENT_GROUPS
}

async fn page(api: &Api, answerer: &Answerer, reader: &Reader, said: Option<String>) -> Response {
    match page_content::render(api, answerer, reader, said).await {
        Ok(html) => (Reached::ByLink.headers(), Html(html)).into_response(),
        Err(reason) => failed(&reason),
    }
}

pub(crate) fn notice(status: StatusCode, notice: &Notice) -> Response {
    match notice.html() {
        Ok(html) => (status, Reached::ByLink.headers(), Html(html)).into_response(),
        Err(reason) => failed(&reason),
    }
}

fn failed(reason: &str) -> Response {
    tracing::error!(reason, "cannot render the page of a message");
    (StatusCode::INTERNAL_SERVER_ERROR, Reached::ByLink.headers(), Html("The page cannot be shown."))
        .into_response()
}

/// A choice in the key by which a second press is recognised. Keys are stored, so the spelling never changes.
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
    fn a_network_is_one_client() {
        let group = |text: &str| client_group(text.parse().ok());
        assert_eq!(group("2001:db8::1"), group("2001:db8::ffff:1"));
        assert_ne!(group("2001:db8::1"), group("2001:db8:0:1::1"));
        assert_eq!(group("::ffff:10.0.0.1"), group("10.0.0.1"));
        assert_ne!(group("10.0.0.2"), group("10.0.0.1"));
    }

    #[test]
    fn every_button_is_understood() {
        let page = include_str!("../templates/answer.html");
        let buttons =
            page.split("name=\"choice\" value=\"").skip(1).filter_map(|rest| rest.split('"').next());
        let buttons: Vec<_> = buttons.collect();
        assert!(buttons.len() >= 7, "{buttons:?}");
        for choice in buttons {
            let text = Some("on my way".to_owned());
            let pressed = Pressed { choice: choice.to_owned(), minutes: None, text, form: None, sure: None };
            assert!(pressed.choice().is_some(), "{choice}");
        }
    }

    #[test]
    fn keys_of_choices_never_change() {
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
