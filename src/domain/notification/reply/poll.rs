//! Tracks which process polls a provider for replies, and how far it has read.
//!
//! Having a single owner reduces the load on the provider, and Telegram allows only one poller. Correctness does
//! not depend on there being a single owner, because a reply that two processes read is still decided only once.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// How long a new owner is protected from takeover, unless it steps down. Without this protection, processes that
/// do not yet know that the new owner is running would replace it.
pub const TENURE_MIN: Duration = Duration::from_secs(30);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Poll {
    /// The process that polls, or `None` if there is no owner. A single-process installation never has one.
    pub owner: Option<Owner>,
    /// A provider-specific cursor. All replies before it have been decided.
    pub position: Option<Arc<str>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Owner {
    pub process: Uuid,
    pub since: Timestamp,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PollChange {
    /// Takes over polling. This has no effect unless the current owner is `from`, so if several processes try to
    /// take over at the same time, the first one wins.
    Take {
        process: Uuid,
        from: Option<Uuid>,
    },
    /// The owner steps down because it cannot reach the provider.
    Release {
        process: Uuid,
    },
    Advance(Arc<str>),
}

impl Poll {
    pub fn owning_process(&self) -> Option<Uuid> {
        self.owner.map(|owner| owner.process)
    }

    pub(crate) fn changed(&self, change: &PollChange, now: Timestamp) -> Self {
        let is_new =
            self.owner.is_some_and(|owner| owner.since <= now && now.since(owner.since) < TENURE_MIN);
        match *change {
            PollChange::Take { process, from } if from == self.owning_process() && !is_new => {
                Self { owner: Some(Owner { process, since: now }), ..self.clone() }
            }
            PollChange::Release { process } if Some(process) == self.owning_process() => {
                Self { owner: None, ..self.clone() }
            }
            PollChange::Take { .. } | PollChange::Release { .. } => self.clone(),
            PollChange::Advance(ref position) => {
                Self { position: Some(Arc::clone(position)), ..self.clone() }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_takeover_wins_without_losing_the_poll_position() {
        let [a, b, c] = [1, 2, 3].map(Uuid::from_u128);
        let take = |process, from| PollChange::Take { process, from };
        let mut poll = Poll::default().changed(&PollChange::Advance("7".into()), Timestamp::EPOCH);
        for (seconds, change, owner) in [
            (0, take(a, None), Some(a)),
            (1, take(b, None), Some(a)),
            (29, take(b, Some(a)), Some(a)),
            (30, take(b, Some(a)), Some(b)),
            (90, take(c, Some(a)), Some(b)),
            (91, PollChange::Release { process: a }, Some(b)),
            (92, PollChange::Release { process: b }, None),
            (92, take(c, None), Some(c)),
        ] {
            poll = poll.changed(&change, Timestamp::from_millis(seconds * 1000));
            assert_eq!((poll.owning_process(), poll.position.as_deref()), (owner, Some("7")), "{seconds}");
        }
    }
}
