//! The loop that both stages share: inputs and due timers become facts, facts become an entry, and only a durable entry
//! becomes state.
//!
//! A stage consumes other journals by cursor. Its cursors are in the same entry as the facts that were decided from
//! what they passed, so no crash makes it consume an input twice or skip one.

mod append;
mod batch;
mod batch_size;
mod body;
mod clock_watch;
mod crash_marker;
mod cursor_check;
mod error;
mod follow;
mod isolation;
mod load;
mod overtaking;
mod ownership;
mod parallel;
mod pending_cursors;
mod poison_tracker;
mod process_env;
mod publishers;
mod read_barrier;
mod replica;
mod replica_history;
mod run;
mod sharing;
mod source;
mod status;
mod status_updates;
mod wakeup;
mod watchdog;

use std::fmt::Debug;
use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::system::budget::Budget;
use pd_domain::system::clock_step::ClockStep;
use pd_store::journal::{Entry, JournalName, Seq};
use serde::Serialize;
use serde::de::DeserializeOwned;
use uuid::Uuid;

pub use body::{Body, Cursor, FORMAT, filter_facts};
pub use crash_marker::{CrashMarker, FileCrashMarker, NoCrashMarker, Suspects};
pub use error::Error;
pub use overtaking::Priority;
pub use ownership::WorkKind;
pub use process_env::{Handle, ProcessEnv, Settings};
pub use read_barrier::{ReadBarrier, Stale};
pub use replica::{Replica, snapshot_digest};
pub use replica_history::ReplicaHistory;
pub use run::Loop;
pub use sharing::{Lane, Lanes, PeerSettings, Sharing};
pub use status::Status;
pub use wakeup::{WakeReason, Wakeup};
pub use watchdog::{DECIDE_MAX, Watchdog};

/// An input as it was read from a source.
#[derive(Clone, Debug)]
pub struct SourceInput<I> {
    /// When it was accepted; inputs that are read in one round are ordered by it.
    pub accepted_at: Timestamp,
    /// `None` for an entry that means nothing to this stage; the cursor still passes it.
    pub input: Option<I>,
}

/// Position of an input in its source.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct InputPosition {
    pub journal: JournalName,
    pub seq: Seq,
    /// Index among the entry's inputs, from 0.
    pub index: u32,
}

/// What is particular to one stage. The functions without `self` are pure and the same in every process; the methods
/// belong to this process.
pub trait Stage: Send + 'static {
    /// Cheap to clone.
    type State: Clone + Default + Send + Sync + 'static;
    type Fact: Serialize + DeserializeOwned + Send + Sync + 'static;
    type Input: Clone + Debug + Send + Sync + 'static;
    /// One element of a snapshot.
    type Record: Serialize + DeserializeOwned + Send + 'static;

    /// Decides a batch, and as much of what is due as the budget allows, on a scratch copy of the state. Pure.
    fn decide(
        state: &Self::State,
        batch: &[Self::Input],
        now: Timestamp,
        budget: Budget,
    ) -> (Vec<Self::Fact>, Self::State);

    /// Applies a fact. Pure; never fails.
    fn evolve(state: &mut Self::State, fact: &Self::Fact);

    /// The elements of a snapshot of this state.
    fn records(state: &Self::State) -> Box<dyn Iterator<Item = Self::Record> + Send + '_>;

    /// The state that a snapshot with these elements holds.
    fn restore(records: &mut dyn Iterator<Item = Self::Record>) -> Self::State;

    /// The earliest timer: when to decide even without input.
    fn next_due(&self, state: &Self::State) -> Option<Timestamp>;

    /// Whether a decision is needed now because the clock was set back.
    fn has_timers_to_correct(&self, _state: &Self::State, _now: Timestamp) -> bool {
        false
    }

    /// The stage's own journal.
    fn journal(&self) -> JournalName;

    /// The journals to consume, those with priority first.
    fn sources(&self, state: &Self::State) -> Vec<JournalName>;

    /// Whether this source's inputs go before all others, whenever they were accepted.
    fn goes_first(&self, log: &JournalName) -> bool;

    /// `None` for an input that never overtakes a backlog.
    fn priority(input: &Self::Input) -> Option<Priority> {
        let _ = input;
        None
    }

    /// Whether inputs may overtake a backlog. Every process must be able to read [`Cursor::ahead`] then.
    fn allows_overtaking(state: &Self::State) -> bool {
        let _ = state;
        false
    }

    /// Reads an entry of a source into inputs. What a sender sent and nobody can read becomes an input that says so:
    /// nothing is dropped.
    ///
    /// # Errors
    /// When a newer release wrote the entry: the stage stops rather than skip it.
    fn read(
        &self,
        log: &JournalName,
        seq: Seq,
        entry: &Entry,
    ) -> Result<Vec<SourceInput<Self::Input>>, Error>;

    /// Replaces an input that makes `decide` panic, or that crashed the process twice.
    fn quarantine(&self, place: &InputPosition, input: &Self::Input, reason: Arc<str>)
    -> Option<Self::Input>;

    /// An input to decide first when the store is available again after an outage.
    fn store_recovered(&self) -> Option<Self::Input> {
        None
    }

    /// An input to decide when this process has seen its wall clock go back.
    fn clock_set_back(&self, _step: ClockStep) -> Option<Self::Input> {
        None
    }

    /// Inputs to decide when other processes are found to have failed.
    fn processes_failed(&self, state: &Self::State, has_failed: &dyn Fn(Uuid) -> bool) -> Vec<Self::Input> {
        let _ = (state, has_failed);
        Vec::new()
    }

    /// Inputs to decide when these sources are closed and completely consumed.
    fn drained(&self, state: &Self::State, closed: &[JournalName]) -> Vec<Self::Input>;

    /// Work besides consuming and timers, of kinds that are taken over separately; only what this process can do now.
    /// Each kind once.
    fn lanes(&self, state: &Self::State) -> Vec<Lane> {
        let _ = state;
        Vec::new()
    }

    /// Since when the oldest work in all lanes is due that only waits for its turn, whether this process can do it now
    /// or not.
    fn waiting_since(&self, state: &Self::State) -> Option<Timestamp> {
        self.lanes(state).iter().map(|lane| lane.due).min()
    }

    /// The lane that was served, if this fact shows that; `state` includes the fact.
    fn lane_of(state: &Self::State, fact: &Self::Fact) -> Option<&'static str> {
        let _ = (state, fact);
        None
    }

    /// Inputs that this process adds to each of its batches, such as its free capacity for these lanes.
    fn extra_inputs(&mut self, state: &Self::State, lanes: &Lanes) -> Vec<Self::Input>;

    /// Called before this process appends these facts. They may never become durable.
    fn before_append(&mut self, facts: &[Self::Fact], state: &Self::State) {
        let _ = (facts, state);
    }

    /// Called after this process has appended these facts, in this order; `state` includes them.
    fn on_appended(&mut self, facts: &[Self::Fact], state: &Arc<Self::State>);

    /// Called after each batch, whether or not it was appended.
    fn on_batch_ended(&mut self) {}
}
