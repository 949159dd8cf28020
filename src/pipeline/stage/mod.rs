//! The processing loop shared by both stages. It turns inputs and due timers into facts, appends the facts as an
//! entry, and updates the state only once that entry is durable.
//!
//! A stage consumes other journals through cursors. The cursors are stored in the same entry as the facts decided
//! from the consumed inputs, so a crash can never make a stage skip an input or consume it twice.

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
mod recent_entries;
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
pub use publishers::View;
pub use read_barrier::{ReadBarrier, Stale};
pub use recent_entries::RecentEntries;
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
    /// When the input was accepted. Inputs read in the same round are ordered by this time.
    pub accepted_at: Timestamp,
    /// The input, or `None` if the entry is irrelevant to this stage. The cursor advances past it either way.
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

/// The behavior specific to one stage.
///
/// Associated functions without `self` are pure and give the same result in every process. Methods may depend on
/// the local process.
pub trait Stage: Send + 'static {
    /// The stage's state, which must be cheap to clone.
    type State: Clone + Default + Send + Sync + 'static;
    type Fact: Serialize + DeserializeOwned + Send + Sync + 'static;
    type Input: Clone + Debug + Send + Sync + 'static;
    /// One element of a snapshot.
    type Record: Serialize + DeserializeOwned + Send + 'static;

    /// Decides a batch of inputs, plus as much due work as the budget allows, on a scratch copy of the state.
    /// Returns the facts and the resulting state. Must be pure.
    fn decide(
        state: &Self::State,
        batch: &[Self::Input],
        now: Timestamp,
        budget: Budget,
    ) -> (Vec<Self::Fact>, Self::State);

    /// Applies a fact to the state. Must be pure and must not fail.
    fn evolve(state: &mut Self::State, fact: &Self::Fact);

    /// Returns the records that make up a snapshot of this state.
    fn records(state: &Self::State) -> Box<dyn Iterator<Item = Self::Record> + Send + '_>;

    /// Rebuilds the state from a snapshot's records.
    fn restore(records: &mut dyn Iterator<Item = Self::Record>) -> Self::State;

    /// Returns the time of the earliest timer, at which the stage must decide even without input.
    fn next_due(&self, state: &Self::State) -> Option<Timestamp>;

    /// Whether the clock was set back and timers must be corrected by an immediate decision.
    fn has_timers_to_correct(&self, _state: &Self::State, _now: Timestamp) -> bool {
        false
    }

    /// The stage's own journal.
    fn journal(&self) -> JournalName;

    /// Returns the journals to consume, in priority order.
    fn sources(&self, state: &Self::State) -> Vec<JournalName>;

    /// Whether this source's inputs take precedence over all others, regardless of when they were accepted.
    fn goes_first(&self, log: &JournalName) -> bool;

    /// Returns the input's priority, or `None` if it never overtakes a backlog.
    fn priority(input: &Self::Input) -> Option<Priority> {
        let _ = input;
        None
    }

    /// Whether inputs may overtake a backlog. This is safe only if every process runs a release that understands
    /// [`Cursor::ahead`].
    fn allows_overtaking(state: &Self::State) -> bool {
        let _ = state;
        false
    }

    /// Parses a source's entry into inputs. Nothing is dropped: a malformed payload becomes an input that reports
    /// it as unreadable.
    ///
    /// # Errors
    /// Returns an error if a newer release wrote the entry. The stage then stops rather than skipping it.
    fn read(
        &self,
        log: &JournalName,
        seq: Seq,
        entry: &Entry,
    ) -> Result<Vec<SourceInput<Self::Input>>, Error>;

    /// Returns a substitute for an input that makes `decide` panic, or that has crashed the process twice.
    fn quarantine(
        &self,
        position: &InputPosition,
        input: &Self::Input,
        reason: Arc<str>,
    ) -> Option<Self::Input>;

    /// Returns an input to decide first when the store recovers from an outage.
    fn store_recovered(&self) -> Option<Self::Input> {
        None
    }

    /// Returns an input to decide when this process detects that its wall clock was set back.
    fn clock_set_back(&self, _step: ClockStep) -> Option<Self::Input> {
        None
    }

    /// Returns the inputs to decide when other processes are found to have failed.
    fn processes_failed(&self, state: &Self::State, has_failed: &dyn Fn(Uuid) -> bool) -> Vec<Self::Input> {
        let _ = (state, has_failed);
        Vec::new()
    }

    /// Returns the inputs to decide once these sources are closed and fully consumed.
    fn drained(&self, state: &Self::State, closed: &[JournalName]) -> Vec<Self::Input>;

    /// Returns the pending work other than consuming inputs and firing timers. There is one lane for each kind of
    /// work that can be taken over separately. Only work that this process can do right now is included.
    fn lanes(&self, state: &Self::State) -> Vec<Lane> {
        let _ = state;
        Vec::new()
    }

    /// Returns the earliest due time of the queued work in all lanes, including work that this process cannot do
    /// right now.
    fn waiting_since(&self, state: &Self::State) -> Option<Timestamp> {
        self.lanes(state).iter().map(|lane| lane.due).min()
    }

    /// Returns the lane that this fact makes progress on, if any. `state` already includes the fact.
    fn lane_of(state: &Self::State, fact: &Self::Fact) -> Option<&'static str> {
        let _ = (state, fact);
        None
    }

    /// Returns the inputs that this process adds to every batch, such as its free capacity for these lanes.
    fn extra_inputs(&mut self, state: &Self::State, lanes: &Lanes) -> Vec<Self::Input>;

    /// Called before this process appends the entry with these facts. The append may fail, so the facts might never
    /// become durable.
    fn before_append(&mut self, entry: &Entry, facts: &[Self::Fact], state: &Self::State) {
        let _ = (entry, facts, state);
    }

    /// Called after this process has appended these facts, in the order given. `state` already includes them.
    fn on_appended(&mut self, facts: &[Self::Fact], state: &Arc<Self::State>);

    /// Called after each batch, whether or not it was appended.
    fn on_batch_ended(&mut self) {}
}
