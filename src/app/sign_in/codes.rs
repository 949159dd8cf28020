//! `/login`: signing in with a one-time code, either typed in or embedded in a link.
//!
//! Responses do not reveal whether a user exists. Failed attempts are recorded in the background, so that response
//! times do not reveal it either.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Form, Path, Query};
use axum::response::Response;
use http::StatusCode;
use pd_api::rest::context::Api;
use pd_base::address;
use pd_base::error_text::excerpt;
use pd_base::zone::Zone;
use pd_domain::access::actor::Actor;
use pd_domain::access::sign_in::{CodeChannel, CodeKind, CodeRejection, NewSession, Proof, SignIns};
use pd_domain::command::Operation;
use pd_domain::id::UserId;
use pd_pipeline::keyring::user_tokens::ShortCode;
use serde::Deserialize;
use tokio::sync::OwnedSemaphorePermit;

use super::browser::{Browser, SignInError, render};
use crate::PROFILE_PAGE;

const EMAIL_BYTES_MAX: usize = 320;
pub(super) const NEXT_BYTES_MAX: usize = 1_000;

#[derive(Template)]
#[template(path = "login.html")]
struct LoginPage<'a> {
    heading: &'static str,
    root: String,
    said: Option<String>,
    address_mismatch: Option<String>,
    /// The name of the identity provider.
    provider: Option<&'a str>,
    form: &'a Fields,
    /// Whether this is the second step, which asks only for the code.
    awaits_code: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    email: String,
    code: String,
    /// How to send the code: `mail` or `telephone`.
    way: String,
    /// The path to redirect to after signing in.
    next: String,
    /// Why the browser was redirected here.
    why: String,
}

fn page(browser: &Browser, status: StatusCode, message: Option<String>, form: &Fields) -> Response {
    let provider = browser.app.oidc.as_ref().map(|oidc| oidc.name());
    let awaits_code = !form.email.is_empty();
    // Limit the length of these fields, because the page repeats them several times.
    let bounded =
        |text: &String, bytes_max| if text.len() <= bytes_max { text.clone() } else { String::new() };
    let form = &Fields {
        email: bounded(&form.email, EMAIL_BYTES_MAX),
        next: bounded(&browser.destination(&form.next).unwrap_or_default(), NEXT_BYTES_MAX),
        why: bounded(&form.why, NEXT_BYTES_MAX),
        ..Fields::default()
    };
    let said = message.as_deref().map(excerpt);
    let address_mismatch = browser.address_mismatch();
    let root = browser.root();
    let page = render(
        status,
        &LoginPage { heading: "Sign in to pd", root, said, address_mismatch, provider, form, awaits_code },
    );
    browser.remember_destination(page, &form.next)
}

pub(super) fn failure_page(browser: &Browser, error: &SignInError) -> Response {
    failure_page_with_form(browser, error, &Fields::default())
}

fn failure_page_with_form(browser: &Browser, error: &SignInError, form: &Fields) -> Response {
    page(browser, error.status(), Some(format!("Sign-in failed: {error}.")), form)
}

pub(super) async fn show(browser: Browser, Query(mut form): Query<Fields>) -> Response {
    // Validate the address, because the page displays it and a crafted link must not be able to inject other text.
    form.email = address::email(&form.email).unwrap_or_default();
    let message = match form.why.as_str() {
        "ended" => Some("Your session has expired or was revoked."),
        "out" => Some("You have been signed out."),
        "again" => Some("Sign in again to continue. This action grants long-term access to your account."),
        _ => None,
    };
    page(&browser, StatusCode::OK, message.map(str::to_owned), &form)
}

pub(super) async fn send(browser: Browser, Form(form): Form<Fields>) -> Response {
    let api = &browser.api;
    let way = if form.way == "telephone" { CodeChannel::Phone } else { CodeChannel::Email };
    let permit = match browser.app.attempt(browser.client).and_then(|()| browser.app.command_permit()) {
        Ok(permit) => permit,
        Err(error) => return failure_page_with_form(&browser, &error, &form),
    };
    if let Some((user, _)) =
        find(api, &form.email).filter(|(_, sign_ins)| sign_ins.may_send(way, api.deps.clock.now()))
    {
        submit_later(
            api,
            permit,
            Operation::IssueCode { user, nonce: api.deps.ids.random(), kind: CodeKind::Sent(way) },
        );
    }
    let message = "If that address has an account, we sent it a code. If you already have two unused codes, \
     use one of those.";
    page(&browser, StatusCode::OK, Some(message.to_owned()), &form)
}

pub(super) async fn enter(browser: Browser, Form(form): Form<Fields>) -> Response {
    let secret = browser.random_secret();
    let redeemed = redeem_typed(&browser, &form, browser.new_session(&secret));
    match browser.app.counting_failure(browser.client, redeemed).await {
        Ok(_) => browser.finish_sign_in(&secret, &form.next),
        Err(error) => failure_page_with_form(&browser, &error, &form),
    }
}

