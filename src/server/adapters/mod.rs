//! Implements the API's traits using this process's intake, stages and stores.

pub(crate) mod email_relays;
pub(crate) mod latest_state;
pub(crate) mod message_previews;
pub(crate) mod state_reader;

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_api::deps as api;
use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandResult, Operation};
use pd_domain::event::EventAddress;
use pd_domain::incident::StoredEvent;
use pd_pipeline::drill;
use pd_pipeline::drill::run::Drills;
use pd_pipeline::ingest::{CommandIntake, IngestError, SubmitError};
use pd_pipeline::intake_journal::RawEvents;
use pd_pipeline::keyring::Keyring;
use pd_store::journal;
use pd_wire::rest::drill::{Drill, DrillKind, NewDrill};

use crate::startup::key_guard::{self, KeyGuard};

/// This is long enough that the CLI reports the outage at once, instead of retrying silently.
const OUTAGE_RETRY_AFTER: Duration = Duration::from_mins(2);

pub(super) struct RawEventSource(pub(super) RawEvents);

impl api::EventSource for RawEventSource {
    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, journal::Error>> {
        Box::pin(self.0.event(address))
    }
}

pub(super) struct DrillService(pub(super) Drills);

fn drill_error(error: drill::run::DrillError) -> api::DrillRequestError {
    match error {
        drill::run::DrillError::Invalid(reason) => api::DrillRequestError::Invalid(reason),
        drill::run::DrillError::NotNow(reason) => api::DrillRequestError::Conflict(reason),
        drill::run::DrillError::Unknown(id) => api::DrillRequestError::NotFound(id),
    }
}

impl api::Drills for DrillService {
    fn all(&self) -> Vec<Drill> {
        self.0.all().to_vec()
    }

    fn kinds(&self) -> BoxFuture<'_, Result<Vec<DrillKind>, api::DrillRequestError>> {
        Box::pin(async move { self.0.kinds().await.map_err(drill_error) })
    }

    fn check(&self, new: NewDrill) -> BoxFuture<'_, Result<(), api::DrillRequestError>> {
        Box::pin(async move { self.0.check(new).await.map_err(drill_error) })
    }

    fn start(&self, new: NewDrill) -> BoxFuture<'_, Result<Drill, api::DrillRequestError>> {
        Box::pin(async move { self.0.start(new).await.map_err(drill_error) })
    }

    fn stop(&self, id: String) -> BoxFuture<'_, Result<Drill, api::DrillRequestError>> {
        Box::pin(async move { self.0.stop(id).await.map_err(drill_error) })
    }
}

pub(super) struct CommandSubmitter {
    pub(super) intake: CommandIntake,
    pub(super) key_guard: KeyGuard,
    pub(super) keyring: Arc<Keyring>,
}

impl api::Commands for CommandSubmitter {
    fn submit(
        &self,
        actor: Actor,
        idempotency_key: Option<Arc<str>>,
        mut operation: Operation,
    ) -> BoxFuture<'_, Result<CommandResult, api::SubmitError>> {
        Box::pin(async move {
            for text in operation.texts_mut() {
                if let Cow::Owned(redacted) = self.keyring.without_tokens(text) {
                    *text = redacted.into();
                }
            }
            let retry_after = || Duration::from_secs(self.intake.retry_after());
            if self.key_guard.blocks(&operation) {
                return Err(api::SubmitError::Unavailable {
                    reason: key_guard::REASON.to_owned(),
                    retry_after: retry_after(),
                });
            }
            self.intake.submit(actor, idempotency_key, operation).await.map_err(|error| match error {
                SubmitError::Pending { id } => api::SubmitError::Pending { id },
                SubmitError::Rejected(IngestError::Overloaded) => {
                    api::SubmitError::Overloaded { retry_after: retry_after() }
                }
                SubmitError::NeedsDatabase(reason) => {
                    api::SubmitError::NeedsDatabase { reason, retry_after: OUTAGE_RETRY_AFTER }
                }
                SubmitError::Rejected(reason) => {
                    api::SubmitError::Unavailable { reason: reason.to_string(), retry_after: retry_after() }
                }
            })
        })
    }
}
