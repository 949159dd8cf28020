//! Plugs the notify stage into the shared stage loop by defining its inputs and what happens once a claim is
//! durable.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::fact::Fact as IncidentsFact;
use pd_domain::format;
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::limits::NOTIFICATIONS_PER_STEP;
use pd_domain::notify::input::Input;
use pd_domain::notify::snapshot::{self, Record};
use pd_domain::notify::state::State;
use pd_domain::notify::{Fact, decide, evolve};
use pd_domain::state::State as IncidentsState;
use pd_domain::system::budget::Budget;
use pd_domain::user::Channel;
use pd_store::journal::{Entry, JournalName, Seq};
use tokio::sync::watch;
use uuid::Uuid;

use super::deferred::Deferred;
use super::dispatcher::Dispatcher;
use crate::fact_cache::FactCache;
use crate::stage::{Error, Handle, InputPosition, Lane, Lanes, Loop, SourceInput, Stage, WakeReason, Wakeup};

pub struct Notify {
    dispatcher: Dispatcher,
    /// Wakes the incidents stage.
    incidents: Wakeup,
    /// The current epoch. Nothing is sent until it is known and the state has reached it.
    epoch: watch::Receiver<Option<u32>>,
    /// The notifications that other processes should try first, or `None` if there are no other processes.
    deferred: Option<Deferred>,
    sends_early: bool,
    fact_cache: FactCache,
}

impl Notify {
    /// Creates the stage. Its claims are passed to the given dispatcher, and `incidents` is woken after every
    /// append of facts.
    ///
    /// Nothing is claimed until the state has reached `epoch`. After a restore from backup, the state may contain
    /// planned notifications that have already been sent.
    pub fn new(dispatcher: Dispatcher, incidents: Wakeup, epoch: u32) -> Self {
        Self {
            dispatcher,
            incidents,
            epoch: watch::channel(Some(epoch)).1,
            deferred: None,
            sends_early: false,
            fact_cache: FactCache::default(),
        }
    }

    /// Shares a cache with this process's incidents stage.
    #[must_use]
    pub fn with_fact_cache(self, fact_cache: FactCache) -> Self {
        Self { fact_cache, ..self }
    }

    /// Reads the epoch from a watch channel. Use this if the epoch is not known yet; nothing is sent until it is.
    #[must_use]
    pub fn with_pending_epoch(mut self, epoch: watch::Receiver<Option<u32>>) -> Self {
        self.epoch = epoch;
        self
    }

    /// Configures the stage for a multi-process installation. A notification that this process fails to send is
    /// left to the other processes for `defer_time`, measured from when it becomes due again. `defer_time` must be
    /// longer than the time that another process needs to take over.
    #[must_use]
    pub fn with_peers(mut self, defer_time: Duration) -> Self {
        self.deferred = Some(Deferred::new(self.dispatcher.process(), defer_time));
        self
    }

    /// Sends on idempotent channels while the claim is still being appended. This reduces latency by one disk sync.
    ///
    /// This is only safe for a single process, where no other process can take the slot. After a crash, the message
    /// is sent again with the same ID whether or not its claim was recorded, because the ID comes from the
    /// incidents journal.
    #[must_use]
    pub fn sending_early(mut self) -> Self {
        self.sends_early = true;
        self
    }

    fn is_sent_early(&self, channel: Channel) -> bool {
        self.sends_early && channel.is_idempotent()
    }

    /// Returns the notifications that this process is currently leaving to other processes.
    fn deferred_ids(&self) -> BTreeSet<NotificationId> {
        self.deferred.as_ref().map(|deferred| deferred.current(self.dispatcher.now())).unwrap_or_default()
    }

    fn may_send(&self, state: &State) -> bool {
        !self.dispatcher.is_paused() && self.epoch.borrow().is_some_and(|epoch| state.epoch >= epoch)
    }
}

impl Loop<Notify> {
    /// Delays the migration of this stage until the incidents stage is migrated. Otherwise, the incidents stage
    /// would discard the messages that were recorded between the two migrations, and replies to those messages
    /// would not be matched.
    pub fn migrate_after(&mut self, incidents: &Handle<impl Stage<State = IncidentsState>>) {
        let status = incidents.status.clone();
        let incidents = incidents.state.clone();
        self.block_start(move |state| {
            let is_loading = status.borrow().loading;
            let must_wait =
                format::is_legacy(state.format) && (is_loading || incidents.borrow().needs_migration());
            must_wait.then(|| "waiting for the storage format migration".to_owned())
        });
    }
}

/// Returns the channels that have notifications ready to send. Skipping the other channels saves work, because this
/// runs on every iteration of the stage and most channels are idle.
fn ready_channels(state: &State) -> impl Iterator<Item = &'static Channel> {
    let ready: Vec<Channel> = state.ready.keys().map(|(channel, _)| *channel).collect();
    Channel::ALL.iter().filter(move |channel| ready.contains(channel))
}

impl Stage for Notify {
    type State = State;
    type Fact = Fact;
    type Input = Input;
    type Record = Record;

    fn decide(state: &State, batch: &[Input], now: Timestamp, budget: Budget) -> (Vec<Fact>, State) {
        let decision = decide::decide_within(state, batch, now, budget);
        (decision.facts, decision.state)
    }

