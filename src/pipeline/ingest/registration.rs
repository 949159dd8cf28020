//! Registers doors, and closes unused ones.

use std::sync::Arc;

use pd_domain::state::State;
use pd_store::journal::{AppendResult, Entry, Error, JournalName, JournalStore};
use tokio::sync::OnceCell;
use uuid::Uuid;

use super::Deps;
use crate::intake_journal::{self, IntakeRegistration};
use crate::stage::WakeReason;

/// The door with which a process begins. Clones share it, and whoever needs it first registers it.
#[derive(Clone, Debug, Default)]
pub struct FirstIntake(Arc<OnceCell<Uuid>>);

impl FirstIntake {
    pub async fn open(&self, deps: &Deps) -> Result<Uuid, Error> {
        self.0.get_or_try_init(|| register(deps)).await.copied()
    }
}

/// One that is registered already.
impl From<Uuid> for FirstIntake {
    fn from(intake: Uuid) -> Self {
        Self(Arc::new(intake.into()))
    }
}

/// Registers a new door. Nothing may be written to its journals before this has returned.
pub async fn register(deps: &Deps) -> Result<Uuid, Error> {
    register_intake(deps, false).await
}

/// Registers a door for the events of the outage buffer.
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

/// Closes every door but `mine`, so that they are drained and removed. Only for a store that no other process can be
/// using. After an error, some may be closed already.
pub async fn close_others(journal: &dyn JournalStore, state: &State, mine: Uuid) -> Result<(), Error> {
    for intake in state.intakes.keys().filter(|intake| **intake != mine) {
        journal.close(&JournalName::intake_events(*intake)).await?;
        journal.close(&JournalName::intake_commands(*intake)).await?;
    }
    Ok(())
}
