//! Earlier versions of schedules, policies, users and time off. They are kept so that an edit never changes who was
//! on call in the past.
//!
//! The objects themselves stay exactly as clients wrote them, which keeps Terraform from seeing drift. Versions hold
//! definitions rather than rendered shifts, because a year of short shifts would not fit into a journal entry.

pub(crate) mod versions;

use std::sync::Arc;
use std::time::Duration;

use imbl::OrdMap;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{PolicyId, ScheduleId, TeamId, UserId};
use crate::on_call::policy::DirectTarget;
use crate::on_call::schedule::{Layer, Override, Schedule};
use crate::span::{Span, clip};

pub use versions::Version;
pub(crate) use versions::Versions;

/// How long history is kept: three years.
pub const HISTORY_KEPT_FOR: Duration = Duration::from_hours(1_096 * 24);
/// The maximum number of past time-off periods per user. The limit ensures that a user's periods fit in one
/// snapshot record.
pub(crate) const PAST_TIME_OFF_MAX: usize = 5_000;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct History {
    pub(crate) schedules: OrdMap<ScheduleId, Versions<ScheduleVersion>>,
    pub(crate) policies: OrdMap<PolicyId, Versions<PolicyVersion>>,
    pub(crate) users: OrdMap<UserId, Versions<UserVersion>>,
    pub(crate) time_off: OrdMap<UserId, Arc<PastTimeOff>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ScheduleVersion {
    /// The schedule, with its layers and overrides clipped to the version's span.
    pub schedule: Schedule,
    /// The schedule's peers at the time. A user who is on call in a peer schedule is chosen as a stand-in only if
    /// no one else is available.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<ScheduleId>,
    /// The teams that owned the schedule.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub teams: Vec<TeamId>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PolicyVersion {
    pub name: Arc<str>,
    pub levels: Vec<Vec<DirectTarget>>,
    pub created_at: Timestamp,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct UserVersion {
    pub name: Arc<str>,
    pub time_zone: Arc<str>,
}

/// A user's recorded time off before `until`. Calendars apply only from `until` onward.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PastTimeOff {
    pub until: Timestamp,
    pub spans: Vec<Span>,
}

/// The objects that are about to change. The current state of each is saved as a version that ends at `until`.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewVersions {
    pub until: Timestamp,
    /// Versions of any object that ended at or before this time are dropped.
    pub expired_before: Timestamp,
    /// The schedules, each paired with its peer schedules.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub schedules: Vec<(ScheduleId, Vec<ScheduleId>)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub policies: Vec<PolicyId>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub users: Vec<UserId>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub time_off: Vec<UserId>,
}

impl NewVersions {
    pub(crate) fn is_empty(&self) -> bool {
        self.schedules.is_empty()
            && self.policies.is_empty()
            && self.users.is_empty()
            && self.time_off.is_empty()
    }
}

/// One history record in a snapshot. Versions are stored oldest first.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HistoryRecord {
    Schedule(ScheduleId, Version<ScheduleVersion>),
    Policy(PolicyId, Version<PolicyVersion>),
    User(UserId, Version<UserVersion>),
    TimeOff(UserId, Arc<PastTimeOff>),
}

impl History {
    pub(crate) fn records(&self) -> impl Iterator<Item = HistoryRecord> + Send + '_ {
        let time_off =
            self.time_off.iter().map(|(user, past)| HistoryRecord::TimeOff(*user, Arc::clone(past)));
        version_records(&self.schedules, HistoryRecord::Schedule)
            .chain(version_records(&self.policies, HistoryRecord::Policy))
            .chain(version_records(&self.users, HistoryRecord::User))
            .chain(time_off)
    }

    pub(crate) fn insert(&mut self, record: HistoryRecord) {
        match record {
            HistoryRecord::Schedule(id, version) => self.schedules.entry(id).or_default().push(version),
            HistoryRecord::Policy(id, version) => self.policies.entry(id).or_default().push(version),
            HistoryRecord::User(id, version) => self.users.entry(id).or_default().push(version),
            HistoryRecord::TimeOff(user, past) => _ = self.time_off.insert(user, past),
        }
    }

    /// Returns the time at which the schedule's current definition took effect.
    pub(crate) fn schedule_since(&self, id: ScheduleId) -> Timestamp {
        self.schedules.get(&id).map_or(Timestamp::MIN, Versions::end)
    }

    pub(crate) fn policy_since(&self, id: PolicyId) -> Timestamp {
        self.policies.get(&id).map_or(Timestamp::MIN, Versions::end)
    }

    pub(crate) fn user_since(&self, id: UserId) -> Timestamp {
        self.users.get(&id).map_or(Timestamp::MIN, Versions::end)
    }
}

fn version_records<K: Copy + Ord + Send + Sync, T: Clone + Send + Sync>(
    all: &OrdMap<K, Versions<T>>,
    record: fn(K, Version<T>) -> HistoryRecord,
) -> impl Iterator<Item = HistoryRecord> + Send + '_ {
    all.iter()
        .flat_map(move |(id, versions)| versions.iter().map(move |version| record(*id, version.clone())))
}

impl Schedule {
    /// Returns a copy with only the parts that apply within `span`.
    pub(crate) fn clipped_to(&self, span: Span) -> Self {
        let layers = self.layers.iter().filter_map(|layer| {
            let active = clip(Span { start: layer.start, end: layer.end.unwrap_or(Timestamp::MAX) }, span)?;
            Some(Layer { start: active.start, end: Some(active.end), ..layer.clone() })
        });
        let overrides = self.overrides.iter().filter_map(|entry| {
            let Span { start, end } = clip(entry.span(), span)?;
            Some(Override { start, end, ..entry.clone() })
        });
        Self {
            id: self.id,
            name: Arc::clone(&self.name),
            description: None,
            time_zone: Arc::clone(&self.time_zone),
            layers: layers.collect(),
            overrides: overrides.collect(),
            team_order: Vec::new(),
            created_at: self.created_at,
        }
    }
}
