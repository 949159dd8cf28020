//! Checks the final state of each dedup key against what its alert source intended. If the last event was
//! unambiguously a trigger, the key must have an open alert. If it was unambiguously a resolve, the key must have
//! no open alert.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_domain::access::actor::Agent;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::source_order::CLOCK_SKEW_MAX;
use pd_domain::event::{DedupKey, EventAction, EventAddress};
use pd_domain::fact::Fact;
use pd_domain::id::{IncidentNumber, IntegrationId};
use pd_domain::incident::ResolveReason;
use pd_domain::state::State;
use pd_store::journal::Seq;

use crate::monitoring::Attempt;

/// Two events have no defined order if different intakes accept them within this interval. The interval is twice
/// the maximum clock skew, to allow for both the skew and the response latency.
const UNORDERED_WITHIN: Duration = Duration::from_secs(4);

/// A conservative lower bound on how long the server remembers a resolve that arrives before its trigger. The
/// actual time is several minutes.
const REMEMBERED_FOR: Duration = Duration::from_secs(200);

/// An alert that an event has resolved.
#[derive(Clone)]
struct ResolvedAlert {
    number: IncidentNumber,
    at: Seq,
    /// The first and the latest trigger of the alert.
    closed: [EventAddress; 2],
    /// Whether the stage read the resolve event before the alert's triggers, and remembered it until the triggers
    /// arrived.
    remembered: bool,
    /// Whether the key had an open alert again at the end of the entry that resolved this alert.
    open_after: bool,
    /// The slot of the entry that opened the alert.
    opened_in: Seq,
    /// The address of the resolve event, if that event was replayed from an outage buffer.
    replayed_resolve: Option<EventAddress>,
}

#[derive(Clone, Default)]
pub(super) struct KeyChecks {
    attempts: BTreeMap<(RoutingKey, String), Vec<Attempt>>,
    /// The address of each attempt's event and the slot in which it was decided, keyed by marker.
    decided: BTreeMap<String, (EventAddress, Seq)>,
    /// For each key, the alerts that were resolved by an event.
    resolved: BTreeMap<(IntegrationId, DedupKey), Vec<ResolvedAlert>>,
    latest: Option<(IntegrationId, DedupKey)>,
    opened_in: BTreeMap<IncidentNumber, Seq>,
    /// The incident that each replayed trigger had reached during an outage. Another one may be open by the replay.
    handled_by: BTreeMap<EventAddress, IncidentNumber>,
}

impl KeyChecks {
    pub(super) fn record_attempt(&mut self, attempt: Attempt) {
        let key = (attempt.routing_key, attempt.dedup_key.clone());
        self.attempts.entry(key).or_default().push(attempt);
    }

    /// Rolls back to the `then` checkpoint after a restore. Events sent after that checkpoint may or may not be in
    /// the stores.
    pub(super) fn lost_since(&mut self, then: &Self) {
        for (key, attempts) in &mut self.attempts {
            let known = then.attempts.get(key).map_or(0, Vec::len);
            attempts.iter_mut().skip(known).for_each(|attempt| attempt.accepted = false);
        }
        let attempts = std::mem::take(&mut self.attempts);
        *self = Self { attempts, ..then.clone() };
    }

    /// Records that the stage consumed an event in the entry at `seq`.
    pub(super) fn record_consumed(&mut self, marker: &str, address: EventAddress, seq: Seq) {
        self.decided.insert(marker.to_owned(), (address, seq));
    }

