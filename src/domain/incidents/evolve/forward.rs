//! Fills the queues of forwards.

use std::sync::Arc;

use crate::forward::queue::QueuedEvent;
use crate::id::ObjectId;
use crate::incidents::state::State;

pub(crate) fn enqueue_forward(state: &mut State, forwards: &[ObjectId], event: &Arc<QueuedEvent>) {
    for forward in forwards {
        state.forward_queues.entry(*forward).or_default().push(Arc::clone(event));
    }
}
