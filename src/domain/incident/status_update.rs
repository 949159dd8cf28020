//! Status updates, and who they were sent to.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::access::actor::Agent;
use crate::id::{ContactMethodId, IncidentNumber, ObjectId, UserId};
use crate::incident::{Incident, LogEntry, LogEntryKind};

/// Maximum number of [`LateUpdate`]s in the state. Each is needed only until its messages are sent.
pub(crate) const LATE_UPDATES_MAX: usize = 100;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct UpdateRecipients {
    /// Each subscriber, with the contact methods that the update was sent to. An empty list means that the
    /// subscriber could not be notified.
    pub users: Vec<(UserId, Vec<ContactMethodId>)>,
    /// The team channels, with their names at the time of the update.
    pub team_channels: Vec<(ObjectId, Arc<str>)>,
}

/// A status update for an archived incident. Messages are rendered from the state, and the state no longer contains
/// the incident, so the update is stored separately.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LateUpdate {
    pub number: IncidentNumber,
    pub title: Arc<str>,
    pub by: Agent,
    /// The subject line, which may be empty.
    pub subject: Arc<str>,
    pub message: Arc<str>,
}

impl Incident {
    /// Returns the latest status update and the index of its log entry.
    pub fn latest_update(&self) -> Option<(u32, &LogEntry)> {
        let is_update = |entry: &LogEntry| matches!(entry.what, LogEntryKind::StatusUpdated { .. });
        // Check for an update first, because most incidents have none and `log_entries` allocates.
        self.timeline
            .iter()
            .any(is_update)
            .then(|| self.log_entries().rfind(|(_, entry)| is_update(entry)))?
    }

    /// Returns the note that was added when the incident was resolved.
    pub fn resolution_note(&self) -> Option<&Arc<str>> {
        if self.is_open() {
            return None;
        }
        self.timeline.iter().rev().find_map(|entry| match &entry.what {
            LogEntryKind::Annotated { content, .. }
                if entry.at == self.status_changed_at && entry.agent == self.status_changed_by =>
            {
                Some(content)
            }
            _ => None,
        })
    }
}
