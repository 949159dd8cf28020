//! Reports about the past: what people carried, how fast services were answered, and which alerts are noise.

pub mod analytics;
mod noise;
mod people;
mod services;
pub mod slo;
mod week;

use std::collections::BTreeSet;
use std::time::Duration;

pub use self::noise::Noise;
pub use self::people::{Night, People};
pub use self::services::{Services, percentile};
pub use self::week::Week;
use pd_base::time::Timestamp;

use crate::id::UserId;
use crate::incident::{Incident, LogEntryKind, NotifyOutcome};

/// Less than a bundling window, so that two messages are two interruptions.
const SAME_INTERRUPTION: Duration = Duration::from_secs(15);

/// Each time that a user was paged and a message went out. Further messages of the same page do not count.
pub fn pages(incident: &Incident) -> Vec<(UserId, Timestamp)> {
    let (mut paged, mut pages) = (BTreeSet::<UserId>::new(), Vec::new());
    for entry in &incident.timeline {
        match &entry.what {
            LogEntryKind::Escalated { users, .. }
            | LogEntryKind::Assigned { users }
            | LogEntryKind::RespondersRequested { users, .. } => paged.extend(users),
            LogEntryKind::FallbackPaged { user } => paged.extend([user]),
            LogEntryKind::Notified {
                user,
                outcome: NotifyOutcome::Sent { .. } | NotifyOutcome::Unknown { .. },
                ..
            } => {
                pages.extend(paged.take(user).map(|user| (user, entry.at)));
            }
            _ => {}
        }
    }
    pages
}

/// When each interruption by pages at these times began. The pages of one message are one, also by several channels.
pub fn interruptions(mut pages: Vec<Timestamp>) -> Vec<Timestamp> {
    pages.sort_unstable();
    pages.dedup_by(|later, first| later.since(*first) < SAME_INTERRUPTION);
    pages
}
