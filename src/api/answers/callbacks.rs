//! `/answers/NAME`: requests of providers, with what people answered and whether messages arrived. Providers that can be
//! polled need no public address.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, Request, State as Extract};
use axum::response::{IntoResponse as _, Response};
use futures_util::future::{join, join_all};
use http::{StatusCode, header};
use http_body_util::{BodyExt as _, Limited};
use pd_base::clock::within;
use pd_channels::answers::{Callback, CallbackError, Polled, Received};
use pd_domain::answer::Choice;
use pd_domain::channel::Channel;
use pd_domain::command::{Actor, Operation};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{LogEntryKind, NotifyOutcome};
use pd_domain::incidents::state::State;

use super::answerer::{Answerer, SenderError, TokenError};
use super::choose::ChoiceError;
use super::{ringing, standing};
use crate::deps::Deps;
use crate::rest::context::Api;
use crate::rest::error::Error;
use crate::rest::links::Links;
use crate::sha256_hex;

const BODY_BYTES_MAX: usize = 64 * 1024;
/// How long an answer or a report waits for the message's own outcome, which may be recorded after it.
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(10);
/// A provider that is polled does not repeat an answer, so `pd` tries again itself: so often, and after this pause.
const ATTEMPTS: u32 = 12;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(5);

/// Whoever writes something else is told this.
const HELP: &str =
    "Nothing was done. Reply 4 to acknowledge, 6 to resolve, 8 to escalate, or: snooze 2h, note TEXT";
const NOT_STORED: &str = "Nothing was done: the answer could not be stored. Please answer again.";

/// `GET` and `POST /answers/{provider}`
pub(crate) async fn receive(
    Extract(api): Extract<Arc<Api>>,
    Path(name): Path<String>,
    request: Request,
) -> Response {
    let deps = &api.deps;
    let Some(provider) = deps.callbacks.iter().find(|provider| provider.name() == name) else {
        return Error::not_found(format!("no provider `{name}` is configured")).into_response();
    };
    let (head, body) = request.into_parts();
    let Ok(body) =
        Limited::new(body, BODY_BYTES_MAX).collect().await.map(http_body_util::Collected::to_bytes)
    else {
        return Error::invalid("the body could not be read, or is too long").into_response();
    };
    let links = Links::of(&deps.settings, &head.uri, &head.headers);
    let path = head.uri.path_and_query().map_or("", http::uri::PathAndQuery::as_str);
    let url = links.called(path);
    let callback = Callback { url: &url, headers: &head.headers, body: &body };
    let received = match provider.read(&callback) {
        Ok(received) => received,
        Err(CallbackError::Forged) => {
            tracing::warn!(provider = name, "callback with an invalid signature refused");
            let hint = "the signature does not fit: `public_url` must be the address that the provider calls";
            return Error::denied(hint).into_response();
        }
        Err(CallbackError::Invalid(reason)) => return Error::invalid(reason).into_response(),
    };
    let mut said = Vec::with_capacity(received.len());
    for received in &received {
        match handle(deps, received).await {
            Ok(text) => said.extend(text),
            // The provider tries again, or the user does.
            Err(error) => return error.into_response(),
        }
    }
    let response = provider.respond(&callback, &said);
    let content_type = if response.content_type.is_empty() { "text/plain" } else { response.content_type };
    (StatusCode::OK, [(header::CONTENT_TYPE, content_type)], response.body).into_response()
}

/// Executes the answers of polled providers, and stops messages that ring in vain, for ever.
pub async fn poll(deps: Deps, providers: Vec<Arc<dyn Polled>>) {
    let deps = &deps;
    let one = |provider: Arc<dyn Polled>| async move {
        let ringing = async {
            if let Some(rings) = provider.rings() {
                ringing::follow(deps, rings).await;
            }
        };
        join(answers(deps, &*provider), ringing).await;
    };
    join_all(providers.into_iter().map(one)).await;
}

async fn answers(deps: &Deps, provider: &dyn Polled) {
    loop {
        for received in provider.next().await {
            if let Some(said) = handle_surely(deps, &received).await {
                provider.respond(&received, &said).await;
            }
        }
    }
}

/// Like [`handle`], and tries again while the answer cannot be stored.
async fn handle_surely(deps: &Deps, received: &Received) -> Option<String> {
    for _ in 1..ATTEMPTS {
        match handle(deps, received).await {
            Ok(said) => return said,
            Err(error) => tracing::warn!(errors = ?error.into_errors(), "an answer could not be stored yet"),
        }
        deps.clock.sleep(ATTEMPT_PAUSE).await;
    }
    handle(deps, received).await.unwrap_or_else(|_| Some(NOT_STORED.to_owned()))
}

