//! Checks that every accepted event is in an intake journal, and that every intake entry is decided exactly once.

use std::collections::BTreeMap;

use pd_base::time::Timestamp;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::{DedupKey, EventAction, EventAddress};
use pd_domain::fact::Fact;
use pd_domain::id::IntegrationId;
use pd_domain::incident::opening::Cause;
use pd_domain::state::State;
use pd_kit::memory::journal::MemoryStoreHandle;
use pd_pipeline::intake_journal;
use pd_pipeline::stage::Cursor;
use pd_sources::events_v2;
use pd_store::journal::{Entry, JournalName, JournalStore as _, ReadResult, Seq};
use uuid::Uuid;

use super::journal_observer::ready_result;
use crate::monitoring::event_marker;

/// The contents of an intake journal.
#[derive(Clone, Default)]
struct IntakeJournal {
    entries: Vec<Vec<Event>>,
    /// The ID of each entry.
    entry_ids: Vec<Uuid>,
}

#[derive(Clone)]
struct Event {
    routing_key: Option<RoutingKey>,
    dedup_key: DedupKey,
    action: Option<EventAction>,
    marker: Option<String>,
    arrived_at: Timestamp,
}

#[derive(Clone)]
pub(super) struct IntakeChecks {
    store: MemoryStoreHandle,
    journals: BTreeMap<JournalName, IntakeJournal>,
    /// The markers of all events in the intake journals, with their arrival times.
    written: BTreeMap<String, Timestamp>,
    /// For each key, the number of triggers that the current entry's cursors have advanced past. These counts are
    /// compared with `decided`.
    passed: BTreeMap<(RoutingKey, DedupKey), u64>,
    decided: BTreeMap<(IntegrationId, DedupKey), u64>,
    /// Events that the stage has consumed.
    passed_events: Vec<(String, EventAddress)>,
}

impl IntakeChecks {
    pub(super) fn new(store: MemoryStoreHandle) -> Self {
        Self {
            store,
            journals: BTreeMap::new(),
            written: BTreeMap::new(),
            passed: BTreeMap::new(),
            decided: BTreeMap::new(),
            passed_events: Vec::new(),
        }
    }

    fn read(&mut self, journal: &JournalName) -> Option<String> {
        let contents = self.journals.entry(journal.clone()).or_default();
        loop {
            let next = Seq(contents.entries.len() as u64);
            match ready_result(self.store.read(journal, next, 1 << 20)) {
                Ok(ReadResult::Run { entries, .. }) if entries.is_empty() => return None,
                Ok(ReadResult::Run { entries, .. }) => {
                    for entry in &entries {
                        let events = decode_events(journal, entry);
                        for event in &events {
                            let Some(marker) = &event.marker else { continue };
                            if self.written.insert(marker.clone(), event.arrived_at).is_some() {
                                return Some(format!("event {marker} was sent once, but is in doors twice"));
                            }
                        }
                        contents.entries.push(events);
                        contents.entry_ids.push(entry.id);
                    }
                }
                Ok(ReadResult::Truncated { first }) => {
                    return Some(format!(
                        "{journal} was truncated up to {first}, but {next} was not consumed"
                    ));
                }
                Err(error) => return Some(error),
            }
        }
    }

    pub(super) fn arrival_time(&self, marker: &str) -> Option<Timestamp> {
        self.written.get(marker).copied()
    }

    /// Checks that an accepted event is durable.
    pub(super) fn check_accepted(&mut self, marker: &str) -> Vec<String> {
        if self.written.contains_key(marker) {
            return Vec::new();
        }
        let journals = ready_result(self.store.journals()).unwrap_or_default();
        let mut violations: Vec<String> = journals.iter().filter_map(|journal| self.read(journal)).collect();
        if !self.written.contains_key(marker) {
            violations.push(format!("event {marker} was accepted, but is in no door"));
        }
        violations
    }

    /// Checks that a cursor only moves forward and points to an existing entry, and collects the events that it
    /// advances past.
    pub(super) fn check_cursor(&mut self, journal: &JournalName, from: &Cursor, to: &Cursor) -> Vec<String> {
        let mut violations: Vec<String> = self.read(journal).into_iter().collect();
        if (to.next, to.skip) < (from.next, from.skip) {
            violations.push(format!("the cursor into {journal} moves back from {from:?} to {to:?}"));
            return violations;
        }
        let Some(contents) = self.journals.get(journal) else { return violations };
        let index = |seq: Seq| usize::try_from(seq.0).unwrap_or(usize::MAX);
        if to.next > Seq::FIRST && contents.entry_ids.get(index(to.next) - 1) != Some(&to.previous) {
            violations.push(format!("the cursor {to:?} into {journal} does not name the entry before it"));
            return violations;
        }
        let intake = intake_id(journal);
        if let Some(forgotten) = from.ahead.iter().find(|(seq, index)| !to.has_consumed(*seq, *index)) {
            violations.push(format!("the cursor into {journal} forgets that {forgotten:?} was consumed"));
        }
        let last = to.ahead.last().map_or(to.next, |(seq, _)| *seq);
        for seq in from.next.0..=last.0 {
            let Some(events) = contents.entries.get(index(Seq(seq))) else { continue };
            for (at, event) in (0u32..).zip(events) {
                if from.has_consumed(Seq(seq), at) || !to.has_consumed(Seq(seq), at) {
                    continue;
                }
                if let (Some(marker), Some(intake)) = (&event.marker, intake) {
                    let address = EventAddress { intake, seq, index: at };
                    self.passed_events.push((marker.clone(), address));
                }
                if let (Some(EventAction::Trigger), Some(key)) = (event.action, event.routing_key) {
                    *self.passed.entry((key, event.dedup_key.clone())).or_default() += 1;
                }
            }
        }
        violations
    }

