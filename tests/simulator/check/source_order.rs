//! Checks that an alert's state matches its latest event, regardless of the order in which events arrive. The alert
//! source's own sequence numbers determine which event is the latest.

use std::collections::{BTreeMap, BTreeSet};

use pd_domain::access::actor::Agent;
use pd_domain::event::{DedupKey, EventAction};
use pd_domain::fact::Fact;
use pd_domain::incident::opening::Cause;
use pd_domain::state::State;

use crate::late_sources::StateChange;

#[derive(Clone, Default)]
pub(super) struct OrderChecks {
    /// The changes that sources have sent, keyed by marker.
    pub(super) sent: BTreeMap<String, StateChange>,
    /// The latest decided change for each key.
    latest: BTreeMap<DedupKey, StateChange>,
    /// The keys that have opened an incident and have not been resolved by their alert source. A key stays here
    /// even if a user or a timer resolves its incident.
    opened: BTreeSet<DedupKey>,
    /// The triggers in the current entry that start a period, with their sequence numbers.
    period_starts: Vec<(DedupKey, u64)>,
    /// For each key, the sequence number of a resolve event that was decided before its trigger, or in the same
    /// entry. Such a trigger could also mean that the problem recurred, so the alert is allowed to stay open.
    ambiguous_resolves: BTreeMap<DedupKey, u64>,
}

impl OrderChecks {
    pub(super) fn record_fact(&mut self, state: &State, fact: &Fact) {
        if let Fact::IncidentOpened(opened) = fact
            && let Cause::Event { dedup_key, .. } = &opened.cause
        {
            self.opened.insert(dedup_key.clone());
        }
        if let Fact::AlertResolved { number, by: Agent::Integration(_), .. } = fact
            && let Some(alert) = state.incidents.get(number).and_then(|incident| incident.alerts.first())
        {
            self.opened.remove(&alert.dedup_key);
        }
    }

    pub(super) fn record_consumed(&mut self, marker: &str) {
        let Some(change) = self.sent.get(marker) else { return };
        if change.starts_period() {
            self.period_starts.push((DedupKey::new(&*change.dedup_key), change.number));
        }
        let latest = self.latest.entry(DedupKey::new(&*change.dedup_key)).or_insert_with(|| change.clone());
        if change.number > latest.number {
            latest.clone_from(change);
        }
    }

    /// Reports alerts whose state contradicts their latest event. Call this at the end of each entry.
    pub(super) fn contradictions(&mut self, state: &State) -> Vec<String> {
        for (key, number) in std::mem::take(&mut self.period_starts) {
            if self.latest.get(&key).is_some_and(|latest| latest.number == number + 1) {
                self.ambiguous_resolves.insert(key, number + 1);
            }
        }
        let contradiction = |(key, change): (&DedupKey, &StateChange)| {
            let (_, integration) = state.routing_keys.get(&change.routing_key)?;
            let (is_wrong, what) = match change.action {
                EventAction::Trigger => (!self.opened.contains(key), "swallowed"),
                _ if change.is_from_queue() => return None,
                _ if self.ambiguous_resolves.get(key) == Some(&change.number) => return None,
                _ => (state.open_alert(*integration, key).is_some(), "open"),
            };
            is_wrong.then(|| {
                format!("{key} is {what}, but its latest event is {:?} {}", change.action, change.number)
            })
        };
        self.latest.iter().filter_map(contradiction).collect()
    }
}
