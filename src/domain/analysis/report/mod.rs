//! Historical reports: on-call load per user, response times per service, and noisy alerts.

pub mod analytics;
mod noise;
mod people;
mod services;
pub mod slo;
mod trend;
mod week;

use std::collections::BTreeSet;
use std::time::Duration;

pub use self::noise::Noise;
pub use self::people::{Night, People};
pub use self::services::{Services, percentile};
pub use self::trend::Totals;
pub use self::week::Week;
use pd_base::time::Timestamp;

use crate::id::UserId;
use crate::incident::{Incident, LogEntryKind, NotifyOutcome};

/// Pages that are less than this far apart count as one interruption. This is shorter than the bundling window, so
/// pages that were sent in separate messages count as separate interruptions.
const SAME_INTERRUPTION: Duration = Duration::from_secs(15);

/// Returns the user and time of each page for which a message was sent. A page counts once, even if it led to
/// several messages.
pub fn pages(incident: &Incident) -> Vec<(UserId, Timestamp)> {
    let mut paged = BTreeSet::<UserId>::new();
    let mut pages = Vec::new();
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

/// Groups page times into interruptions, and returns the start time of each interruption. Pages that are bundled
/// into one message count as one interruption, even if the message is sent on several channels.
pub fn interruptions(mut pages: Vec<Timestamp>) -> Vec<Timestamp> {
    pages.sort_unstable();
    pages.dedup_by(|later, first| later.since(*first) < SAME_INTERRUPTION);
    pages
}
