//! Adds events to the forwarding queues.

use std::sync::Arc;

use crate::id::ObjectId;
use crate::notification::forward::queue::QueuedEvent;
use crate::state::State;

pub(crate) fn enqueue_forward(state: &mut State, forwards: &[ObjectId], event: &Arc<QueuedEvent>) {
    for forward in forwards {
        state.forward_queues.entry(*forward).or_default().push(Arc::clone(event));
    }
}
