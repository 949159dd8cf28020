//! What senders mean, compared with the result: after a trigger that was certainly sent last, the key has an open
//! alert; after a resolve that was certainly sent last, it has none.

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

/// Events that two doors accepted within this time have no order: the clock bound, and as much again for the answers.
const UNORDERED_WITHIN: Duration = Duration::from_secs(4);

/// Resolves that arrive before their trigger are remembered for some minutes; this is well within.
const REMEMBERED_FOR: Duration = Duration::from_secs(200);

/// An alert that an event has resolved.
#[derive(Clone)]
struct ResolvedAlert {
    at: Seq,
    /// The first and the latest trigger of the alert.
    closed: [EventAddress; 2],
    /// The resolve was read before them, and was remembered.
    remembered: bool,
    /// At the end of the entry, the key had an open alert again.
    open_after: bool,
    /// The entry that opened the alert.
    opened_in: Seq,
    /// The resolve, if it came from an outage buffer.
    replayed_resolve: Option<EventAddress>,
}

#[derive(Clone, Default)]
pub(super) struct KeyChecks {
    attempts: BTreeMap<(RoutingKey, String), Vec<Attempt>>,
    /// Where each attempt was decided, by marker.
    decided: BTreeMap<String, (EventAddress, Seq)>,
    /// The alerts of each key that events have resolved.
    resolved: BTreeMap<(IntegrationId, DedupKey), Vec<ResolvedAlert>>,
    latest: Option<(IntegrationId, DedupKey)>,
    opened_in: BTreeMap<IncidentNumber, Seq>,
}

impl KeyChecks {
    pub(super) fn record_attempt(&mut self, attempt: Attempt) {
        let key = (attempt.routing_key, attempt.dedup_key.clone());
        self.attempts.entry(key).or_default().push(attempt);
    }

    /// Everything since `then` was lost: what was sent since may or may not be in the stores.
    pub(super) fn lost_since(&mut self, then: &Self) {
        for (key, attempts) in &mut self.attempts {
            let known = then.attempts.get(key).map_or(0, Vec::len);
            attempts.iter_mut().skip(known).for_each(|attempt| attempt.accepted = false);
        }
        let attempts = std::mem::take(&mut self.attempts);
        *self = Self { attempts, ..then.clone() };
    }

    /// The stage has consumed an event in this entry.
    pub(super) fn record_consumed(&mut self, marker: &str, address: EventAddress, seq: Seq) {
        self.decided.insert(marker.to_owned(), (address, seq));
    }

