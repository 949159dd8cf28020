//! Decides what follows from a batch of inputs and from due timers.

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
pub use events::dry_run::{EventDryRun, dry_run_event};
pub use events::rules::{RuleResult, RuleStep, try_rule};
pub use incidents::archived::{AmendedIncident, amend_archived};
pub use notifications::information::{audience_channels, audience_users};
pub use paging::escalation::first_level_users;
pub(crate) use paging::page::{notice_methods, spare_contacts};
pub use system::clock::has_timers_to_correct;
pub use timers::TIMERS_MAX;

#[derive(Clone, PartialEq, Debug)]
pub struct Decision {
    /// In order.
    pub facts: Vec<Fact>,
    /// The state after these facts.
    pub state: State,
}

/// Previews a change of a schedule, or a new schedule. Returns the state after it, and the schedule.
///
/// # Errors
/// The rejection that the command would get.
pub fn preview_schedule(
    state: &State,
    id: Option<ScheduleId>,
    change: &ScheduleChange,
    now: Timestamp,
) -> Result<(State, Schedule), Rejection> {
    let mut draft = Draft::new(state, now);
    let before = draft.savepoint();
    let schedule = schedule::preview(&mut draft, id, change)?;
    // The preview hid the other schedules, which stand-ins depend on.
    draft.roll_back(before.clone());
    draft.emit(Fact::ScheduleUpdated(Box::new(schedule.clone())));
    history::keep_past(&mut draft, &before);
    Ok((draft.finish().state, schedule))
}

/// The state after a command, without the timers and pages that would follow.
///
/// # Errors
/// The rejection that the command would get.
pub fn dry_run_command(state: &State, command: &Command) -> Result<State, Rejection> {
    let mut draft = Draft::new(state, command.accepted_at);
    command::decide(&mut draft, command);
    match draft.state.command_results.get(&command.id) {
        Some(CommandResult::Rejected(rejection)) => Err(rejection.clone()),
        Some(CommandResult::Done(_)) | None => Ok(draft.state),
    }
}

/// The result of a configuration dry run.
#[derive(Clone, PartialEq, Debug)]
pub struct ConfigDryRun {
    /// The state after it, without the rejected objects.
    pub state: State,
    /// One result per desired object: changed, unchanged or rejected.
    pub results: Vec<Result<CommandOutput, Rejection>>,
}

/// Simulates [`Operation::Configure`](crate::command::Operation::Configure). Continues after a rejection, so
/// that all of them are reported at once.
pub fn dry_run_configuration(state: &State, by: Agent, desired: &[Desired], now: Timestamp) -> ConfigDryRun {
    let mut draft = Draft::new(state, now);
    let verdicts = configure::dry_run(&mut draft, by, desired);
    ConfigDryRun { state: draft.finish().state, results: verdicts }
}

/// The facts that begin an epoch and revoke the tokens with these hashes, without any that a timer would add.
pub fn start_epoch(state: &State, revoked_tokens: &[&str], now: Timestamp) -> Vec<Fact> {
    let mut draft = Draft::new(state, now);
    lifecycle::start_epoch(&mut draft);
    for token in revoked_tokens.iter().filter_map(|sha256| state.tokens.with_unique_key(sha256)) {
        // It fails only for a token that is listed twice, and so already revoked.
        drop(token::revoke(&mut draft, token.id));
    }
    draft.finish().facts
}

/// [`decide_within`] the full budget.
pub fn decide(state: &State, batch: &[Input], now: Timestamp) -> Decision {
    decide_within(state, batch, now, Budget::FULL)
}

/// Decides a batch at `now`: the inputs in order, then due timers, then who is paged and which events are published.
/// Work beyond the budget stays due: call it again while [`State::next_due`] is not after `now`.
///
/// The caller puts commands before events, and events in order of acceptance.
pub fn decide_within(state: &State, batch: &[Input], now: Timestamp, budget: Budget) -> Decision {
    let mut draft = Draft::new(state, now);
    draft.budget = budget;
    // This goes first, because the timers that the inputs set need no correction.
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
