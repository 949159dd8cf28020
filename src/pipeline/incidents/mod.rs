//! The incidents stage, which turns events, commands and delivery outcomes into incidents.
//!
//! The rules are in [`pd_domain::decide`]. This module passes the inputs to those rules, in order.

mod keys;
mod read;

use std::sync::Arc;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use pd_domain::decide::decide_within;
use pd_domain::decide::input::{FailedTrigger, Input, Poison};
use pd_domain::event::{Event, EventAction, EventAddress, Severity};
use pd_domain::evolve::evolve;
use pd_domain::evolve::snapshot::{self, Record};
use pd_domain::fact::Fact;
use pd_domain::state::State;
use pd_domain::system::budget::Budget;
use pd_domain::system::clock_step::ClockStep;
use pd_store::journal::{Entry, IntakeJournal, JournalName, Seq};
use uuid::Uuid;

use crate::fact_cache::FactCache;
use crate::stage::{Error, InputPosition, Lanes, Priority, SourceInput, Stage, WakeReason, Wakeup};

pub use self::keys::load_keys;
pub(crate) use self::read::events as read_events;

#[derive(Debug)]
pub struct Incidents {
    /// Wakes the notify stage.
    notify_wakeup: Wakeup,
    fact_cache: FactCache,
}

impl Incidents {
    /// Creates the stage. `notify` wakes the notify stage whenever this stage appends new facts.
    pub fn new(notify: Wakeup) -> Self {
        Self { notify_wakeup: notify, fact_cache: FactCache::default() }
    }

    /// Shares a cache with this process's notify stage.
    #[must_use]
    pub fn with_fact_cache(self, fact_cache: FactCache) -> Self {
        Self { fact_cache, ..self }
    }
}

impl Stage for Incidents {
    type State = State;
    type Fact = Fact;
    type Input = Input;
    type Record = Record;

    fn decide(state: &State, batch: &[Input], now: Timestamp, budget: Budget) -> (Vec<Fact>, State) {
        let decision = decide_within(state, batch, now, budget);
        (decision.facts, decision.state)
    }

    fn evolve(state: &mut State, fact: &Fact) {
        evolve(state, fact);
    }

    fn next_due(&self, state: &State) -> Option<Timestamp> {
        state.next_due()
    }

    fn has_timers_to_correct(&self, state: &State, now: Timestamp) -> bool {
        pd_domain::decide::has_timers_to_correct(state, now)
    }

    fn records(state: &State) -> Box<dyn Iterator<Item = Record> + Send + '_> {
        Box::new(snapshot::records(state))
    }

    fn restore(records: &mut dyn Iterator<Item = Record>) -> State {
        snapshot::restore(records)
    }

    fn journal(&self) -> JournalName {
        JournalName::incidents()
    }

    /// Returns the journals to read: the intake index, each intake's commands, the delivery outcomes, and each
    /// intake's events.
    fn sources(&self, state: &State) -> Vec<JournalName> {
        let intake_journals =
            |log: fn(Uuid) -> JournalName| state.intakes.keys().map(move |intake| log(*intake));
        std::iter::once(JournalName::intake_index())
            .chain(intake_journals(JournalName::intake_commands))
            .chain(std::iter::once(JournalName::notify()))
            .chain(intake_journals(JournalName::intake_events))
            .collect()
    }

    fn goes_first(&self, log: &JournalName) -> bool {
        log.intake().is_none_or(|(_, kind)| kind == IntakeJournal::Commands)
    }

    fn priority(input: &Input) -> Option<Priority> {
        let Input::Event(event) = input else { return None };
        let is_critical = event.digest.as_ref().is_some_and(|excerpt| excerpt.severity == Severity::Critical);
        Some(Priority {
            routing_key: event.routing_key,
            is_critical_trigger: is_critical && event.action == EventAction::Trigger,
        })
    }

    fn allows_overtaking(state: &State) -> bool {
        state.has_format_7()
    }

    fn read(&self, log: &JournalName, seq: Seq, entry: &Entry) -> Result<Vec<SourceInput<Input>>, Error> {
        if *log != JournalName::notify() {
            return read::intake_inputs(log, seq, entry);
        }
        let facts = self.fact_cache.read_notify_entry(seq, entry)?;
        let to_input =
            |fact: Option<_>| SourceInput { accepted_at: entry.at, input: fact.map(Input::Notify) };
        Ok(facts.into_iter().map(to_input).collect())
    }

    fn quarantine(&self, position: &InputPosition, input: &Input, reason: Arc<str>) -> Option<Input> {
        let intake = position.journal.intake().map_or(Uuid::nil(), |(intake, _)| intake);
        let address = EventAddress { intake, seq: position.seq.0, index: position.index };
        let bare = Poison::new(address, Arc::clone(&reason));
        Some(Input::Poison(match input {
            Input::Event(event) => quarantine_event(event, reason),
            Input::Command(command) => Poison { command_id: Some(command.id), ..bare },
            Input::Poison(poison) => Poison { needs_last_resort: true, ..poison.clone() },
            Input::Ping(_)
            | Input::Change(_)
            | Input::Notify(_)
            | Input::IntakeRegistered { .. }
            | Input::IntakeDrained { .. }
            | Input::Archived { .. }
            | Input::StoreRecovered
            | Input::ClockSetBack(_)
            | Input::Restored => bare,
        }))
    }

    fn store_recovered(&self) -> Option<Input> {
        Some(Input::StoreRecovered)
    }

    fn clock_set_back(&self, step: ClockStep) -> Option<Input> {
        Some(Input::ClockSetBack(step))
    }

    /// Returns an input for each intake that is drained, meaning that both of its journals are closed.
    fn drained(&self, state: &State, closed: &[JournalName]) -> Vec<Input> {
        state
            .intakes
            .keys()
            .filter(|intake| {
                let events = closed.contains(&JournalName::intake_events(**intake));
                (events || mutants::is(Mutant::RemovedHalfDrained))
                    && closed.contains(&JournalName::intake_commands(**intake))
            })
            .map(|intake| Input::IntakeDrained { intake: *intake })
            .collect()
    }

    fn extra_inputs(&mut self, _: &State, _: &Lanes) -> Vec<Input> {
        Vec::new()
    }

    fn before_append(&mut self, entry: &Entry, facts: &[Fact], _: &State) {
        self.fact_cache.insert_incidents_entry(entry, facts);
    }

    fn on_appended(&mut self, facts: &[Fact], _: &Arc<State>) {
        if !facts.is_empty() {
            self.notify_wakeup.wake(WakeReason::OtherStage);
        }
    }
}

/// Returns the substitute for an event that the rules cannot process. If it is a trigger, it still pages.
pub(crate) fn quarantine_event(event: &Event, reason: Arc<str>) -> Poison {
    let dedup_key = Some(event.dedup_key.clone());
    let trigger =
        event.digest.as_ref().map(|excerpt| FailedTrigger { summary: excerpt.summary.clone(), dedup_key });
    Poison { routing_key: Some(event.routing_key), trigger, ..Poison::new(event.address, reason) }
}
