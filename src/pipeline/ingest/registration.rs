//! Registers intakes and closes unused ones.

use std::sync::Arc;

use pd_domain::state::State;
use pd_store::journal::{AppendResult, Entry, Error, JournalName, JournalStore};
use tokio::sync::OnceCell;
use uuid::Uuid;

use super::Deps;
use crate::intake_journal::{self, IntakeRegistration};
use crate::stage::WakeReason;

/// The intake that a process starts with. It is shared between clones, and is registered on first use.
#[derive(Clone, Debug, Default)]
pub struct FirstIntake(Arc<OnceCell<Uuid>>);

impl FirstIntake {
    pub async fn open(&self, deps: &Deps) -> Result<Uuid, Error> {
        self.0.get_or_try_init(|| register(deps)).await.copied()
    }
}

/// Wraps an intake that is already registered.
impl From<Uuid> for FirstIntake {
    fn from(intake: Uuid) -> Self {
        Self(Arc::new(intake.into()))
    }
}

/// Registers a new intake. Its journals must not be written to until this returns.
pub async fn register(deps: &Deps) -> Result<Uuid, Error> {
    register_intake(deps, false).await
}

/// Registers an intake for replaying events from the outage buffer.
pub(crate) async fn register_for_replay(deps: &Deps) -> Result<Uuid, Error> {
    register_intake(deps, true).await
}

async fn register_intake(deps: &Deps, is_replay: bool) -> Result<Uuid, Error> {
    let now = deps.clock.now();
    let intake = deps.ids.uuid(now);
    let registered =
        IntakeRegistration { intake, process: deps.process, at: now, node: deps.node.clone(), is_replay };
    let mut body = serde_json::to_vec(&registered).expect("ids and names");
    body.push(b'\n');
    let entry = Entry {
        id: deps.ids.uuid(now),
        writer: deps.process,
        at: now,
        format: intake_journal::FORMAT,
        body: body.into(),
    };
    let log = JournalName::intake_index();
    let mut at = deps.store.extent(&log).await?.next;
    loop {
        match deps.store.append(&log, at, entry.clone()).await? {
            AppendResult::Appended => break,
            AppendResult::Taken(_) => at = at.next(),
            AppendResult::Sealed => at = deps.store.extent(&log).await?.next,
        }
    }
    deps.wake(WakeReason::Index);
    Ok(intake)
}

/// Closes every intake except `mine`, so that they are drained and removed.
///
/// Only call this for a store that no other process can be using. If it fails, some intakes may already have been
/// closed.
pub async fn close_others(journal: &dyn JournalStore, state: &State, mine: Uuid) -> Result<(), Error> {
    for intake in state.intakes.keys().filter(|intake| **intake != mine) {
        journal.close(&JournalName::intake_events(*intake)).await?;
        journal.close(&JournalName::intake_commands(*intake)).await?;
    }
    Ok(())
}
