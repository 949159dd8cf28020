//! How `pd login` gets a token: the CLI shows a code and polls until a user authorizes it in a browser.

use std::sync::Arc;

use askama::Template;
use axum::body::Body;
use axum::extract::{Form, Query};
use axum::response::Response;
use http::StatusCode;
use pd_api::configuration::tokens::random_token;
use pd_api::html::Notice;
use pd_api::rest::auth::sha256_hex;
use pd_api::rest::context::RequestContext;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::rest::{body, response};
use pd_api::routes::Routes;
use pd_base::details::one_line;
use pd_domain::access::Access::ManageSelf;
use pd_domain::access::sign_in::{CodeKind, NewSession, Proof};
use pd_domain::access::token::SessionKind;
use pd_domain::command::Operation;
use pd_domain::id::UserId;
use pd_pipeline::keyring::user_tokens::ShortCode;
use pd_wire::rest::envelope::One;
use pd_wire::rest::sign_in::{TerminalLogin, TerminalRequest};
use serde::Deserialize;

use super::browser::{Browser, SignInError, render};
use super::codes::redeem_link;

const PAGE: &str = "/login/terminal";
const SECRET_CHARS_MIN: usize = 32;
const TYPED_CODE_BYTES_MAX: usize = 32;
const LABEL_CHARS_MAX: usize = 100;
const RETRY_AFTER: std::time::Duration = std::time::Duration::from_secs(10);

pub(crate) fn routes() -> Routes {
    Routes::default().get(PAGE, ManageSelf, show).post(PAGE, ManageSelf, authorize)
}

/// Handles `POST /login/token`, which the CLI polls until it receives a token.
pub(crate) async fn poll(browser: Browser, body: Body) -> ApiResult {
    let One::<TerminalRequest>(request) = body::read(body, None).await?;
    let api = &browser.api;
    let token = random_token(&*browser.api.deps.ids);
    let label: String = one_line(&request.label).chars().take(LABEL_CHARS_MAX).collect();
    let session = NewSession {
        kind: SessionKind::Terminal,
        sha256: sha256_hex(&token).into(),
        label: label.into(),
        replaces: None,
    };
    let user = if let Some(link) = &request.link {
        redeem_link(&browser, link, session).await
    } else if request.secret.len() < SECRET_CHARS_MIN {
        return Err(Error::invalid(format!(
            "login.secret: expected at least {SECRET_CHARS_MIN} random characters"
        )));
    } else if browser
        .app
        .sign_in_limits
        .polls
        .take(browser.client, api.deps.clock.monotonic())
        .is_some_and(|usage| usage.exceeded)
    {
        Err(SignInError::TooMany)
    } else {
        let code = api.deps.keyring.terminal_code(&request.secret);
        let Some(user) = authorized_by(&browser, code) else {
            let url = browser.links.external_url(&format!("{PAGE}?code={code}"));
            return Ok(response::json(
                StatusCode::OK,
                &One(TerminalLogin::Pending { code: code.to_string(), url }),
            ));
        };
        browser
            .app
            .start_session(
                Some(user),
                Operation::SignInByCode { user, nonce: code.number(), proof: Proof::Terminal, session },
            )
            .await
    };
    let user = user.map_err(|error| match error.status() {
        StatusCode::TOO_MANY_REQUESTS => Error::too_many(RETRY_AFTER),
        StatusCode::FORBIDDEN => Error::denied(error.to_string()),
        _ => Error::unavailable(error.to_string(), RETRY_AFTER),
    })?;
    let name = api.deps.incidents.borrow().users.get(&user).map(|user| user.name.to_string());
    Ok(response::json(StatusCode::OK, &One(TerminalLogin::Done { token, user: name.unwrap_or_default() })))
}

fn authorized_by(browser: &Browser, code: ShortCode) -> Option<UserId> {
    let state = Arc::clone(&browser.api.deps.incidents.borrow());
    let now = browser.api.deps.clock.now();
    state
        .sign_ins
        .iter()
        .find(|(_, sign_ins)| sign_ins.check(code.number(), Proof::Terminal, now).is_ok())
        .map(|(user, _)| *user)
}

#[derive(Template)]
#[template(path = "login_terminal.html")]
struct TerminalPage<'a> {
    heading: &'static str,
    root: String,
    said: Option<&'static str>,
    code: &'a str,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    code: String,
}

fn page(browser: &Browser, cx: &RequestContext, code: &str, message: Option<&'static str>) -> Response {
    let code = if code.len() <= TYPED_CODE_BYTES_MAX { code } else { "" };
    if !browser.has_signed_in_recently(&cx.token) {
        return browser.redirect_to_sign_in("again", &format!("{PAGE}?code={code}"));
    }
    let status = if message.is_some() { StatusCode::BAD_REQUEST } else { StatusCode::OK };
    render(status, &TerminalPage { heading: "Authorize the CLI", root: browser.root(), said: message, code })
}

async fn show(browser: Browser, cx: RequestContext, Query(form): Query<Fields>) -> Response {
    page(&browser, &cx, &form.code, None)
}

async fn authorize(browser: Browser, mut cx: RequestContext, Form(form): Form<Fields>) -> Response {
    let authorized =
        ShortCode::parse(&form.code).zip(cx.token.user).filter(|_| browser.has_signed_in_recently(&cx.token));
    let Some((code, user)) = authorized else {
        return page(&browser, &cx, &form.code, Some("The code must be eight letters and digits."));
    };
    match cx.submit(Operation::IssueCode { user, nonce: code.number(), kind: CodeKind::Terminal }, None).await
    {
        Ok(_) => {
            let text = format!(
                "The CLI showing {code} will be signed in shortly. If your terminal shows a different \
                 code, enter that one instead."
            );
            render(StatusCode::OK, &Notice::new("CLI authorized", text))
        }
        Err(_) => {
            page(&browser, &cx, &form.code, Some("The server could not save the authorization. Try again."))
        }
    }
}
