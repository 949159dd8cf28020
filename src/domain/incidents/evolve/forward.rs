//! Fills the queues of forwards.

use std::sync::Arc;

use crate::format::CONVERSATIONS;
use crate::forward::events::queued_by;
use crate::forward::queue::QueuedEvent;
use crate::id::ObjectId;
use crate::incidents::fact::Fact;
use crate::incidents::state::State;

pub(super) fn enqueue(state: &mut State, forwards: &[ObjectId], event: &Arc<QueuedEvent>) {
    for forward in forwards {
        state.forward_queues.entry(*forward).or_default().push(Arc::clone(event));
    }
}

/// Before format 6, the facts about incidents imply what is queued. Call it before the fact is applied.
pub(super) fn enqueue_implied(state: &mut State, fact: &Fact) {
    if state.format < CONVERSATIONS {
        for (forwards, event) in queued_by(state, fact) {
            enqueue(state, &forwards, &event);
        }
    }
}
