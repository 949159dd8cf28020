//! Decides which incidents get a chat channel automatically, and who is invited to one.

use pd_base::time::Timestamp;

use crate::id::{IncidentNumber, UserId};
use crate::incident::{Incident, LogEntryKind, NotifyOutcome};
use crate::notification::incident_channel::{
    AUTOMATIC_MAX, AUTOMATIC_OPEN_MAX, AUTOMATIC_PERIOD, AUTOMATIC_WITHIN, INVITED_MAX, IncidentChannel,
};
use crate::notification::purpose::Audience;
use crate::state::State;

impl State {
    /// Returns the incidents without a channel that have recently reached this priority level or a higher one, most
    /// important first.
    pub fn incidents_due_for_channel(&self, level: u8, now: Timestamp) -> Vec<IncidentNumber> {
        let is_due = |incident: &&Incident| {
            incident.priority.is_some()
                && incident.is_open()
                && incident.hold.is_none()
                && now.since(incident.updated_at) < AUTOMATIC_WITHIN
                && !self.incident_channels.contains_key(&incident.number)
                && self.priority_level(incident.priority).is_some_and(|own| own <= level)
                && now.since(became_pressing_at(incident)) < AUTOMATIC_WITHIN
        };
        let due = self.incidents.values().map(|incident| &**incident).filter(is_due);
        self.by_importance(due).iter().map(|incident| incident.number).collect()
    }

    /// Returns how many more channels may be created automatically at the moment.
    pub fn automatic_channels_left(&self, now: Timestamp) -> usize {
        let all = self.incident_channels.values();
        let recent =
            all.filter(|channel| channel.is_automatic && now.since(channel.requested_at) < AUTOMATIC_PERIOD);
        let left_in_period = AUTOMATIC_MAX.saturating_sub(recent.count());
        left_in_period.min(AUTOMATIC_OPEN_MAX.saturating_sub(self.open_incident_channels()))
    }

    pub(crate) fn open_incident_channels(&self) -> usize {
        self.incident_channels.values().filter(|channel| !channel.is_archived).count()
    }

    /// Returns the incident that has this conversation as its channel.
    pub fn incident_of_conversation(&self, conversation: &str) -> Option<IncidentNumber> {
        let mut all = self.incident_channels.iter();
        let (number, _) = all.find(|(_, channel)| channel.conversation.as_deref() == Some(conversation))?;
        Some(*number)
    }
}

impl Incident {
    /// Returns the receipts of the incident's posts in team channels, oldest first.
    pub fn post_receipts(&self) -> impl Iterator<Item = &str> {
        self.timeline.iter().filter_map(|entry| match &entry.what {
            LogEntryKind::Informed { to: Audience::TeamChannel { .. }, outcome, .. } => match &**outcome {
                NotifyOutcome::Sent { receipt } => Some(&**receipt),
                _ => None,
            },
            _ => None,
        })
    }
}

impl IncidentChannel {
    /// Returns the responders and requesters who have not been invited yet.
    pub fn to_invite(&self, incident: &Incident) -> Vec<UserId> {
        let mut users = self.requesters.clone();
        users.extend(incident.participants());
        users.extend(incident.involved_users().map(|(user, _)| user));
        let room = INVITED_MAX.saturating_sub(self.invited.len());
        users.difference(&self.invited).copied().take(room).collect()
    }
}

/// Returns when the incident last opened, started paging or changed its priority.
fn became_pressing_at(incident: &Incident) -> Timestamp {
    let latest = incident.timeline.iter().rfind(|entry| {
        matches!(
            entry.what,
            LogEntryKind::PriorityChanged { .. }
                | LogEntryKind::Released { .. }
                | LogEntryKind::Reopened { .. }
        )
    });
    latest.map_or(incident.created_at, |entry| entry.at)
}
