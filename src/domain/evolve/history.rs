//! Stores and expires past versions of schedules, policies, users and time off.

use std::sync::Arc;

use imbl::OrdMap;
use pd_base::time::Timestamp;

use crate::id::UserId;
use crate::on_call::history::versions::{Version, Versions};
use crate::on_call::history::{
    HistoryRecord, NewVersions, PAST_TIME_OFF_MAX, PastTimeOff, PolicyVersion, ScheduleVersion, UserVersion,
};
use crate::span::Span;
use crate::state::State;

impl State {
    /// Adds the versions to the history. Returns the users whose stored time off has changed.
    pub(crate) fn keep_versions(&mut self, new: &NewVersions) -> Vec<UserId> {
        fn version<T>(until: Timestamp, value: T) -> Version<T> {
            Version { until, value: Some(Arc::new(value)) }
        }
        let until = new.until;
        for (id, peers) in &new.schedules {
            let Some(schedule) = self.schedules.get(id) else { continue };
            let schedule = schedule.clipped_to(Span { start: self.history.schedule_since(*id), end: until });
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

        let before = new.expired_before;
        let history = &mut self.history;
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
