//! Runs one chat app's requests, and delivers the replies.

use std::sync::Arc;

use axum::Router;
use futures_util::{StreamExt as _, stream};
use http::StatusCode;
use pd_api::Error;
use pd_api::deps::Deps;
use pd_api::rest::auth::RateLimit;
use pd_base::details::one_line;
use pd_base::text::truncate;
use pd_channels::chat::{Action, ChatApp, Pending, Request, Span, Text};
use pd_domain::query::privacy::without_keys;
use pd_domain::state::State;
use pd_domain::user::User;

use crate::caller::Caller;
use crate::{buttons, commands, saved_message};

const RUNNING_MAX: usize = 32;
/// How many pages a member without an account can send per minute.
const GUEST_PAGES_PER_MINUTE: u32 = 3;
const TITLE_CHARS_MAX: usize = 100;

pub(crate) struct Service {
    pub(crate) deps: Deps,
    pub(crate) app: Arc<ChatApp>,
    pub(crate) rest: Router,
    pub(crate) guest_pages: RateLimit<String>,
    base_url: String,
}

impl Service {
    pub(crate) fn new(deps: Deps, app: Arc<ChatApp>, rest: Router, base_url: &str) -> Self {
        let guest_pages = RateLimit::new(Some(GUEST_PAGES_PER_MINUTE));
        Self { deps, app, rest, guest_pages, base_url: base_url.trim_end_matches('/').to_owned() }
    }

    pub(crate) async fn run(&self) {
        let requests = stream::unfold((), |()| async { Some((self.app.inbox.next().await?, ())) });
        requests.for_each_concurrent(RUNNING_MAX, |pending| self.answer(pending)).await;
    }

    async fn answer(&self, pending: Pending) {
        let reply = self.execute(&pending.request).await.unwrap_or_else(|error| failure(&error));
        if let Some((request, reply)) = pending.finish(reply) {
            self.app.platform.reply_later(&request, &reply).await;
        }
    }

    async fn execute(&self, request: &Request) -> Result<Text, Error> {
        let caller = Caller::identify(self, request).await;
        match &request.action {
            Action::Command { line, .. } => commands::run(&caller, &line.text).await,
            Action::Press { button, target } => buttons::press(&caller, *button, target).await,
            Action::SaveMessage(message) => saved_message::save(&caller, message).await,
        }
    }

    pub(crate) fn state(&self) -> Arc<State> {
        Arc::clone(&self.deps.incidents.borrow())
    }

    pub(crate) fn user_with_email(&self, email: &str) -> Option<Arc<User>> {
        let state = self.state();
        let find = |email: &str| state.users.with_unique_key(&self.deps.keyring.fingerprint(email)).cloned();
        find(email).or_else(|| find(&pd_base::address::email(email).ok()?))
    }

    pub(crate) fn email_of(&self, user: &User) -> String {
        self.deps.keyring.open(&user.key, &user.email).unwrap_or_default()
    }

    /// Returns an incident's number and title. The number links to the web app, which asks the reader to sign in.
    pub(crate) fn headline(&self, number: u64, title: &str) -> Text {
        let link = Span::Link {
            label: format!("#{number}"),
            url: format!("{}/app/incidents/{number}", self.base_url),
        };
        let title = one_line(&without_keys(&self.state(), title));
        Text(vec![link]).and(format!(" {}", truncate(&title, TITLE_CHARS_MAX, "…")))
    }
}

fn failure(error: &Error) -> Text {
    if is_outcome_unknown(error) {
        return Text::plain(
            "The server did not confirm this in time. Check whether it was done before you try again.",
        );
    }
    Text::prose(&format!("Nothing was done: {}", error.text()))
}

pub(crate) fn is_outcome_unknown(error: &Error) -> bool {
    matches!(error.status(), StatusCode::GATEWAY_TIMEOUT | StatusCode::INTERNAL_SERVER_ERROR)
}
