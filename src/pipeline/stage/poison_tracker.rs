//! Tracks inputs that the rules cannot decide, or that may have crashed a process. Such inputs are decided one at a
//! time, or not at all.

use std::any::Any;
use std::sync::Arc;

use imbl::OrdMap;
use pd_store::journal::JournalName;

use super::source::Batch;
use super::{Cursor, InputPosition, Stage, Suspects};

/// How to handle an input that cannot be decided.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PoisonAction {
    /// Replace the input with a placeholder that records that it was quarantined.
    Quarantine,
    /// The substitute also failed, so it is quarantined in turn. The second substitute is even simpler for the
    /// rules to decide.
    Fallback,
    /// The fallback also failed, so the cursor skips the input without producing a fact.
    Skip,
}

pub(super) struct PoisonTracker {
    /// Inputs up to these positions are decided one by one.
    suspects: Vec<InputPosition>,
    /// The quarantined input, and whether to replace or skip it.
    quarantined: Option<(InputPosition, PoisonAction)>,
}

impl PoisonTracker {
    /// Creates a tracker whose suspects are the inputs that the previous process was deciding when it crashed.
    pub(super) fn new(suspects: Suspects) -> Self {
        let (positions, quarantined) = match suspects {
            Suspects::None => (Vec::new(), None),
            Suspects::Batch(batch) => (batch, None),
            Suspects::Single(position) => {
                (vec![position.clone()], Some((position, PoisonAction::Quarantine)))
            }
        };
        Self { suspects: positions, quarantined }
    }

    /// Forgets the inputs that have since been consumed.
    pub(super) fn forget_consumed(&mut self, cursors: &OrdMap<JournalName, Cursor>) {
        self.suspects.retain(|position| is_ahead(position, cursors.get(&position.journal)));
        self.quarantined.take_if(|(position, _)| !is_ahead(position, cursors.get(&position.journal)));
    }

    /// Whether inputs are currently being decided one at a time.
    pub(super) fn has_suspects(&self) -> bool {
        !self.suspects.is_empty() || self.quarantined.is_some()
    }

    /// Whether this input may have crashed a process.
    pub(super) fn is_suspected(&self, position: &InputPosition) -> bool {
        let mut suspects = self.suspects.iter();
        suspects.any(|suspect| {
            suspect.journal == position.journal
                && (position.seq, position.index) <= (suspect.seq, suspect.index)
        })
    }

    /// Records that the rules failed on this input when it was decided alone. Each further failure escalates to the
    /// next `PoisonAction`.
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
        let Some((quarantined, action)) = &self.quarantined else { return };
        let Some(at) = batch.positions.iter().position(|position| position == quarantined) else { return };
        let reason: Arc<str> = Arc::from("processing this input failed, or it crashed the process twice");
        let quarantine = |input: &S::Input| stage.quarantine(quarantined, input, Arc::clone(&reason));
        let poison = match action {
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

/// Whether the input at this position has not been consumed yet.
fn is_ahead(position: &InputPosition, cursor: Option<&Cursor>) -> bool {
    cursor.is_none_or(|cursor| !cursor.has_consumed(position.seq, position.index))
}

pub(super) fn panic_text(panic: &(dyn Any + Send)) -> &str {
    panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no panic message")
}
