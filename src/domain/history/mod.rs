//! Earlier versions of schedules, policies, users and time off, so that no edit changes who was on call.
//!
//! The objects themselves stay exactly as clients wrote them, which keeps Terraform from seeing drift. Versions hold
//! definitions rather than rendered shifts, because a year of short shifts would not fit into a journal entry.

mod lookup;
mod versions;

use std::sync::Arc;
use std::time::Duration;

use imbl::OrdMap;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{PolicyId, ScheduleId, TeamId, UserId};
use crate::incidents::state::State;
use crate::policy::{DirectTarget, EscalationPolicy};
use crate::schedule::{Layer, Override, Schedule, Span, clip};

pub use lookup::PolicyLevels;
pub use versions::Version;
pub(crate) use versions::Versions;

/// Three years.
pub const HISTORY_KEPT_FOR: Duration = Duration::from_hours(1_096 * 24);
/// Maximum number of past periods of time off per user, so that they fit into one snapshot record.
const PAST_TIME_OFF_MAX: usize = 5_000;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct History {
    pub(crate) schedules: OrdMap<ScheduleId, Versions<ScheduleVersion>>,
    policies: OrdMap<PolicyId, Versions<PolicyVersion>>,
    users: OrdMap<UserId, Versions<UserVersion>>,
    pub(crate) time_off: OrdMap<UserId, Arc<PastTimeOff>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ScheduleVersion {
    /// With its layers and overrides cut to the version's span.
    pub schedule: Schedule,
    /// See [`State::peer_schedules`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<ScheduleId>,
    /// The teams that owned it.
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

/// A user's time off before `until`. Calendars count only from then on.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PastTimeOff {
    pub until: Timestamp,
    pub spans: Vec<Span>,
}

/// Names the objects that are about to change. Their current state becomes a version that ends at `until`.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewVersions {
    pub until: Timestamp,
    /// Versions of any object that had ended by then are dropped.
    pub expired_before: Timestamp,
    /// Each with its peers.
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

/// One element of the history in a snapshot. Versions come oldest first.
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

    /// Since when the schedule has had its current definition.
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
    /// Only the parts that apply within `span`.
    pub(crate) fn cut_to(&self, span: Span) -> Self {
        let layers = self.layers.iter().filter_map(|layer| {
            let life = clip(Span { start: layer.start, end: layer.end.unwrap_or(Timestamp::MAX) }, span)?;
            Some(Layer { start: life.start, end: Some(life.end), ..layer.clone() })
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

impl State {
    pub fn direct_levels(&self, policy: &EscalationPolicy) -> Vec<Vec<DirectTarget>> {
        policy.rules.iter().map(|rule| self.direct_targets(rule).collect()).collect()
    }

    /// The user's time off that had begun by `until`, cut there.
    pub(crate) fn time_off_before(&self, user: UserId, until: Timestamp) -> Vec<Span> {
        let past = Span { start: Timestamp::MIN, end: until };
        self.absences.of(user).iter().filter_map(|span| clip(*span, past)).collect()
    }

    /// Stores the versions. Returns the users whose stored time off has changed.
    pub(crate) fn keep_versions(&mut self, new: &NewVersions) -> Vec<UserId> {
        fn version<T>(until: Timestamp, value: T) -> Version<T> {
            Version { until, value: Some(Arc::new(value)) }
        }
        let until = new.until;
        for (id, peers) in &new.schedules {
            let Some(schedule) = self.schedules.get(id) else { continue };
            let schedule = schedule.cut_to(Span { start: self.history.schedule_since(*id), end: until });
            let teams = self.teams.referrers(*id).map(|team| team.id).collect();
            let value = ScheduleVersion { schedule, peers: peers.clone(), teams };
            self.history.insert(HistoryRecord::Schedule(*id, version(until, value)));
        }
        for id in &new.policies {
            let Some(policy) = self.policies.get(id) else { continue };
            let levels = self.direct_levels(policy);
            let value =
                PolicyVersion { name: Arc::clone(&policy.name), levels, created_at: policy.created_at };
            self.history.insert(HistoryRecord::Policy(*id, version(until, value)));
        }
        for id in &new.users {
            let Some(user) = self.users.get(id) else { continue };
            let value = UserVersion { name: Arc::clone(&user.name), time_zone: Arc::clone(&user.time_zone) };
            self.history.insert(HistoryRecord::User(*id, version(until, value)));
        }
        for user in &new.time_off {
            let mut spans = self.time_off_before(*user, until);
            spans.retain(|span| span.end > new.expired_before);
            spans.drain(..spans.len().saturating_sub(PAST_TIME_OFF_MAX));
            self.history.time_off.insert(*user, Arc::new(PastTimeOff { until, spans }));
        }

        let (before, history) = (new.expired_before, &mut self.history);
        expire(&mut history.schedules, before, |id| self.schedules.contains_key(id));
        expire(&mut history.policies, before, |id| self.policies.contains_key(id));
        expire(&mut history.users, before, |id| self.users.contains_key(id));
        let expired = history.time_off.iter().filter(|(_, past)| past.until <= before).map(|(user, _)| *user);
        let mut changed: Vec<UserId> = expired.collect();
        for user in &changed {
            history.time_off.remove(user);
        }
        changed.extend(&new.time_off);
        changed
    }
}

fn expire<K: Copy + Ord, T: Clone>(
    all: &mut OrdMap<K, Versions<T>>,
    before: Timestamp,
    exists: impl Fn(&K) -> bool,
) {
    let is_forgotten = |id: &K, versions: &Versions<T>| versions.end() <= before && !exists(id);
    let due = all
        .iter()
        .filter(|(id, versions)| versions.has_versions_before(before) || is_forgotten(id, versions));
    for id in due.map(|(id, _)| *id).collect::<Vec<_>>() {
        if is_forgotten(&id, &all[&id]) {
            all.remove(&id);
        } else {
            all[&id].expire(before);
        }
    }
}
