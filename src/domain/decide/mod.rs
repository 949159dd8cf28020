//! Decides which facts follow from a batch of inputs and from the timers that are due.

mod access;
mod check;
mod command;
pub(crate) mod configuration;
mod draft;
mod events;
mod incidents;
pub mod input;
mod notifications;
mod on_call;
pub mod outage;
pub(crate) mod paging;
mod services;
mod system;
#[cfg(test)]
pub(crate) mod tests;
mod timers;
mod users;

use pd_base::time::Timestamp;

use self::input::Input;
use super::fact::Fact;
use super::state::State;
use crate::access::actor::Agent;
use crate::command::desired::Desired;
use crate::command::{Command, CommandOutput, CommandResult, Rejection};
use crate::id::ScheduleId;
use crate::on_call::schedule::Schedule;
use crate::on_call::schedule::changes::ScheduleChange;
use crate::system::budget::Budget;
use access::token;
use configuration::configure;
use draft::Draft;
use events::change_event;
use notifications::{information, publish};
use on_call::{history, schedule, shifts};
use paging::{outcomes, page, retry};
use services::heartbeat_pings;
use system::{clock, lifecycle};

pub use access::administrators::keeps_administrator;
pub use access::permissions::authorize_configuration;
pub use events::dry_run::{EventDryRun, dry_run_event};
pub use events::rules::{RuleResult, RuleStep, try_rule};
pub use incidents::archived::{AmendedIncident, amend_archived};
pub use notifications::information::{audience_channels, audience_users};
pub use paging::escalation::first_level_users;
pub use paging::page::notice_methods;
pub use system::clock::has_timers_to_correct;
pub use timers::TIMERS_MAX;

#[derive(Clone, PartialEq, Debug)]
pub struct Decision {
    /// The decided facts, in order.
    pub facts: Vec<Fact>,
    /// The state after these facts.
    pub state: State,
}

/// Previews a new schedule or a change to an existing one. Returns the resulting state and the schedule.
///
/// # Errors
/// Returns the rejection that the real command would produce.
pub fn preview_schedule(
    state: &State,
    id: Option<ScheduleId>,
    change: &ScheduleChange,
    now: Timestamp,
) -> Result<(State, Schedule), Rejection> {
    let mut draft = Draft::new(state, now);
    let before = draft.savepoint();
    let schedule = schedule::preview(&mut draft, id, change)?;
    // `schedule::preview` removed the other schedules from the draft. Restore them, because they affect which
    // stand-ins are chosen.
    draft.roll_back(before.clone());
    draft.emit(Fact::ScheduleUpdated(Box::new(schedule.clone())));
    history::keep_past(&mut draft, &before);
    Ok((draft.finish().state, schedule))
}

/// Decides a command and the pages that it causes, without running any timers.
///
/// # Errors
/// Returns the rejection that the real command would produce.
pub fn dry_run_command(state: &State, command: &Command) -> Result<Decision, Rejection> {
    let mut draft = Draft::new(state, command.accepted_at);
    command::decide(&mut draft, command);
    page::decide(&mut draft);
    match draft.state.command_results.get(&command.id) {
        Some(CommandResult::Rejected(rejection)) => Err(rejection.clone()),
        Some(CommandResult::Done(_)) | None => Ok(draft.finish()),
    }
}

/// The result of a configuration dry run.
#[derive(Clone, PartialEq, Debug)]
pub struct ConfigDryRun {
    /// The resulting state, without the rejected objects.
    pub state: State,
    /// One result per desired object: changed, unchanged or rejected.
    pub results: Vec<Result<CommandOutput, Rejection>>,
}

/// Simulates [`Operation::Configure`](crate::command::Operation::Configure). Continues after a rejection, so that
/// all rejections are reported together.
pub fn dry_run_configuration(state: &State, by: Agent, desired: &[Desired], now: Timestamp) -> ConfigDryRun {
    let mut draft = Draft::new(state, now);
    let results = configure::dry_run(&mut draft, by, desired);
    ConfigDryRun { state: draft.finish().state, results }
}

/// Returns the facts that start a new epoch and revoke the tokens with these hashes. No timers are run.
pub fn start_epoch(state: &State, revoked_tokens: &[&str], now: Timestamp) -> Vec<Fact> {
    let mut draft = Draft::new(state, now);
    lifecycle::start_epoch(&mut draft);
    for token in revoked_tokens.iter().filter_map(|sha256| state.tokens.with_unique_key(sha256)) {
        // Revoking fails only for a token that is listed twice and has therefore already been revoked.
        drop(token::revoke(&mut draft, token.id));
    }
    draft.finish().facts
}

/// Calls [`decide_within`] with the full budget.
pub fn decide(state: &State, batch: &[Input], now: Timestamp) -> Decision {
    decide_within(state, batch, now, Budget::FULL)
}

/// Decides a batch at `now`. Processes the inputs in order, then the timers that are due, and finally decides who
/// is paged and which events are published. Work that does not fit in the budget remains pending, so call this
/// function again until [`State::next_due`] is after `now`.
///
/// The caller must put commands before events, and events in the order in which they were accepted.
pub fn decide_within(state: &State, batch: &[Input], now: Timestamp, budget: Budget) -> Decision {
    let mut draft = Draft::new(state, now);
    draft.budget = budget;
    // Apply any clock correction before processing the inputs, because it must affect only existing timers and not
    // the timers that these inputs set.
    clock::correct_timers(&mut draft, batch);
    for input in batch {
        match input {
            Input::Event(event) => events::decide(&mut draft, event, None),
            Input::Ping(ping) => heartbeat_pings::ping(&mut draft, ping),
            Input::Change(change) => change_event::record(&mut draft, change),
            Input::Command(command) => command::decide(&mut draft, command),
            Input::Notify(fact) => outcomes::decide(&mut draft, fact),
            Input::IntakeRegistered { intake, process, at, is_replay } => {
                lifecycle::register(&mut draft, *intake, *process, *at, *is_replay);
            }
            Input::IntakeDrained { intake } => lifecycle::close(&mut draft, *intake),
            Input::Archived { number, revision } => {
                lifecycle::remove_archived(&mut draft, *number, *revision)
            }
            Input::Poison(poison) => lifecycle::quarantine(&mut draft, poison),
            Input::StoreRecovered => heartbeat_pings::store_recovered(&mut draft),
            Input::Restored => lifecycle::start_epoch(&mut draft),
            Input::ClockSetBack(_) => {}
        }
    }
    draft.flush();
    timers::decide(&mut draft);
    change_event::relate(&mut draft, state);
    page::decide(&mut draft);
    retry::decide(&mut draft, state);
    information::decide(&mut draft, state);
    shifts::decide(&mut draft, state);
    publish::decide(&mut draft, state);
    draft.finish()
}
