//! `/login`: signing in by a code that is typed, or by its link.
//!
//! No answer tells whether a user exists, not even by its time: what a wrong attempt stores is stored afterwards.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Form, Path, Query};
use axum::response::Response;
use http::StatusCode;
use pd_base::address;
use pd_domain::command::{Actor, Operation};
use pd_domain::id::UserId;
use pd_domain::sign_in::{CodeKind, NewSession, Proof, SignIns, Way};
use pd_pipeline::keyring::personal::ShortCode;
use serde::Deserialize;
use tokio::sync::OwnedSemaphorePermit;

use super::browser::{Browser, Refusal, render};
use crate::app::OWN_PAGE;
use crate::rest::context::Api;

#[derive(Template)]
#[template(path = "login.html")]
struct LoginPage<'a> {
    heading: &'static str,
    base: &'a str,
    said: Option<String>,
    /// The name of the identity provider.
    provider: Option<&'a str>,
    form: &'a Fields,
    /// Whether a code is on its way, so that its field comes first.
    awaits_code: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    email: String,
    code: String,
    /// `mail` or `telephone`.
    way: String,
    /// The path of the page that was wanted.
    next: String,
    /// Why the browser was led here.
    why: String,
}

fn page(browser: &Browser, status: StatusCode, said: Option<String>, form: &Fields) -> Response {
    let provider = browser.api.deps.oidc.as_ref().map(|oidc| oidc.name());
    let awaits_code = !form.email.is_empty();
    render(
        status,
        &LoginPage { heading: "Sign in to pd", base: browser.base(), said, provider, form, awaits_code },
    )
}

pub(super) fn refuse(browser: &Browser, refusal: &Refusal) -> Response {
    refuse_form(browser, refusal, &Fields::default())
}

fn refuse_form(browser: &Browser, refusal: &Refusal, form: &Fields) -> Response {
    page(browser, refusal.status(), Some(format!("You are not signed in: {refusal}.")), form)
}

pub(super) async fn show(browser: Browser, Query(form): Query<Fields>) -> Response {
    let said = match form.why.as_str() {
        "ended" => Some("Your session has ended."),
        "out" => Some("You are signed out."),
        "again" => Some("Sign in once more: what you are about to do gives lasting access."),
        _ => None,
    };
    page(&browser, StatusCode::OK, said.map(str::to_owned), &form)
}

pub(super) async fn send(browser: Browser, Form(form): Form<Fields>) -> Response {
    let (api, way) = (&browser.api, if form.way == "telephone" { Way::Telephone } else { Way::Mail });
    let permit = match api.attempt(browser.client).and_then(|()| api.command_permit()) {
        Ok(permit) => permit,
        Err(refusal) => return refuse_form(&browser, &refusal, &form),
    };
    if let Some((user, _)) =
        find(api, &form.email).filter(|(_, known)| known.may_send(way, api.deps.clock.now()))
    {
        submit_later(
            api,
            permit,
            Operation::IssueCode { user, nonce: api.deps.ids.random(), kind: CodeKind::Sent(way) },
        );
    }
    let said =
        "If a user has this address, a code is on its way, unless two of the last ten minutes still work.";
    page(&browser, StatusCode::OK, Some(said.to_owned()), &form)
}

pub(super) async fn enter(browser: Browser, Form(form): Form<Fields>) -> Response {
    let secret = browser.random_secret();
    match redeem_typed(&browser, &form, browser.new_session(&secret)).await {
        Ok(_) => browser.welcome(&secret, &form.next),
        Err(refusal) => refuse_form(&browser, &refusal, &form),
    }
}

async fn redeem_typed(browser: &Browser, form: &Fields, session: NewSession) -> Result<UserId, Refusal> {
    let (api, now) = (&browser.api, browser.api.deps.clock.now());
    api.attempt(browser.client)?;
    // Before the code is looked at: each wrong one must be counted.
    let permit = api.command_permit()?;
    let typed = ShortCode::parse(&form.code)
        .ok_or_else(|| Refusal::Denied("a code has eight letters and digits".to_owned()))?;
    let wrong = || {
        Refusal::Denied(
            "this code is wrong, used or too old, or too many were tried; its link says which".to_owned(),
        )
    };
    let (user, known) = find(api, &form.email).ok_or_else(wrong)?;
    if let Some(code) =
        known.typeable(now).find(|code| api.deps.keyring.short_code(user, code.nonce) == typed)
    {
        let operation = Operation::SignInByCode { user, nonce: code.nonce, proof: Proof::Typed, session };
        // A refusal must not say that a guess was right.
        return api
            .start_session(Some(user), operation)
            .await
            .map_err(|it| if matches!(it, Refusal::Denied(_)) { wrong() } else { it });
    }
    if known.typeable(now).next().is_some() {
        submit_later(api, permit, Operation::CountWrongCode { user });
    }
    Err(wrong())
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
            tracing::warn!(%error, "cannot store an attempt to sign in");
        }
        drop(permit);
    });
}

#[derive(Template)]
#[template(path = "login_link.html")]
struct LinkPage {
    root: String,
    name: String,
    /// Whether the link may be used without a tap. It must not turn somebody who is signed in into another user unasked.
    is_expected: bool,
}

/// Changes nothing, since scanners open links.
pub(super) async fn show_link(browser: Browser, Path(token): Path<String>) -> Response {
    let user = match check_link(&browser, &token) {
        Ok((user, _)) => user,
        Err(refusal) => return refuse(&browser, &refusal),
    };
    let name = browser.api.deps.incidents.borrow().users.get(&user).map(|user| user.name.to_string());
    let is_expected = browser.session().is_none_or(|session| session.user == Some(user));
    render(StatusCode::OK, &LinkPage { root: browser.root(), name: name.unwrap_or_default(), is_expected })
}

/// Unless the link names another page, it leads to where a telephone is set up.
pub(super) async fn use_link(
    browser: Browser,
    Path(token): Path<String>,
    Query(form): Query<Fields>,
) -> Response {
    let secret = browser.random_secret();
    match redeem_link(&browser, &token, browser.new_session(&secret)).await {
        Ok(_) => browser.welcome(&secret, if form.next.is_empty() { OWN_PAGE } else { &form.next }),
        Err(refusal) => refuse(&browser, &refusal),
    }
}

pub(super) async fn redeem_link(
    browser: &Browser,
    token: &str,
    session: NewSession,
) -> Result<UserId, Refusal> {
    let (user, nonce) = check_link(browser, token)?;
    browser
        .api
        .start_session(Some(user), Operation::SignInByCode { user, nonce, proof: Proof::Link, session })
        .await
}

/// Only links that do not work count as attempts, so that no attack keeps a right one out.
fn check_link(browser: &Browser, token: &str) -> Result<(UserId, u64), Refusal> {
    let deps = &browser.api.deps;
    let checked = deps.keyring.read_sign_in(token).ok_or_else(|| "it is damaged".to_owned()).and_then(
        |(user, nonce)| {
            let known = deps.incidents.borrow().sign_ins.get(&user).cloned().unwrap_or_default();
            known
                .check(nonce, Proof::Link, deps.clock.now())
                .map(|_| (user, nonce))
                .map_err(|refusal| refusal.to_string())
        },
    );
    checked.or_else(|why| {
        browser
            .api
            .attempt(browser.client)
            .and(Err(Refusal::Denied(format!("this link does not work: {why}"))))
    })
}