async fn redeem_typed(browser: &Browser, form: &Fields, session: NewSession) -> Result<UserId, SignInError> {
    let api = &browser.api;
    let now = browser.api.deps.clock.now();
    // Take the permit before checking the code, so that every wrong guess can be recorded.
    let permit = browser.app.command_permit()?;
    let typed = ShortCode::parse(&form.code)
        .ok_or_else(|| SignInError::Denied("the code must be eight letters and digits".to_owned()))?;
    let invalid_code = || {
        SignInError::Denied(
            "the code is incorrect, expired, or already used, or there were too many attempts; open the \
             sign-in link for details"
                .to_owned(),
        )
    };
    let (user, sign_ins) = find(api, &form.email).ok_or_else(invalid_code)?;
    if let Some(code) =
        sign_ins.typeable(now).find(|code| api.deps.keyring.short_code(user, code.nonce) == typed)
    {
        let operation = Operation::SignInByCode { user, nonce: code.nonce, proof: Proof::Typed, session };
        // The error must not reveal that the guess was correct.
        return browser
            .app
            .start_session(Some(user), operation)
            .await
            .map_err(|error| if matches!(error, SignInError::Denied(_)) { invalid_code() } else { error });
    }
    if sign_ins.typeable(now).next().is_some() {
        submit_later(api, permit, Operation::CountWrongCode { user });
    }
    Err(invalid_code())
}

fn find(api: &Api, email: &str) -> Option<(UserId, Arc<SignIns>)> {
    let fingerprint =
        api.deps.keyring.fingerprint(&address::email(email).unwrap_or_else(|_| email.to_owned()));
    let state = api.deps.incidents.borrow();
    let user = state.users.with_unique_key(&fingerprint)?.id;
    Some((user, state.sign_ins.get(&user).cloned().unwrap_or_default()))
}

fn submit_later(api: &Api, permit: OwnedSemaphorePermit, operation: Operation) {
    let commands = Arc::clone(&api.deps.commands);
    tokio::spawn(async move {
        if let Err(error) = commands.submit(Actor::SERVER, None, operation).await {
            tracing::warn!(%error, "failed to store sign-in attempt");
        }
        drop(permit);
    });
}

#[derive(Template)]
#[template(path = "login_link.html")]
struct LinkPage {
    root: String,
    name: String,
    /// Whether the link may be redeemed automatically. This is false if the browser is signed in as a different
    /// user, because switching accounts requires confirmation.
    is_expected: bool,
}

/// Shows a confirmation page for a sign-in link. This does not redeem the link, because email scanners open links
/// before the user does.
pub(super) async fn show_link(
    browser: Browser,
    Path(token): Path<String>,
    Query(form): Query<Fields>,
) -> Response {
    let user = match check_link(&browser, &token) {
        Ok((user, _)) => user,
        Err(error) => {
            return failure_page_with_form(
                &browser,
                &error,
                &Fields { next: form.next, ..Fields::default() },
            );
        }
    };
    let name = browser.api.deps.incidents.borrow().users.get(&user).map(|user| user.name.to_string());
    let is_expected = browser.session().is_none_or(|session| session.user == Some(user));
    render(StatusCode::OK, &LinkPage { root: browser.root(), name: name.unwrap_or_default(), is_expected })
}

/// Redeems a sign-in link. By default, this redirects to the page where the user can set up their phone, but the
/// link may specify another page.
pub(super) async fn use_link(
    browser: Browser,
    Path(token): Path<String>,
    Query(form): Query<Fields>,
) -> Response {
    let secret = browser.random_secret();
    match redeem_link(&browser, &token, browser.new_session(&secret)).await {
        Ok(_) => browser
            .finish_sign_in(&secret, browser.destination(&form.next).as_deref().unwrap_or(PROFILE_PAGE)),
        Err(error) => {
            failure_page_with_form(&browser, &error, &Fields { next: form.next, ..Fields::default() })
        }
    }
}

pub(super) async fn redeem_link(
    browser: &Browser,
    token: &str,
    session: NewSession,
) -> Result<UserId, SignInError> {
    let (user, nonce) = check_link(browser, token)?;
    browser
        .app
        .start_session(Some(user), Operation::SignInByCode { user, nonce, proof: Proof::Link, session })
        .await
}

/// Describes why a link was rejected. If the link was already used, the text says when, in the user's time zone.
/// This lets the user tell whether someone else used it.
fn rejection_text(browser: &Browser, user: UserId, error: CodeRejection) -> String {
    let text = error.to_string();
    let CodeRejection::Used(at) = error else { return text };
    let state = browser.api.deps.incidents.borrow();
    let zone = state.users.get(&user).map_or_else(Zone::utc, |user| Zone::named_or_utc(&user.time_zone));
    text.replace(&format!("at {}", at.to_iso()), &format!("on {}", zone.format_with_zone(at)))
}

/// Validates a sign-in link. Only invalid links count against the rate limit, so that an attacker cannot block the
/// use of a valid link.
fn check_link(browser: &Browser, token: &str) -> Result<(UserId, u64), SignInError> {
    let deps = &browser.api.deps;
    let checked =
        deps.keyring.read_sign_in(token).ok_or_else(|| "the token is malformed".to_owned()).and_then(
            |(user, nonce)| {
                let sign_ins = deps.incidents.borrow().sign_ins.get(&user).cloned().unwrap_or_default();
                sign_ins
                    .check(nonce, Proof::Link, deps.clock.now())
                    .map(|_| (user, nonce))
                    .map_err(|error| rejection_text(browser, user, error))
            },
        );
    checked.or_else(|reason| {
        browser
            .app
            .attempt(browser.client)
            .and(Err(SignInError::Denied(format!("this link is not valid: {reason}"))))
    })
}
