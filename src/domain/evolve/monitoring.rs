//! Changes to event rules, maintenance windows and heartbeats.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::time::Timestamp;

use super::holds::{self, update_window_holds};
use crate::event::rule::{Rule, RuleCount, RuleRef, RuleScope};
use crate::id::{HeartbeatId, MaintenanceWindowId, ObjectId, ServiceId};
use crate::service::heartbeat::{Health, Heartbeat, HeartbeatState, LastPing, PingKind};
use crate::service::maintenance::MaintenanceWindow;
use crate::state::State;

/// Maximum number of past maintenance windows that are kept.
pub const PAST_WINDOWS_KEPT: usize = 500;

/// Replaces a list of rules and discards the counters of the rules that were removed.
pub(super) fn set_rules(state: &mut State, scope: RuleScope, rules: &[Rule]) {
    if rules.is_empty() {
        state.rules.remove(&scope);
    } else {
        state.rules.insert(scope, Arc::new(rules.to_vec()));
    }
    let kept: BTreeSet<&str> = rules.iter().map(|rule| &*rule.name).collect();
    let first = RuleRef { scope, name: "".into() };
    let counts = state.rule_counts.range(first..).map(|(rule, _)| rule);
    let counts = counts.take_while(|rule| rule.scope == scope);
    for rule in counts.filter(|rule| !kept.contains(&*rule.name)).cloned().collect::<Vec<_>>() {
        state.rule_counts.remove(&rule);
    }
}

pub(super) fn set_window(state: &mut State, window: &MaintenanceWindow, at: Timestamp) {
    let old = state.windows.get(&window.id).cloned();
    state.objects_total += u64::from(old.is_none());
    insert_window(state, Arc::new(window.clone()));
    update_window_holds(state, window.id, old.as_deref(), Some(window), at);
    expire_windows(state, at);
}

/// Inserts or replaces a window and indexes it.
pub(crate) fn insert_window(state: &mut State, window: Arc<MaintenanceWindow>) {
    remove_window(state, window.id);
    state.window_ends.insert((window.end, window.id));
    if window.weekly.is_some() {
        state.window_timers.insert((window.end, window.id));
    }
    state.windows.insert(window);
}

pub(super) fn remove_window(state: &mut State, id: MaintenanceWindowId) {
    if let Some(old) = state.windows.remove(&id) {
        state.window_ends.remove(&(old.end, id));
        state.window_timers.remove(&(old.end, id));
    }
}

fn expire_windows(state: &mut State, at: Timestamp) {
    let past = state.window_ends.range(..(at, MaintenanceWindowId::from(ObjectId::FIRST)));
    let past = past.filter(|end| !state.window_timers.contains(*end));
    let mut past: Vec<_> = past.map(|(_, id)| *id).collect();
    past.truncate(past.len().saturating_sub(PAST_WINDOWS_KEPT));
    for id in past {
        remove_window(state, id);
    }
}

/// Inserts or replaces a heartbeat but keeps its ping status. Pausing a heartbeat resets that status.
pub(super) fn set_heartbeat(state: &mut State, new: &Heartbeat) {
    let old = state.heartbeats.get(&new.id);
    let mut beat = old.map_or_else(HeartbeatState::default, |old| old.beat.clone());
    state.objects_total += u64::from(old.is_none());
    if new.paused {
        beat.due_at = None;
        beat.started_at = None;
        beat.health = Health::New;
        beat.is_extended = false;
    }
    insert_heartbeat(state, Arc::new(Heartbeat { beat, ..new.clone() }));
}

/// Inserts or replaces a heartbeat and indexes it.
pub(crate) fn insert_heartbeat(state: &mut State, heartbeat: Arc<Heartbeat>) {
    remove_heartbeat(state, heartbeat.id);
    state.heartbeat_keys.insert(heartbeat.key, heartbeat.id);
    if let Some(due) = heartbeat.beat.due_at {
        state.heartbeat_timers.insert((due, heartbeat.id));
    }
    state.heartbeats.insert(heartbeat);
}

pub(super) fn remove_heartbeat(state: &mut State, id: HeartbeatId) {
    if let Some(old) = state.heartbeats.remove(&id) {
        state.heartbeat_keys.remove(&old.key);
        if let Some(due) = old.beat.due_at {
            state.heartbeat_timers.remove(&(due, id));
        }
    }
}

pub(super) fn change_beat(state: &mut State, id: HeartbeatId, f: impl FnOnce(&mut HeartbeatState)) {
    let changed = state.heartbeats.change(&id, |heartbeat| {
        let before = heartbeat.beat.due_at;
        f(&mut heartbeat.beat);
        (before, heartbeat.beat.due_at)
    });
    let Some((before, after)) = changed else { return };
    if before == after {
        return;
    }
    if let Some(due) = before {
        state.heartbeat_timers.remove(&(due, id));
    }
    if let Some(due) = after {
        state.heartbeat_timers.insert((due, id));
    }
}

pub(super) fn record_ping(beat: &mut HeartbeatState, ping: &LastPing, due_at: Option<Timestamp>) {
    match ping.kind {
        PingKind::Start => beat.started_at = Some(ping.at),
        PingKind::Success | PingKind::Fail | PingKind::Exit(_) => {
            beat.took = beat.started_at.take().map(|started| ping.at.since(started));
            beat.health = if ping.kind.is_failure() { Health::Failed } else { Health::Up };
        }
    }
    beat.due_at = due_at;
    beat.is_extended = false;
    beat.last = Some(ping.clone());
}

/// Removes a deleted service's rules, and removes the service from every maintenance window.
pub(super) fn remove_service(state: &mut State, id: ServiceId) {
    set_rules(state, RuleScope::Service(id), &[]);
    for window in state.windows.referrers(id).cloned().collect::<Vec<_>>() {
        let mut window = (*window).clone();
        window.services.retain(|service| *service != id);
        // Delete a window that is left with no services and no condition, because it would otherwise cover every
        // service.
        if window.services.is_empty() && window.condition.is_none() {
            remove_window(state, window.id);
        } else {
            insert_window(state, Arc::new(window));
        }
    }
}

pub(super) fn count_rule(state: &mut State, rule: &RuleRef, delta: &RuleCount) {
    state.dropped_total = state.dropped_total.saturating_add(delta.dropped);
    state.rule_counts.entry(rule.clone()).or_default().add(delta.clone());
}

pub(super) fn delete_window(state: &mut State, id: MaintenanceWindowId, at: Timestamp) {
    remove_window(state, id);
    holds::update_window_holds(state, id, None, None, at);
}

pub(super) fn mark_missed(state: &mut State, id: HeartbeatId) {
    change_beat(state, id, |beat| (beat.health, beat.due_at) = (Health::Missed, None));
}

pub(super) fn extend_heartbeat(state: &mut State, id: HeartbeatId, due_at: Timestamp) {
    change_beat(state, id, |beat| (beat.due_at, beat.is_extended) = (Some(due_at), true));
}