    pub(super) fn record_fact(&mut self, state: &State, fact: &Fact, seq: Seq) {
        if let Fact::IncidentOpened(opened) = fact {
            self.opened_in.insert(opened.number, seq);
        }
        if let Fact::TriggerReplayed { alert, address, .. } = fact {
            self.handled_by.insert(*address, state.without_duplicates(&[alert.number])[0]);
        }
        if let Fact::AlertResolved { number, alert, by: Agent::Integration(integration), event, .. } = fact
            && let Some(incident) = state.incidents.get(number)
            && let Some(alert) = incident.alerts.get(usize::try_from(*alert).unwrap_or(usize::MAX))
        {
            let key = (*integration, alert.dedup_key.clone());
            self.latest = Some(key.clone());
            self.resolved.entry(key).or_default().push(ResolvedAlert {
                number: *number,
                at: seq,
                closed: [alert.first, alert.latest],
                remembered: false,
                open_after: false,
                opened_in: self.opened_in.get(number).copied().unwrap_or(seq),
                replayed_resolve: event
                    .as_ref()
                    .map(|close| close.address)
                    .filter(|address| state.is_replayed(*address)),
            });
        }
        if let Fact::IncidentResolved { reason: ResolveReason::ResolvedEarlier, .. } = fact
            && let Some(resolved) =
                self.latest.as_ref().and_then(|key| self.resolved.get_mut(key)?.last_mut())
        {
            resolved.remembered = true;
        }
    }

    /// For each key that was resolved in this entry, records whether it has an open alert at the end of the entry.
    pub(super) fn record_open_alerts(&mut self, state: &State, seq: Seq) {
        for (key, resolved) in &mut self.resolved {
            for resolved in resolved.iter_mut().rev().take_while(|resolved| resolved.at == seq) {
                resolved.open_after = state.open_alerts.contains_key(key);
            }
        }
    }

    pub(super) fn undecided(&self) -> Vec<String> {
        let accepted = self.attempts.values().flatten().filter(|attempt| attempt.accepted);
        let lost = accepted.filter(|attempt| !self.decided.contains_key(&attempt.marker));
        lost.map(|attempt| format!("event {} was accepted, but never decided", attempt.marker)).collect()
    }

    /// Reports results that contradict what the alert sources intended. This check is valid only if the clock skew
    /// stayed within its limit.
    pub(super) fn unexpected_results(&self, state: &State) -> Vec<String> {
        self.attempts
            .iter()
            .filter_map(|((key, name), attempts)| {
                let (_, integration) = state.routing_keys.get(key)?;
                let key = (*integration, DedupKey::new(name.as_str()));
                self.resolved_trigger(&key, attempts)
                    .or_else(|| self.stale_resolve(&key, attempts))
                    .or_else(|| self.early_replayed_resolve(&key, attempts))
                    .or_else(|| self.ignored_resolve(state, &key, attempts))
            })
            .collect()
    }

    /// Reports a violation if the last accepted trigger was resolved by an event that was definitely sent before
    /// the trigger.
    fn resolved_trigger(&self, key: &(IntegrationId, DedupKey), attempts: &[Attempt]) -> Option<String> {
        let last = attempts
            .iter()
            .rev()
            .find(|attempt| attempt.accepted && attempt.action == EventAction::Trigger)?;
        let resolves = || attempts.iter().filter(|attempt| attempt.action == EventAction::Resolve);
        // An event that got no response may arrive at any time.
        let unsure = resolves().any(|attempt| !attempt.accepted || attempt.ended_at > last.started_at);
        let (address, decided) = self.decided.get(&last.marker).filter(|_| !unsure)?;
        // Two events have no defined order if different intakes accepted them within the maximum clock skew. In
        // that case, the order in which they are read matters. If the resolve is read first and remembered, it must
        // not close the trigger's alert. If the resolve is read second, it does close the alert, unless the
        // timestamps show that the resolve is older. An older trigger that is read after the last trigger opens a
        // different alert, and that alert is resolved separately.
        let is_within_skew = resolves().any(|attempt| attempt.ended_at + CLOCK_SKEW_MAX > last.started_at);
        let is_after =
            |alert: &&ResolvedAlert| alert.at > *decided || (alert.at == *decided && !alert.open_after);
        let is_wrong = |alert: &&ResolvedAlert| {
            alert.closed.contains(address) && is_after(alert) && (alert.remembered || !is_within_skew)
        };
        let at = self.resolved.get(key)?.iter().find(is_wrong)?.at;
        Some(format!(
            "trigger {} of {} was sent after every resolve, but was resolved by one in incidents {at}",
            last.marker, key.1
        ))
    }