    /// Whether the cursor has passed every entry that the checker has read from this journal.
    pub(super) fn is_drained(&self, journal: &JournalName, cursor: &Cursor) -> bool {
        self.journals.get(journal).is_none_or(|contents| contents.entries.len() as u64 <= cursor.next.0)
    }

    /// Checks that a journal is closed and fully consumed when the stage drops it.
    pub(super) fn check_dropped(&mut self, journal: &JournalName, cursor: &Cursor) -> Option<String> {
        let extent = ready_result(self.store.extent(journal)).ok()?;
        (!extent.closed || cursor.next != extent.next)
            .then(|| format!("{journal} is dropped at {}, but reaches to {extent:?}", cursor.next))
    }

    /// Counts the triggers that a fact decides.
    pub(super) fn record_fact(&mut self, state: &State, fact: &Fact) {
        match fact {
            Fact::IncidentOpened(opened) => {
                if let Cause::Event { integration, dedup_key, .. } = &opened.cause {
                    *self.decided.entry((*integration, dedup_key.clone())).or_default() += 1;
                }
            }
            Fact::AlertRepeated { number, alert, count, .. } => {
                let alert = usize::try_from(*alert).unwrap_or(usize::MAX);
                if let Some(alert) = state.incidents.get(number).and_then(|i| i.alerts.get(alert)) {
                    let key = (alert.integration, alert.dedup_key.clone());
                    *self.decided.entry(key).or_default() += count;
                }
            }
            Fact::TriggerReplayed { alert, .. } => {
                if let Some((_, alert)) = state.alert(*alert) {
                    *self.decided.entry((alert.integration, alert.dedup_key.clone())).or_default() += 1;
                }
            }
            Fact::EventsUnapplied(events) => {
                for event in events.iter().filter(|event| event.action == EventAction::Trigger) {
                    *self.decided.entry((event.integration, event.dedup_key.clone())).or_default() += 1;
                }
            }
            _ => {}
        }
    }

    /// Checks that an entry decides exactly the events that its cursors advance past.
    pub(super) fn check_triggers(&mut self, state: &State) -> Vec<String> {
        let passed = std::mem::take(&mut self.passed);
        let mut decided = std::mem::take(&mut self.decided);
        let mut violations = Vec::new();
        for ((routing_key, dedup_key), count) in passed {
            let Some((_, integration)) = state.routing_keys.get(&routing_key) else {
                violations.push(format!("{dedup_key} was accepted with an unknown routing key"));
                continue;
            };
            let decided_count = decided.remove(&(*integration, dedup_key.clone())).unwrap_or(0);
            if decided_count != count {
                violations.push(format!(
                    "{count} triggers of {dedup_key} were passed, but {decided_count} were decided"
                ));
            }
        }
        violations.extend(
            decided.into_iter().map(|((_, key), count)| {
                format!("{count} triggers of {key} were decided, but none was passed")
            }),
        );
        violations
    }

    /// Returns the markers and addresses of the events that were consumed since the last call.
    pub(super) fn take_passed_events(&mut self) -> Vec<(String, EventAddress)> {
        std::mem::take(&mut self.passed_events)
    }

    /// Returns the time at which an entry was written, or `None` if it does not exist.
    pub(super) fn written_at(&self, journal: &JournalName, at: Seq) -> Option<Timestamp> {
        match ready_result(self.store.read(journal, at, 1)) {
            Ok(ReadResult::Run { entries, .. }) => entries.first().map(|entry| entry.at),
            Ok(ReadResult::Truncated { .. }) | Err(_) => None,
        }
    }

    /// Returns all intake journals with their extents.
    pub(super) fn extents(&self) -> Result<Vec<(JournalName, pd_store::journal::Extent)>, String> {
        let journals = ready_result(self.store.journals())?;
        journals
            .into_iter()
            .map(|journal| Ok((journal.clone(), ready_result(self.store.extent(&journal))?)))
            .collect()
    }
}

fn intake_id(journal: &JournalName) -> Option<Uuid> {
    journal.as_str().strip_prefix("door/")?.split_once('/')?.0.parse().ok()
}

/// Decodes the events in an entry. Commands and registrations are replaced with placeholders, which serve only to
/// keep the positions correct.
fn decode_events(journal: &JournalName, entry: &Entry) -> Vec<Event> {
    if !journal.as_str().ends_with("/events") {
        let placeholder = || Event {
            routing_key: None,
            dedup_key: DedupKey::new(""),
            action: None,
            marker: None,
            arrived_at: entry.at,
        };
        return intake_journal::lines(&entry.body).map(|_| placeholder()).collect();
    }
    intake_journal::records(&entry.body)
        .map(|record| {
            let record = record.expect("a door writes whole records");
            let (parsed, _) =
                events_v2::read(record.body, None, false).expect("a door accepts only valid events");
            Event {
                routing_key: parsed.routing_key,
                dedup_key: parsed.dedup_key.or(record.head.dedup_key).expect("every event has a key"),
                action: Some(parsed.action),
                marker: event_marker(record.body),
                arrived_at: record.head.at,
            }
        })
        .collect()
}
