//! What the state knows of the messages that were sent, in any stored format.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::answer::conversation::Conversations;
use pd_domain::format::CONVERSATIONS;
use pd_domain::incidents::state::State;
use pd_domain::notify::limits::{CLAIM_DEADLINE, PROVIDER_TIMEOUT_MAX};

/// How long to wait until the incidents stage knows a message, or its outcome.
pub(super) const MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// So long after its claim, a message has reached its provider and has its receipt in the state, or never will.
pub(super) const SENDING_MAX: Duration =
    CLAIM_DEADLINE.saturating_add(PROVIDER_TIMEOUT_MAX).saturating_add(MESSAGE_TIMEOUT);

/// With at least the messages from `since` on. Before format 6, only timelines say what was sent, and they know no tests.
pub(super) fn conversations(state: &State, since: Timestamp) -> Conversations {
    if state.format >= CONVERSATIONS {
        return state.conversations.clone();
    }
    let changed = state.incidents.values().filter(|incident| incident.updated_at >= since);
    let incidents = changed.map(|incident| (incident.number, Arc::clone(incident))).collect();
    Conversations::from_timelines(&State { incidents, ..state.clone() })
}
