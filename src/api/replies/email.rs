//! Handles email replies. A reply is rejected if it would not do what its author probably expects. The author then
//! gets a bounce message that gives the reason.

use futures_util::future::BoxFuture;
use http::StatusCode;
use pd_domain::notification::reply::{Done, Effect, ReplyContent, ReplyRejection, Words, strip_quotation};
use pd_pipeline::ingest::RejectReason;

use super::confirmation::{INVALID_TOKEN, nothing_done};
use crate::deps::Deps;
use crate::inbound::email::Replies;

impl Replies for Deps {
    fn apply_reply<'a>(
        &'a self,
        token: &'a str,
        text: &'a str,
        id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<(), RejectReason>> {
        Box::pin(async move {
            let reject = |reason: String| RejectReason::invalid(StatusCode::BAD_REQUEST, reason);
            if self.incidents.borrow().account.is_none() {
                return Err(RejectReason::unavailable("incident state is still loading"));
            }
            let grant = self
                .keyring
                .read_reply_token(token)
                .ok_or_else(|| reject(format!("Nothing was done. {INVALID_TOKEN}")))?;
            let incidents = grant.incidents.clone();
            let text = strip_quotation(text);
            let has_command = Words::parse(&text).is_some();
            let result = self.answers().reply_with_token(grant, ReplyContent::Text(text.into()), id).await;
            let result = result.map_err(|error| RejectReason::unavailable(error.to_string()))?;
            let state = self.answers().state();
            let needs_response =
                |number: &&_| result.user.is_some_and(|user| state.waiting.contains(&(user, **number)));
            match (&result.effect, incidents.iter().find(needs_response)) {
                (Effect::Rejected(ReplyRejection::NotUnderstood), _) => Err(reject(
                    "nothing was done: write ack, resolve, or a note above the quoted text".to_owned(),
                )),
                (Effect::Rejected(why), _) => Err(reject(nothing_done(why))),
                (Effect::Applied { done, .. }, Some(number)) if !has_command && done == &[Done::Noted] => {
                    Err(reject(format!(
                        "Your reply was added as a note, but #{number} is not acknowledged. Start your \
                         reply with ack or resolve."
                    )))
                }
                (Effect::Applied { .. } | Effect::Tested, _) => Ok(()),
            }
        })
    }
}
