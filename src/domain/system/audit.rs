//! The audit log: who changed what in the configuration, with the old and new value of each field.
//!
//! For secrets, contact data and keys, the log records only that they changed. Each author has a quota, so that no
//! one can evict other people's entries by making many changes.

use std::sync::Arc;
use std::time::Duration;

use imbl::{OrdMap, Vector};
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::access::actor::Actor;
use crate::id::{ObjectId, TeamId};

/// The maximum number of changes kept for each manager, admin or account token. Before format 8, all authors share
/// a single quota of this size.
pub const CHANGES_MAX: usize = 5_000;
/// The maximum number of changes kept for a user who is not a manager, admin or owner.
pub const RESPONDER_CHANGES_MAX: usize = 500;
const RETENTION: Duration = Duration::from_secs(400 * 24 * 60 * 60);
/// Maximum length of a recorded value. Longer values are truncated.
pub(crate) const VALUE_CHARS_MAX: usize = 400;

/// The recorded changes, oldest first.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct AuditLog {
    changes: Vector<Arc<Change>>,
    /// Number of changes per [`Change::author`].
    counts: OrdMap<Option<ObjectId>, usize>,
}

/// How many changes are kept.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Quota {
    Shared(usize),
    PerAuthor(usize),
}

impl AuditLog {
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Arc<Change>> {
        self.changes.iter()
    }

    pub fn get(&self, number: u64) -> Option<&Arc<Change>> {
        self.changes.get(self.changes.binary_search_by_key(&number, |change| change.number).ok()?)
    }

    /// Adds a change from a snapshot.
    pub(crate) fn restore(&mut self, change: Arc<Change>) {
        *self.counts.entry(change.author()).or_default() += 1;
        self.changes.push_back(change);
    }

    /// Adds a change, and evicts changes that are too old or that exceed the quota.
    pub(crate) fn record(&mut self, change: Arc<Change>, quota: Quota) {
        let author = change.author();
        let expired_before = change.at.minus(RETENTION);
        self.restore(change);
        while self.changes.front().is_some_and(|oldest| oldest.at < expired_before) {
            self.remove(0);
        }
        let oldest = match quota {
            Quota::Shared(max) => (self.changes.len() > max).then_some(0),
            Quota::PerAuthor(max) if self.counts.get(&author).is_some_and(|count| *count > max) => {
                self.changes.iter().position(|change| change.author() == author)
            }
            Quota::PerAuthor(_) => None,
        };
        if let Some(index) = oldest {
            self.remove(index);
        }
    }

    fn remove(&mut self, index: usize) {
        let author = self.changes.remove(index).author();
        if let Some(count) = self.counts.remove(&author).filter(|count| *count > 1) {
            self.counts.insert(author, count - 1);
        }
    }
}

/// A single change to one object.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Change {
    /// Sequence number, starting at 1.
    pub number: u64,
    pub at: Timestamp,
    pub actor: Actor,
    /// Who really made the change, if the request acted on behalf of someone else. This is the token's user, or the
    /// token itself if it has no user. Added in format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made_by: Option<ObjectId>,
    pub action: AuditAction,
    /// The object's type, such as `user` or `schedule`.
    pub kind: Arc<str>,
    /// The ID of the changed object, or `None` for a change to the global event rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectId>,
    pub name: Arc<str>,
    /// The fields that changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<Field>,
    /// The teams that the object affected before or after the change. Added in format 8.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub teams: Vec<TeamId>,
    /// Whether this is a global rule or window, which every team's log shows. Added in format 8.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_global: bool,
}

impl Change {
    /// Whether the change belongs in this team's audit log.
    pub fn concerns(&self, team: TeamId) -> bool {
        self.is_global || self.teams.contains(&team)
    }

    pub fn is_about(&self, kind: Kind) -> bool {
        // A list of event rules is audited as one object, under the plural name.
        [kind.names().singular, kind.names().plural].contains(&&*self.kind)
    }

    /// Returns the user or account token whose quota this change counts against, or `None` for the server's quota.
    pub(crate) fn author(&self) -> Option<ObjectId> {
        self.made_by.or(self.actor.user.map(|user| user.object_id()))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum AuditAction {
    Create,
    Update,
    Delete,
}

impl AuditAction {
    /// Returns the name that PagerDuty uses for this action.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// A changed field. Values are JSON, truncated to `VALUE_CHARS_MAX` characters.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Field {
    pub name: Arc<str>,
    /// The old value, or `None` if the field was not set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Arc<str>>,
    /// The new value, or `None` if the field is not set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Arc<str>>,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn quota_evicts_only_the_authors_own_changes() {
        let change = |number: u64, user: &str, made_by: Option<&str>| Change {
            number,
            at: Timestamp::EPOCH,
            actor: Actor { user: user.parse().ok(), ..Actor::SERVER },
            made_by: made_by.map(|id| id.parse().unwrap()),
            action: AuditAction::Update,
            kind: "user".into(),
            object: None,
            name: "".into(),
            fields: Vec::new(),
            teams: Vec::new(),
            is_global: false,
        };
        let mut log = AuditLog::default();
        log.record(Arc::new(change(1, "PANN001", None)), Quota::PerAuthor(2));
        for number in 2..=300 {
            log.record(Arc::new(change(number, "PBOB001", None)), Quota::PerAuthor(2));
        }
        // Changes that an admin makes on Ann's behalf count against the admin's quota.
        for number in 301..=600 {
            log.record(Arc::new(change(number, "PANN001", Some("PADMIN1"))), Quota::PerAuthor(2));
        }
        assert_eq!(log.iter().map(|change| change.number).collect::<Vec<_>>(), [1, 299, 300, 599, 600]);
        let mut restored = AuditLog::default();
        log.iter().for_each(|change| restored.restore(Arc::clone(change)));
        assert_eq!(restored, log);
    }
}
