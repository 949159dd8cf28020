//! Tracks inputs that the rules cannot decide, or that may have crashed a process: they are decided alone, or not at
//! all.

use std::any::Any;
use std::sync::Arc;

use imbl::OrdMap;
use pd_store::journal::JournalName;

use super::source::Batch;
use super::{Cursor, InputPosition, Stage, Suspects};

/// What becomes of an input that cannot be decided.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PoisonAction {
    /// The rules get a quarantine input instead.
    Quarantine,
    /// That fails too: the quarantine input is itself quarantined, which lets the rules do even less.
    Fallback,
    /// Even that fails: the cursor passes the input without a fact.
    Skip,
}

pub(super) struct PoisonTracker {
    /// Inputs up to these positions are decided one by one.
    suspects: Vec<InputPosition>,
    /// This input is not decided as it is.
    quarantined: Option<(InputPosition, PoisonAction)>,
}

impl PoisonTracker {
    /// Starts with the inputs that the previous process was deciding when it crashed.
    pub(super) fn new(suspects: Suspects) -> Self {
        let (careful, condemned) = match suspects {
            Suspects::None => (Vec::new(), None),
            Suspects::Batch(places) => (places, None),
            Suspects::Single(place) => (vec![place.clone()], Some((place, PoisonAction::Quarantine))),
        };
        Self { suspects: careful, quarantined: condemned }
    }

    /// Forgets what is consumed by now.
    pub(super) fn forget_consumed(&mut self, cursors: &OrdMap<JournalName, Cursor>) {
        self.suspects.retain(|place| is_ahead(place, cursors.get(&place.journal)));
        self.quarantined.take_if(|(place, _)| !is_ahead(place, cursors.get(&place.journal)));
    }

    /// Whether inputs are decided one by one at present.
    pub(super) fn has_suspects(&self) -> bool {
        !self.suspects.is_empty() || self.quarantined.is_some()
    }

    /// Whether this input may have crashed a process.
    pub(super) fn is_suspected(&self, place: &InputPosition) -> bool {
        let mut suspects = self.suspects.iter();
        suspects.any(|it| it.journal == place.journal && (place.seq, place.index) <= (it.seq, it.index))
    }

    /// The rules fail on this input alone. Each failure moves it to the next action.
    pub(super) fn quarantine(&mut self, place: &InputPosition, reason: &str) {
        let action = match self.quarantined.as_ref().filter(|(known, _)| known == place) {
            None => PoisonAction::Quarantine,
            Some((_, PoisonAction::Quarantine)) => PoisonAction::Fallback,
            Some((_, PoisonAction::Fallback | PoisonAction::Skip)) => PoisonAction::Skip,
        };
        tracing::error!(?place, reason, skipped = action == PoisonAction::Skip, "input quarantined");
        self.quarantined = Some((place.clone(), action));
    }

    /// Replaces or removes the quarantined input, if it is in the batch.
    pub(super) fn replace_quarantined<S: Stage>(&self, stage: &S, batch: &mut Batch<S::Input>) {
        let Some((condemned, sentence)) = &self.quarantined else { return };
        let Some(at) = batch.positions.iter().position(|place| place == condemned) else { return };
        let reason: Arc<str> = Arc::from("processing this input failed, or it crashed the process twice");
        let quarantine = |input: &S::Input| stage.quarantine(condemned, input, Arc::clone(&reason));
        let poison = match sentence {
            PoisonAction::Quarantine => quarantine(&batch.inputs[at]),
            PoisonAction::Fallback => quarantine(&batch.inputs[at]).and_then(|first| quarantine(&first)),
            PoisonAction::Skip => None,
        };
        match poison {
            Some(poison) => batch.inputs[at] = poison,
            None => {
                batch.inputs.remove(at);
                batch.positions.remove(at);
            }
        }
    }
}

/// Whether the input at this position is still to be consumed.
fn is_ahead(place: &InputPosition, cursor: Option<&Cursor>) -> bool {
    cursor.is_none_or(|cursor| !cursor.has_consumed(place.seq, place.index))
}

pub(super) fn panic_text(panic: &(dyn Any + Send)) -> &str {
    panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no panic message")
}
