//! Implements the API's traits with the doors, the stages and the stores of this process.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::watch;

use crate::api::deps as api;
use crate::domain::command::{Actor, CommandResult, Operation};
use crate::domain::event::EventAddress;
use crate::domain::incident::StoredEvent;
use crate::door::RawEvents;
use crate::drill::{self, run::Drills};
use crate::inbound::Inbound;
use crate::inbound::mail::Replies;
use crate::incidents::Incidents;
use crate::ingest::{CommandIntake, IngestError, RejectReason, SubmitError};
use crate::journal;
use crate::stage;
use crate::wire::rest::drill::{Drill, DrillKind, NewDrill};
use crate::wire::rest::integration::Arrival;

pub(super) struct RawEventSource(pub(super) RawEvents);

#[async_trait]
impl api::EventSource for RawEventSource {
    async fn event(&self, address: EventAddress) -> Result<Option<StoredEvent>, journal::Error> {
        self.0.event(address).await
    }
}

pub(super) struct IncidentStateReader(pub(super) watch::Receiver<Arc<stage::Replica<Incidents>>>);

impl api::StateReader for IncidentStateReader {
    fn current(&self) -> api::StateAt {
        let replica = self.0.borrow();
        api::StateAt { next_slot: replica.next.0, state: Arc::clone(&replica.state) }
    }
}

pub(super) struct DrillService(pub(super) Drills);

fn drill_error(refused: drill::run::DrillError) -> api::DrillRequestError {
    match refused {
        drill::run::DrillError::Invalid(reason) => api::DrillRequestError::Invalid(reason),
        drill::run::DrillError::NotNow(reason) => api::DrillRequestError::Conflict(reason),
        drill::run::DrillError::Unknown(id) => api::DrillRequestError::NotFound(id),
    }
}

#[async_trait]
impl api::Drills for DrillService {
    fn all(&self) -> Vec<Drill> {
        self.0.all().to_vec()
    }

    async fn kinds(&self) -> Result<Vec<DrillKind>, api::DrillRequestError> {
        self.0.kinds().await.map_err(drill_error)
    }

    async fn start(&self, new: NewDrill) -> Result<Drill, api::DrillRequestError> {
        self.0.start(new).await.map_err(drill_error)
    }

    async fn stop(&self, id: String) -> Result<Drill, api::DrillRequestError> {
        self.0.stop(id).await.map_err(drill_error)
    }
}

pub(super) struct CommandSubmitter(pub(super) CommandIntake);

#[async_trait]
impl api::Commands for CommandSubmitter {
    async fn submit(
        &self,
        actor: Actor,
        idempotency_key: Option<Arc<str>>,
        ask: Operation,
    ) -> Result<CommandResult, api::SubmitError> {
        let retry_after = || Duration::from_secs(self.0.retry_after());
        self.0.submit(actor, idempotency_key, ask).await.map_err(|error| match error {
            SubmitError::Pending { id } => api::SubmitError::Pending { id },
            SubmitError::Refused(IngestError::Overloaded) => {
                api::SubmitError::Overloaded { retry_after: retry_after() }
            }
            SubmitError::Refused(refused) => {
                api::SubmitError::Unavailable { reason: refused.to_string(), retry_after: retry_after() }
            }
        })
    }
}

#[async_trait]
impl api::Senders for Inbound {
    fn arrivals(&self, after: u64) -> Vec<Arrival> {
        self.intake().arrivals(after)
    }

    async fn accept_mail(
        &self,
        raw: &[u8],
        from: Option<String>,
        to: &[String],
        replies: &dyn Replies,
    ) -> Result<(), RejectReason> {
        Inbound::accept_mail(self, raw, from, to, replies).await
    }
}
