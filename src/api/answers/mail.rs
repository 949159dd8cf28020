//! Replies to mails. One that does nothing is refused, so that its writer gets a bounce with the reason.

use std::sync::Arc;

use async_trait::async_trait;
use http::StatusCode;
use pd_domain::answer::Choice;
use pd_domain::id::IncidentNumber;
use pd_pipeline::ingest::RejectReason;
use pd_senders::inbound::mail::Replies;

use super::answerer::Answerer;
use super::callbacks::refusal;
use super::choose::ChoiceError;
use crate::deps::Deps;

#[async_trait]
impl Replies for Deps {
    async fn answer(
        &self,
        token: &str,
        choice: &Choice,
        named: &[IncidentNumber],
        id: Option<&str>,
    ) -> Result<(), RejectReason> {
        let refused =
            |why: &str| RejectReason::invalid(StatusCode::BAD_REQUEST, format!("Nothing was done. {why}"));
        let state = Arc::clone(&self.incidents.borrow());
        if state.account.is_none() {
            return Err(RejectReason::unavailable("the state of the incidents is being read"));
        }
        let mut answerer =
            Answerer::of_token(self, &state, token).map_err(|error| refused(refusal(error)))?;
        if let Some(other) = named.iter().find(|it| !answerer.incidents.contains(it)) {
            return Err(refused(&format!("The page was not about #{other}.")));
        }
        answerer.incidents.retain(|it| named.is_empty() || named.contains(it));
        answerer.choose(self, choice, id).await.map_err(|error| match error {
            ChoiceError::Rejected(reason) => refused(&reason),
            ChoiceError::NotProcessed(error) => RejectReason::unavailable(error.to_string()),
        })
    }
}
