//! The outcome of a form submission, carried across the redirect that follows it (a flash message).
//!
//! The message is stored in a cookie. A link cannot set a cookie, so a crafted URL cannot make the app display
//! arbitrary text. The URL contains only the cookie's random ID. This keeps contact addresses out of logs, and
//! prevents the message from appearing in other tabs.

use std::time::Duration;

use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::Uri;
use pd_api::incidents::briefing::shorten;
use pd_api::rest::query::Query;
use pd_base::details::one_line;
use pd_wire::rest::status_update::Recipients;
use serde::{Deserialize, Serialize};

use super::context::AppContext;
use super::row::name_some;
use crate::sign_in::browser::Browser;

const COOKIE: &str = "pd-done";
const PARAMETER: &str = "done";
const ID_CHARS: usize = 12;
const LIFETIME: Duration = Duration::from_mins(5);
/// Maximum size of the text and of the warning. Both are sent in a cookie, and by default nginx accepts only 4 KiB
/// of response headers.
const TEXT_BYTES_MAX: usize = 400;
const RECIPIENTS_MAX: usize = 3;

/// A success message and a warning. Both consist of whole sentences, and either may be empty.
#[derive(Default, Debug, Serialize, Deserialize)]
pub(crate) struct Outcome {
    pub(crate) text: String,
    pub(crate) warning: String,
    pub(crate) can_undo: bool,
}

impl Outcome {
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    pub(crate) fn undoable(self) -> Self {
        Self { can_undo: true, ..self }
    }

    pub(crate) fn and(self, sentence: &str) -> Self {
        Self { text: format!("{} {sentence}", self.text), ..self }
    }

    pub(crate) fn warn(self, sentence: &str) -> Self {
        Self { warning: format!("{} {sentence}", self.warning), ..self }
    }

    /// Adds the users who are being paged and their destinations, or a warning if nobody is being paged.
    pub(crate) fn paging(self, recipients: &Recipients) -> Self {
        self.sending(recipients, "Paging", "Nobody was paged.")
    }

    /// Like [`Self::paging`], but for a notification that does not need to be acknowledged.
    pub(crate) fn notifying(self, recipients: &Recipients) -> Self {
        self.sending(recipients, "Notifying", "Nobody was notified.")
    }

    fn sending(mut self, recipients: &Recipients, verb: &str, warning_if_empty: &str) -> Self {
        if recipients.is_empty() {
            self = self.warn(warning_if_empty);
        } else {
            self = self.and(&format!("{verb} {}.", recipients.describe(RECIPIENTS_MAX)));
        }
        let unreachable =
            Vec::from_iter(recipients.unreachable_users.iter().map(|user| user.name().to_owned()));
        if !unreachable.is_empty() {
            self = self
                .warn(&format!("No contact method can reach {}.", name_some(&unreachable, RECIPIENTS_MAX)));
        }
        self
    }

    fn encode(self) -> String {
        let bounded = |text: &str| shorten(&one_line(text), TEXT_BYTES_MAX);
        let outcome = Self { text: bounded(&self.text), warning: bounded(&self.warning), ..self };
        URL_SAFE_NO_PAD.encode(serde_json::to_vec(&outcome).expect("strings and flags can be serialized"))
    }
}

impl AppContext {
    /// Redirects to a page that reports the outcome, so that reloading does not resubmit the form.
    pub(crate) fn done(&self, path: &str, outcome: Outcome) -> Response {
        let is_app_path = path.starts_with("/app/") && path.bytes().all(|byte| byte.is_ascii_graphic());
        let path = if is_app_path { path } else { super::HOME };
        let separator = if path.contains('?') { '&' } else { '?' };
        let id = &self.browser.random_secret()[..ID_CHARS];
        let redirect = self.browser.redirect(&format!("{path}{separator}{PARAMETER}={id}"));
        self.browser.set_cookie(redirect, COOKIE, &format!("{id}.{}", outcome.encode()), LIFETIME)
    }

    /// Returns the outcome of the form submission that redirected to this page.
    pub(crate) fn outcome(&self) -> Option<Outcome> {
        let (id, encoded) = self.browser.cookie(COOKIE)?.split_once('.')?;
        if self.cx.query.get(PARAMETER) != Some(id) {
            return None;
        }
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(encoded).ok()?).ok()
    }
}

pub(crate) fn is_requested(uri: &Uri) -> bool {
    uri.query().is_some_and(|query| Query::parse(query).get(PARAMETER).is_some())
}

/// Clears the outcome cookie. An outcome is shown only once, because it may no longer be true after a reload.
pub(crate) fn forget(browser: &Browser, page: Response) -> Response {
    browser.remove_cookie(page, COOKIE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn longest_outcome_fits_in_response_header() {
        let long = "\"\u{1}".repeat(10_000);
        assert!(Outcome::new(long.clone()).warn(&long).encode().len() < 2_400);
    }
}