    pub(super) fn record_fact(&mut self, state: &State, fact: &Fact, seq: Seq) {
        if let Fact::IncidentOpened(opened) = fact {
            self.opened_in.insert(opened.number, seq);
        }
        if let Fact::AlertResolved { number, alert, by: Agent::Integration(integration), event, .. } = fact
            && let Some(incident) = state.incidents.get(number)
            && let Some(alert) = incident.alerts.get(usize::try_from(*alert).unwrap_or(usize::MAX))
        {
            let key = (*integration, alert.dedup_key.clone());
            self.latest = Some(key.clone());
            self.resolved.entry(key).or_default().push(ResolvedAlert {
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

    /// Records what is open at the end of an entry.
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

    /// Results that contradict what senders meant. Only valid where clocks were within their bound.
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

    /// The last accepted trigger was resolved by an event that was certainly sent before it.
    fn resolved_trigger(&self, key: &(IntegrationId, DedupKey), attempts: &[Attempt]) -> Option<String> {
        let last = attempts.iter().rev().find(|it| it.accepted && it.action == EventAction::Trigger)?;
        let closes = || attempts.iter().filter(|it| it.action == EventAction::Resolve);
        // An event without an answer may arrive at any time.
        let unsure = closes().any(|it| !it.accepted || it.ended_at > last.started_at);
        let (address, decided) = self.decided.get(&last.marker).filter(|_| !unsure)?;
        // Events that two doors accepted within the bound of their clocks have no order. A remembered resolve does not
        // apply then; one that is read after its trigger does, unless the clocks say that it is older. Older triggers
        // that are read after this one open and resolve another alert.
        let near = closes().any(|it| it.ended_at + CLOCK_SKEW_MAX > last.started_at);
        let after = |it: &&ResolvedAlert| it.at > *decided || (it.at == *decided && !it.open_after);
        let wrong =
            |it: &&ResolvedAlert| it.closed.contains(address) && after(it) && (it.remembered || !near);
        let at = self.resolved.get(key)?.iter().find(wrong)?.at;
        Some(format!(
            "trigger {} of {} was sent after every resolve, but was resolved by one in incidents {at}",
            last.marker, key.1
        ))
    }

    /// An alert was resolved by an event that another door certainly accepted before the latest trigger.
    fn stale_resolve(&self, key: &(IntegrationId, DedupKey), attempts: &[Attempt]) -> Option<String> {
        let decided = |it: &Attempt| self.decided.get(&it.marker).copied();
        let of = |action| attempts.iter().filter(move |it| it.action == action);
        self.resolved.get(key)?.iter().filter(|it| !it.remembered).find_map(|resolved| {
            let at = |it: &Attempt, seq| decided(it).is_some_and(|(_, there)| there == seq);
            let seqs = of(EventAction::Trigger).filter_map(|it| Some(decided(it)?.1));
            let latest = seqs.filter(|seq| *seq <= resolved.at).max().filter(|seq| *seq < resolved.at)?;
            let triggers: Vec<_> = of(EventAction::Trigger).filter(|it| at(it, latest)).collect();
            let mut closes = of(EventAction::Resolve).filter(|it| at(it, resolved.at)).peekable();
            let one = *closes.peek()?;
            let intake = |it: &Attempt| decided(it).map(|(address, _)| address.intake);
            let is_older = |close: &Attempt, trigger: &Attempt| {
                close.accepted
                    && close.ended_at + CLOCK_SKEW_MAX < trigger.started_at
                    && intake(close) != intake(trigger)
            };
            closes.all(|close| triggers.iter().all(|trigger| is_older(close, trigger))).then(|| {
                let (marker, trigger) = (&one.marker, &triggers[0].marker);
                format!(
                    "{} was resolved in incidents {} by {marker}, which is older than {trigger}",
                    key.1, resolved.at
                )
            })
        })
    }

    /// A replayed resolve closed an alert that was triggered after it was accepted, however shortly.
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
                resolved.closed.contains(&address) || (resolved.opened_in < entry && entry < resolved.at)
            };
            let later = attempts.iter().find(|attempt| {
                attempt.action == EventAction::Trigger
                    && attempt.started_at >= resolve.ended_at
                    && decided(attempt).is_some_and(belongs)
            })?;
            Some(format!("the replayed resolve {} closed the later trigger {}", resolve.marker, later.marker))
        })
    }

    /// The last event that was certainly sent is a resolve, but the key has an open alert.
    fn ignored_resolve(
        &self,
        state: &State,
        key: &(IntegrationId, DedupKey),
        attempts: &[Attempt],
    ) -> Option<String> {
        let last = attempts.iter().rev().find(|it| it.accepted && it.action == EventAction::Resolve)?;
        // The event may still wait in its door.
        self.decided.get(&last.marker)?;
        let triggers = || attempts.iter().filter(|it| it.action == EventAction::Trigger);
        let latest = triggers().map(|it| it.ended_at).max()?;
        let unsure = triggers().any(|it| !it.accepted) || latest + UNORDERED_WITHIN > last.started_at;
        // A trigger that is decided long after its resolve opens an incident: the resolve is forgotten by then.
        let forgotten = latest + REMEMBERED_FOR < last.ended_at;
        let number = state.open_alerts.get(key).filter(|_| !unsure && !forgotten)?;
        Some(format!("#{number} of {} is open, although it was resolved by {}", key.1, last.marker))
    }
}
