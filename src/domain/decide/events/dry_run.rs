//! Event dry runs, which show what an event would do without storing anything.

use pd_base::time::Timestamp;

use super::rules::RuleStep;
use crate::decide::draft::Draft;
use crate::decide::events;
use crate::decide::paging::page;
use crate::event::Event;
use crate::fact::Fact;
use crate::state::State;

/// The effects that an event would have.
#[derive(Clone, PartialEq, Debug)]
pub struct EventDryRun {
    /// The result of each rule, in order.
    pub steps: Vec<RuleStep>,
    /// The facts that would be recorded, including pages.
    pub facts: Vec<Fact>,
    pub state: State,
}

/// Decides a single event like [`crate::decide::decide`], but ignores due timers.
pub fn dry_run_event(state: &State, event: &Event, now: Timestamp) -> EventDryRun {
    let mut draft = Draft::new(state, now);
    let mut steps = Vec::new();
    events::decide(&mut draft, event, Some(&mut steps));
    draft.flush();
    page::decide(&mut draft);
    crate::decide::notifications::information::decide(&mut draft, state);
    let decision = draft.finish();
    EventDryRun { steps, facts: decision.facts, state: decision.state }
}
