//! Brings a server up to date that lost the database earlier than its peer did, or that has restarted without it.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::merge::merge_consent;
use super::{Change, LocalState, archived, heartbeats};
use crate::decide::Decision;
use crate::decide::draft::Draft;
use crate::evolve::snapshot::{self, Record};
use crate::id::UserId;
use crate::incident::{Incident, Status};
use crate::map_diff::changed_keys;
use crate::state::State;

/// How far a state may lag behind the database, including the difference between two clocks.
const LAG_MAX: Duration = Duration::from_secs(5);
/// Servers that lose the database at the same moment notice it well within this time.
const OUTDATED_AFTER: Duration = Duration::from_secs(30);
const SAVED_MESSAGES_MAX: usize = 100;

/// How much a server had read when it lost the database.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct SyncPoint {
    /// The number of entries in the incidents journal, or 0 if the server has only its saved configuration.
    pub position: u64,
    /// The number of entries in the notify journal. A server can be ahead in one journal and behind in the other.
    pub notify_position: u64,
    pub revision: Revision,
    pub at: Timestamp,
}

/// Orders copies of the configuration by the changes in the audit log. A saved copy has no journal position.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct Revision {
    epoch: u32,
    changes: u64,
}

impl Revision {
    pub fn of(state: &State) -> Self {
        Self { epoch: state.epoch(), changes: state.audit_total }
    }
}

impl SyncPoint {
    pub fn is_long_before(self, other: Self) -> bool {
        other.at.since(self.at) > OUTDATED_AFTER
    }

    pub(super) fn has_newer_configuration_than(self, other: Self) -> bool {
        if self.revision != other.revision {
            return self.revision > other.revision;
        }
        // The copies may still differ in what is not audited, such as the health of contact methods.
        match (self.position, other.position) {
            (0, _) => other.is_long_before(self),
            (_, 0) => !self.is_long_before(other),
            (own, others) => own > others,
        }
    }
}

/// A server's copy of the users, services, schedules and other objects.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Configuration {
    pub(super) synced: SyncPoint,
    last_resort: Option<UserId>,
    pub records: Vec<Record>,
}

impl LocalState {
    /// Returns what this state has from the database, and a peer's older state lacks.
    pub fn missed_by(&self, peer: SyncPoint) -> Vec<Change> {
        let mut missed = Vec::new();
        if self.synced.has_newer_configuration_than(peer) {
            missed.push(Change::Configuration(Arc::new(Configuration {
                synced: self.synced,
                last_resort: self.incidents.account.as_ref().map(|account| account.fallback_user),
                records: snapshot::records(&self.incidents).filter(Record::is_configuration).collect(),
            })));
        }
        if self.synced.position > peer.position && !mutants::is(Mutant::MissedIncidentsNotShared) {
            let is_missed = |incident: &&Arc<Incident>| {
                incident.updated_at.plus(LAG_MAX) >= peer.at || (peer.position == 0 && incident.is_open())
            };
            let incidents = self.incidents.incidents.values().filter(is_missed);
            missed.extend(incidents.filter_map(|incident| self.copy_of(incident.number)));
        }
        missed
    }

    /// Returns what a server needs to continue the current incidents after a restart, most important first. Those
    /// resolved after `resolved_since` are included, because a peer may have saved them as open.
    pub fn work_in_progress(&self, resolved_since: Timestamp) -> impl Iterator<Item = Change> {
        let mut messages = Vec::new();
        for (user, sent) in &self.incidents.conversations.messages {
            messages.extend(sent.iter().map(|message| (*user, message)));
        }
        // A reply refers to its user's latest message, so no message may be kept without the later ones.
        messages.sort_by_key(|(_, message)| Reverse(message.at));
        messages.truncate(SAVED_MESSAGES_MAX);

        let newest_first = || self.incidents.incidents.values().rev();
        let triggered = newest_first().filter(|incident| incident.status == Status::Triggered);
        let acknowledged = newest_first().filter(|incident| incident.status == Status::Acknowledged);
        let resolved = newest_first()
            .filter(move |incident| !incident.is_open() && incident.updated_at > resolved_since);
        let incidents = triggered
            .chain(acknowledged)
            .chain(resolved)
            .filter_map(|incident| self.copy_of(incident.number));
        messages
            .into_iter()
            .map(|(user, message)| Change::Message(user, Arc::clone(message)))
            .chain(incidents)
    }

    /// Returns the changes that bring the [`work_in_progress`](Self::work_in_progress) of an older state up to date.
    pub fn progress_since(&self, old: &Self) -> impl Iterator<Item = Change> {
        let before = &old.incidents.conversations;
        let after = &self.incidents.conversations;
        let messages = changed_keys(&before.messages, &after.messages).flat_map(move |user| {
            after
                .messages_to(user)
                .filter(move |message| !before.messages_to(user).any(|known| known == *message))
                .map(move |message| Change::Message(user, Arc::clone(message)))
        });
        let incidents =
            self.incidents_changed_since(old).into_iter().filter_map(|number| self.copy_of(number));
        messages.chain(incidents)
    }
}

impl Configuration {
    /// Replaces the configuration of a local state.
    pub(super) fn apply_to(&self, old: &State, now: Timestamp) -> Decision {
        let own = snapshot::records(old).filter(|record| !record.is_configuration());
        let mut state = snapshot::restore(self.records.iter().cloned().chain(own));
        state.outages.local = old.outages.local;
        state.outages.message_gap = old.outages.message_gap;
        state.shift_timers.clone_from(&old.shift_timers);
        if let Some((account, user)) = state.account.as_mut().zip(self.last_resort) {
            account.fallback_user = user;
        }
        // A server that was down for long has discarded its tokens. That must not lock everyone out here too.
        if state.tokens.is_empty() {
            state.tokens.clone_from(&old.tokens);
        }

        let mut draft = Draft::new(&state, now);
        // Deleting a service has resolved its incidents.
        for incident in
            old.incidents.values().filter(|incident| !state.services.contains_key(&incident.service))
        {
            archived::remove(&mut draft, incident);
        }
        for heartbeat in old.heartbeats.values() {
            heartbeats::merge(&mut draft, heartbeat.id, &heartbeat.beat);
        }
        for user in old.users.values() {
            for method in &user.contact_methods {
                if let Some(consent) = method.health.consent {
                    merge_consent(&mut draft, user.id, method.id, consent);
                }
            }
        }
        draft.finish()
    }
}
