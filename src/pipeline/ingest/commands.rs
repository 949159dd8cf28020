//! Command submission: stores a command, waits for the incidents stage to decide it, and returns the result.

use std::sync::Arc;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::within;
use pd_domain::access::actor::Actor;
use pd_domain::command::{Command, CommandResult, Operation, Rejection, min_format};
use pd_domain::decide::outage::check_operation;
use pd_domain::format;
use pd_domain::state::State;
use pd_store::journal::ENTRY_BYTES_MAX;
use tokio::sync::watch;
use uuid::Uuid;

use super::{Admission, Deps, IngestError, Writer};
use crate::buffer::{APPEND_TIMEOUT, Buffer};

/// How long to wait for the result of a command.
const RESULT_TIMEOUT: Duration = Duration::from_secs(15);

/// How long a command may wait for its append.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);

/// How long a command that the store rejected waits for the server to switch to its local state.
const OUTAGE_WAIT: Duration = Duration::from_secs(2);

const MIGRATION_RETRY: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// Submits commands through this process's intake.
#[derive(Clone)]
pub struct CommandIntake {
    deps: Deps,
    writer: Writer,
    admission: Admission,
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SubmitError {
    #[error(transparent)]
    Rejected(#[from] IngestError),
    /// The command was accepted and will be decided, but its result did not arrive before the timeout.
    #[error("the command was accepted as {id} but has not been processed yet; it will take effect later")]
    Pending { id: Uuid },
    /// The command is not possible during a database outage.
    #[error("{0}")]
    NeedsDatabase(&'static str),
}

impl CommandIntake {
    /// Returns the number of seconds after which a rejected client should retry.
    pub fn retry_after(&self) -> u64 {
        self.admission.retry_after(self.deps.ids.random())
    }

    pub fn new(deps: Deps, writer: Writer, admission: Admission) -> Self {
        Self { deps, writer, admission }
    }

    /// Submits a command and waits for its result. By the time the result is returned, this process's state
    /// reflects the command.
    pub async fn submit(
        &self,
        actor: Actor,
        idempotency_key: Option<Arc<str>>,
        operation: Operation,
    ) -> Result<CommandResult, SubmitError> {
        // Check the required format before storing the command, because the server that decides the command may be
        // running the previous release.
        let required_format = operation.min_format();
        if !format::is_legacy(required_format) {
            self.wait_for_migration().await?;
        }
        let buffer = self.deps.usable_buffer();
        let format =
            buffer.map_or_else(|| self.deps.state.borrow().format, |buffer| buffer.last_known_state().format);
        if let Err(rejection) = min_format::check(required_format, format) {
            return Ok(CommandResult::Rejected(rejection));
        }
        let now = self.deps.clock.now();
        let id = self.deps.ids.uuid(now);
        let command = Command { id, actor, accepted_at: now, idempotency_key, operation };
        let record = encode(&command);
        if record.len() > ENTRY_BYTES_MAX {
            let error =
                format!("this change is larger than {ENTRY_BYTES_MAX} bytes: split it into smaller ones");
            return Ok(CommandResult::Rejected(Rejection::Invalid { errors: vec![error] }));
        }
        let Some(buffer) = buffer else { return self.store(id, record).await };
        let is_possible = check_operation(&buffer.last_known_state(), actor.user, &command.operation);
        match is_possible {
            Ok(()) => self.store_or_decide_locally(&command, record, buffer).await,
            Err(reason) if buffer.mode().is_cut_off() => Err(SubmitError::NeedsDatabase(reason)),
            Err(_) => self.store(id, record).await,
        }
    }

    /// Submits a responder's command, even if an outage begins or ends meanwhile. A command that takes both paths
    /// has one ID, and so takes effect once.
    async fn store_or_decide_locally(
        &self,
        command: &Command,
        record: Vec<u8>,
        buffer: &Buffer,
    ) -> Result<CommandResult, SubmitError> {
        let storing = async {
            let deadline = self.deps.clock.monotonic() + APPEND_TIMEOUT;
            match self.write(record.clone(), APPEND_TIMEOUT).await {
                Ok(()) => self.result_of(command.id).await,
                Err(error @ (IngestError::Overloaded | IngestError::ShuttingDown)) => Err(error.into()),
                Err(error) => {
                    // Let the stages notice the outage first, because they can also tell when it is over.
                    self.deps.clock.sleep(deadline.saturating_sub(self.deps.clock.monotonic())).await;
                    buffer.note_failed_write();
                    self.deps.clock.sleep(OUTAGE_WAIT).await;
                    Err(error.into())
                }
            }
        };
        tokio::select! {
            biased;
            () = buffer.wait_for_local(true) => {}
            result = storing => {
                if matches!(result, Ok(CommandResult::Done(_))) {
                    buffer.copy_command_result().await;
                }
                return result;
            }
        }
        match buffer.execute(command).await {
            Some(result) => Ok(result),
            None if buffer.local().is_none() => self.store(command.id, record).await,
            None => Err(IngestError::Unknown.into()),
        }
    }

    async fn store(&self, id: Uuid, record: Vec<u8>) -> Result<CommandResult, SubmitError> {
        self.write(record, WRITE_TIMEOUT).await?;
        self.result_of(id).await
    }

    async fn write(&self, record: Vec<u8>, timeout: Duration) -> Result<(), IngestError> {
        let _permit = self.admission.enter(None, record.len()).ok_or(IngestError::Overloaded)?;
        self.writer.write(None, record, timeout).await.map(drop)
    }

    async fn result_of(&self, id: Uuid) -> Result<CommandResult, SubmitError> {
        let mut state = self.deps.state.clone();
        within(&*self.deps.clock, RESULT_TIMEOUT, wait_for_result(&mut state, id))
            .await
            .flatten()
            .ok_or(SubmitError::Pending { id })
    }

    /// Migrates legacy data. Call this after the state is loaded. If the store is unavailable, the migration keeps
    /// retrying, just as loading the state does.
    ///
    /// This server's first decision would also trigger the migration, but a standby server may not make a decision
    /// for a long time.
    pub async fn migrate_legacy_data(&self) {
        let mut backoff = MIGRATION_RETRY;
        while self.deps.state.borrow().needs_migration() {
            let operation = Operation::EnableFormat { format: format::PREVIOUS };
            let reason = match self.submit(Actor::SERVER, None, operation).await {
                Ok(CommandResult::Done(_)) => {
                    return tracing::info!("migrated the data to storage format {}", format::PREVIOUS);
                }
                Ok(CommandResult::Rejected(rejection)) => rejection.to_string(),
                Err(error) => error.to_string(),
            };
            tracing::warn!(reason, "cannot migrate the data yet; retrying");
            self.deps.clock.sleep(backoff.next_pause(&*self.deps.ids)).await;
        }
    }

    async fn wait_for_migration(&self) -> Result<(), IngestError> {
        let mut state = self.deps.state.clone();
        let migrated = async { state.wait_for(|state| !state.needs_migration()).await.is_ok() };
        match within(&*self.deps.clock, WRITE_TIMEOUT, migrated).await {
            Some(true) => Ok(()),
            Some(false) | None => {
                Err(IngestError::Store("the data is being migrated to a newer storage format".into()))
            }
        }
    }
}

/// Waits until the state contains the command's result. Returns `None` if the state will no longer be updated.
async fn wait_for_result(state: &mut watch::Receiver<Arc<State>>, id: Uuid) -> Option<CommandResult> {
    let state = state.wait_for(|state| state.command_results.contains_key(&id)).await.ok()?;
    state.command_results.get(&id).cloned()
}

/// Serializes a command as one line of JSON. This is never inlined, so that the serializer is not compiled again in
/// each crate that submits commands.
#[inline(never)]
fn encode(command: &Command) -> Vec<u8> {
    let mut record = serde_json::to_vec(command).expect("commands have string keys");
    record.push(b'\n');
    record
}
