//! Event dry run: what an event would cause, without storing anything.

use pd_base::time::Timestamp;

use super::draft::Draft;
use super::rules::RuleStep;
use super::{event, page};
use crate::event::Event;
use crate::incidents::fact::Fact;
use crate::incidents::state::State;

/// What an event would cause.
#[derive(Clone, PartialEq, Debug)]
pub struct EventDryRun {
    /// The result of each rule, in order.
    pub steps: Vec<RuleStep>,
    /// Includes pages.
    pub facts: Vec<Fact>,
    pub state: State,
}

/// Decides a single event like [`super::decide`], but ignores due timers.
pub fn dry_run_event(state: &State, event: &Event, now: Timestamp) -> EventDryRun {
    let mut draft = Draft::new(state, now);
    let mut steps = Vec::new();
    event::decide(&mut draft, event, Some(&mut steps));
    draft.flush();
    page::decide(&mut draft);
    super::information::decide(&mut draft, state);
    let decision = draft.finish();
    EventDryRun { steps, facts: decision.facts, state: decision.state }
}
