//! Decides what follows from a batch of inputs and from due timers.

mod acknowledgement;
mod away;
mod change_event;
mod clock;
mod command;
mod contact_method;
mod directions;
mod door;
mod draft;
mod escalation;
mod event;
mod event_dry_run;
mod group;
mod handoff;
mod handover;
mod heartbeat;
mod history;
mod hold;
mod information;
mod level;
mod manual_page;
mod moved_shifts;
mod notify;
mod outage_pages;
mod page;
mod publish;
mod reopen;
mod replay;
mod retry;
mod rules;
mod sender_order;
mod shifts;
mod timers;
mod title;
mod urgency;

use pd_base::time::Timestamp;

use super::fact::Fact;
use super::input::Input;
use super::state::State;
use crate::budget::Budget;
use crate::command::{Command, CommandOutput, CommandResult, Rejection};
use crate::desired::Desired;
use crate::id::ScheduleId;
use crate::incident::Agent;
use crate::schedule::Schedule;
use crate::schedule::changes::ScheduleChange;
use draft::Draft;

pub use clock::has_timers_to_correct;
pub use command::{AmendedIncident, amend_archived, keeps_administrator};
pub use escalation::{first_level_users, is_left_out};
pub use event_dry_run::{EventDryRun, dry_run_event};
pub use information::{audience_channels, audience_users};
pub use page::page_steps;
pub(crate) use page::{notice_methods, page_contact, spare_contacts};
pub use rules::{RuleResult, RuleStep, try_rule};
pub use sender_order::CLOCK_SKEW_MAX;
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
    let schedule = command::preview(&mut draft, id, change)?;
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
pub fn dry_run_configuration(state: &State, by: Agent, wanted: &[Desired], now: Timestamp) -> ConfigDryRun {
    let mut draft = Draft::new(state, now);
    let verdicts = command::dry_run(&mut draft, by, wanted);
    ConfigDryRun { state: draft.finish().state, results: verdicts }
}

/// The facts that begin an epoch and revoke the tokens with these hashes, without any that a timer would add.
pub fn start_epoch(state: &State, revoked_tokens: &[&str], now: Timestamp) -> Vec<Fact> {
    let mut draft = Draft::new(state, now);
    door::start_epoch(&mut draft);
    for token in revoked_tokens.iter().filter_map(|sha256| state.tokens.with_unique_key(sha256)) {
        // It fails only for a token that is listed twice, and so already revoked.
        drop(command::revoke_token(&mut draft, token.id));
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
            Input::Event(event) => event::decide(&mut draft, event, None),
            Input::Ping(ping) => heartbeat::ping(&mut draft, ping),
            Input::Change(change) => change_event::record(&mut draft, change),
            Input::Command(command) => command::decide(&mut draft, command),
            Input::Notify(fact) => notify::decide(&mut draft, fact),
            Input::DoorRegistered { door, process, at, is_replay } => {
                door::register(&mut draft, *door, *process, *at, *is_replay);
            }
            Input::DoorDrained { door } => door::close(&mut draft, *door),
            Input::Archived { number, revision } => door::remove_archived(&mut draft, *number, *revision),
            Input::Poison(poison) => door::quarantine(&mut draft, poison),
            Input::StoreRecovered => heartbeat::store_recovered(&mut draft),
            Input::Restored => door::start_epoch(&mut draft),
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