/// Executes an answer, or records a report. Returns the text for whoever answered.
///
/// # Errors
/// It was not processed, and can be repeated.
async fn handle(deps: &Deps, received: &Received) -> Result<Option<String>, Error> {
    let state = Arc::clone(&deps.incidents.borrow());
    match received {
        Received::Choice { id, token, choice } => match Answerer::of_token(deps, &state, token) {
            Ok(answerer) => answer(deps, &answerer, choice, id).await.map(Some),
            Err(error) => Ok(Some(format!("Nothing was done. {}", refusal(error)))),
        },
        Received::Question { token } => Ok(Some(match Answerer::of_token(deps, &state, token) {
            Ok(answerer) => standing::summary(deps, &answerer).await,
            Err(error) => refusal(error).to_owned(),
        })),
        Received::Text { id, channel, from, text } => {
            let Some((choice, named)) = Choice::parse(text) else {
                // Strangers and their programs get no reply: two of them could write to each other for ever.
                let known = Answerer::of_address(deps, &state, (*channel, from), &[]);
                return Ok(known.is_ok().then(|| HELP.to_owned()));
            };
            match sender(deps, (*channel, from), &named).await {
                Ok(answerer) => answer(deps, &answerer, &choice, id).await.map(Some),
                Err(SenderError::Unknown) => Ok(Some(
                    "Nothing was done: no user of pd has the address that you write from.".to_owned(),
                )),
                Err(SenderError::NothingSent) => {
                    Ok(Some("Nothing was done: you got no message about such an incident lately.".to_owned()))
                }
            }
        }
        Received::Undelivered { token, receipt, reason } => {
            if let Ok(answerer) = Answerer::of_token(deps, &state, token) {
                report(deps, &answerer, receipt, reason).await?;
            }
            Ok(None)
        }
    }
}

/// Who has this address. Waits for a message that was sent a moment ago.
async fn sender(
    deps: &Deps,
    from: (Channel, &str),
    named: &[IncidentNumber],
) -> Result<Answerer, SenderError> {
    let mut incidents = deps.incidents.clone();
    let found = |state: &State| Answerer::of_address(deps, state, from, named);
    let first = found(&incidents.borrow_and_update().clone());
    if first.as_ref().err() != Some(&SenderError::NothingSent) {
        return first;
    }
    let later = async {
        while incidents.changed().await.is_ok() {
            let state = Arc::clone(&incidents.borrow_and_update());
            if let Ok(answerer) = found(&state) {
                return Ok(answerer);
            }
        }
        Err(SenderError::NothingSent)
    };
    within(&*deps.clock, OUTCOME_TIMEOUT, later).await.unwrap_or(first)
}

async fn answer(deps: &Deps, answerer: &Answerer, choice: &Choice, id: &str) -> Result<String, Error> {
    match answerer.choose(deps, choice, Some(id)).await {
        Ok(()) => Ok(standing::summary(deps, answerer).await),
        Err(ChoiceError::Rejected(reason)) => Ok(format!("Nothing was done: {reason}")),
        Err(ChoiceError::NotProcessed(error)) => Err(error.into()),
    }
}

pub(super) fn refusal(error: TokenError) -> &'static str {
    match error {
        TokenError::Invalid => "This is not a valid answer to a message of this installation.",
        TokenError::Expired => "The message is too old, or all links were revoked.",
        TokenError::Removed => "The contact method that got the message was removed, or its user.",
    }
}

async fn report(deps: &Deps, answerer: &Answerer, receipt: &str, reason: &str) -> Result<(), Error> {
    let mut incidents = deps.incidents.clone();
    let known = async {
        // The state must not be borrowed while the command changes it.
        incidents.wait_for(|state| outcome(state, answerer, receipt).is_some()).await.is_ok()
    };
    if within(&*deps.clock, OUTCOME_TIMEOUT, known).await != Some(true) {
        let error = "the message's own result is not recorded yet";
        return Err(Error::unavailable(error, OUTCOME_TIMEOUT));
    }
    if outcome(&deps.incidents.borrow().clone(), answerer, receipt) != Some(true) {
        return Ok(());
    }
    let (user, contact_method) = (answerer.user.id, answerer.contact_method);
    let operation = Operation::ReportUndelivered {
        incidents: answerer.incidents.clone(),
        user,
        contact_method,
        receipt: receipt.into(),
        reason: reason.into(),
    };
    let key = sha256_hex(&format!("undelivered:{contact_method}:{}:{receipt}", answerer.sent_at.as_millis()));
    deps.commands.submit(Actor::SERVER, Some(key.into()), operation).await?;
    Ok(())
}

/// Whether the timelines say that this message was sent: only then does a report change something. `None`: its outcome is
/// not recorded yet.
fn outcome(state: &State, answerer: &Answerer, receipt: &str) -> Option<bool> {
    if answerer.incidents.is_empty() {
        // A test has no timeline.
        let method = state.users.get(&answerer.user.id)?.contact_method(answerer.contact_method)?;
        return method.health.sent_at.filter(|at| *at >= answerer.sent_at).map(|_| true);
    }
    let mut incidents = answerer.incidents.iter().filter_map(|number| state.incidents.get(number)).peekable();
    if incidents.peek().is_none() {
        return Some(false);
    }
    let latest = incidents.flat_map(|incident| incident.timeline.iter().rev()).find_map(|entry| {
        let LogEntryKind::Notified { contact_method, outcome, .. } = &entry.what else { return None };
        (*contact_method == answerer.contact_method && entry.at >= answerer.sent_at).then_some(outcome)
    });
    latest.map(|outcome| matches!(outcome, NotifyOutcome::Sent { receipt: it } if **it == *receipt))
}