    fn evolve(state: &mut State, fact: &Fact) {
        evolve(state, fact);
    }

    fn records(state: &State) -> Box<dyn Iterator<Item = Record> + Send + '_> {
        Box::new(snapshot::records(state))
    }

    fn restore(records: &mut dyn Iterator<Item = Record>) -> State {
        snapshot::restore(records)
    }

    fn next_due(&self, state: &State) -> Option<Timestamp> {
        state.next_due()
    }

    /// Returns one lane for each channel that has due notifications and free capacity.
    fn lanes(&self, state: &State) -> Vec<Lane> {
        if !self.may_send(state) {
            return Vec::new();
        }
        let deferred_ids = self.deferred_ids();
        let lane = |channel: &Channel| {
            let first = self.dispatcher.next_claim(state, *channel, &deferred_ids)?;
            let last_choice = !self.dispatcher.has_provider(*channel);
            Some(Lane { name: channel.name(), due: first.at, head: head(first.id), last_choice })
        };
        ready_channels(state).filter_map(lane).collect()
    }

    /// Returns the due time of the oldest due notification, regardless of free capacity. Channels whose circuit is
    /// open are ignored.
    fn waiting_since(&self, state: &State) -> Option<Timestamp> {
        if !self.may_send(state) {
            return None;
        }
        let deferred_ids = self.deferred_ids();
        let working_channels =
            ready_channels(state).filter(|channel| self.dispatcher.is_circuit_closed(**channel));
        working_channels.filter_map(|channel| Some(state.first_send(*channel, &deferred_ids)?.at)).min()
    }

    fn lane_of(state: &State, fact: &Fact) -> Option<&'static str> {
        let Fact::NotificationsClaimed { ids, .. } = fact else { return None };
        let message = state.notifications.get(ids.first()?)?;
        Some(message.contact.channel.name())
    }

    fn journal(&self) -> JournalName {
        JournalName::notify()
    }

    fn sources(&self, _: &State) -> Vec<JournalName> {
        vec![JournalName::incidents()]
    }

    fn goes_first(&self, _: &JournalName) -> bool {
        true
    }

    fn read(&self, _: &JournalName, seq: Seq, entry: &Entry) -> Result<Vec<SourceInput<Input>>, Error> {
        let facts = self.fact_cache.read_incidents_entry(seq, entry)?;
        let to_input =
            |fact: Option<_>| SourceInput { accepted_at: entry.at, input: fact.map(Input::Incidents) };
        Ok(facts.into_iter().map(to_input).collect())
    }

    /// Replaces a page that cannot be planned with a page that has no notifications. The replacement reaches no
    /// one, so its incident escalates immediately.
    fn quarantine(&self, _: &InputPosition, input: &Input, _: Arc<str>) -> Option<Input> {
        match input {
            Input::Incidents(IncidentsFact::UserPaged(page)) => {
                let mut page = page.clone();
                page.steps.clear();
                page.spare.clear();
                Some(Input::Incidents(IncidentsFact::UserPaged(page)))
            }
            Input::Incidents(_)
            | Input::Capacity { .. }
            | Input::CapacityFor { .. }
            | Input::Outcome { .. }
            | Input::ProcessFailed { .. } => None,
        }
    }

    fn processes_failed(&self, state: &State, has_failed: &dyn Fn(Uuid) -> bool) -> Vec<Input> {
        let failed: BTreeSet<Uuid> =
            state.open_claims().map(|claim| claim.process).filter(|process| has_failed(*process)).collect();
        let inputs = |process| {
            let steps = state.releasable_claims(process).count().div_ceil(NOTIFICATIONS_PER_STEP);
            std::iter::repeat_n(Input::ProcessFailed { process }, steps)
        };
        failed.into_iter().flat_map(inputs).collect()
    }

    fn drained(&self, _: &State, _: &[JournalName]) -> Vec<Input> {
        Vec::new()
    }

    fn extra_inputs(&mut self, state: &State, lanes: &Lanes) -> Vec<Input> {
        if !self.may_send(state) {
            return Vec::new();
        }
        self.dispatcher.begin_claiming();
        let channels = Channel::ALL.iter().copied().filter(|channel| lanes.has(channel.name()));
        self.dispatcher.offers(state, channels, self.deferred_ids())
    }

    fn before_append(&mut self, entry: &Entry, facts: &[Fact], state: &State) {
        if self.sends_early {
            self.dispatcher.send_claims(facts, state, |channel| self.is_sent_early(channel));
        }
        self.fact_cache.insert_notify_entry(entry, facts);
    }

    fn on_appended(&mut self, facts: &[Fact], state: &Arc<State>) {
        self.dispatcher.send_stored_claims(facts, state, |channel| !self.is_sent_early(channel));
        if let Some(deferred) = &mut self.deferred {
            deferred.appended(facts, self.dispatcher.now());
        }
        if !facts.is_empty() {
            self.incidents.wake(WakeReason::OtherStage);
        }
    }

    fn on_batch_ended(&mut self) {
        self.dispatcher.end_claiming();
    }
}

/// Packs a notification ID into a unique number that identifies the head of a lane.
fn head(id: NotificationId) -> u128 {
    (u128::from(id.page().epoch()) << 96) | (u128::from(id.page().n()) << 32) | u128::from(id.n())
}