    /// Reports a violation if a stale event resolved an alert. The event is stale if another intake definitely
    /// accepted it before the alert's latest trigger.
    fn stale_resolve(&self, key: &(IntegrationId, DedupKey), attempts: &[Attempt]) -> Option<String> {
        let decided = |attempt: &Attempt| self.decided.get(&attempt.marker).copied();
        let with_action = |action| attempts.iter().filter(move |attempt| attempt.action == action);
        self.resolved.get(key)?.iter().filter(|alert| !alert.remembered).find_map(|resolved| {
            let is_decided_in =
                |attempt: &Attempt, seq| decided(attempt).is_some_and(|(_, entry)| entry == seq);
            let seqs = with_action(EventAction::Trigger).filter_map(|attempt| Some(decided(attempt)?.1));
            let latest = seqs.filter(|seq| *seq <= resolved.at).max().filter(|seq| *seq < resolved.at)?;
            let triggers: Vec<_> =
                with_action(EventAction::Trigger).filter(|attempt| is_decided_in(attempt, latest)).collect();
            let mut resolves = with_action(EventAction::Resolve)
                .filter(|attempt| is_decided_in(attempt, resolved.at))
                .peekable();
            let first_resolve = *resolves.peek()?;
            let intake = |attempt: &Attempt| decided(attempt).map(|(address, _)| address.intake);
            let is_older = |close: &Attempt, trigger: &Attempt| {
                close.accepted
                    && close.ended_at + CLOCK_SKEW_MAX < trigger.started_at
                    && intake(close) != intake(trigger)
            };
            resolves.all(|close| triggers.iter().all(|trigger| is_older(close, trigger))).then(|| {
                let marker = &first_resolve.marker;
                let trigger = &triggers[0].marker;
                format!(
                    "{} was resolved in incidents {} by {marker}, which is older than {trigger}",
                    key.1, resolved.at
                )
            })
        })
    }

    /// Reports a violation if a resolve event that was replayed from an outage buffer closed a newer alert. An
    /// alert is newer if it was triggered after the resolve was accepted, however small the gap.
    fn early_replayed_resolve(
        &self,
        key: &(IntegrationId, DedupKey),
        attempts: &[Attempt],
    ) -> Option<String> {
        let decided = |attempt: &Attempt| self.decided.get(&attempt.marker).copied();
        self.resolved.get(key)?.iter().find_map(|resolved| {
            let address = resolved.replayed_resolve?;
            let resolve =
                attempts.iter().find(|attempt| decided(attempt).is_some_and(|(at, _)| at == address))?;
            let belongs = |(address, entry): (EventAddress, Seq)| {
                let was_open = resolved.opened_in < entry && entry < resolved.at;
                let is_elsewhere =
                    self.handled_by.get(&address).is_some_and(|number| *number != resolved.number);
                resolved.closed.contains(&address) || (was_open && !is_elsewhere)
            };
            let later = attempts.iter().find(|attempt| {
                attempt.action == EventAction::Trigger
                    && attempt.started_at >= resolve.ended_at
                    && decided(attempt).is_some_and(belongs)
            })?;
            Some(format!("the replayed resolve {} closed the later trigger {}", resolve.marker, later.marker))
        })
    }

    /// Reports a violation if the last event sent was definitely a resolve, but the key still has an open alert.
    fn ignored_resolve(
        &self,
        state: &State,
        key: &(IntegrationId, DedupKey),
        attempts: &[Attempt],
    ) -> Option<String> {
        let last = attempts
            .iter()
            .rev()
            .find(|attempt| attempt.accepted && attempt.action == EventAction::Resolve)?;
        // The event may still be waiting in its intake journal.
        self.decided.get(&last.marker)?;
        let triggers = || attempts.iter().filter(|attempt| attempt.action == EventAction::Trigger);
        let latest = triggers().map(|attempt| attempt.ended_at).max()?;
        let unsure =
            triggers().any(|attempt| !attempt.accepted) || latest + UNORDERED_WITHIN > last.started_at;
        // A trigger that is decided long after its resolve opens an incident, because the resolve has been
        // forgotten by then.
        let forgotten = latest + REMEMBERED_FOR < last.ended_at;
        let number = state.open_alerts.get(key).filter(|_| !unsure && !forgotten)?;
        Some(format!("#{number} of {} is open, although it was resolved by {}", key.1, last.marker))
    }
}
