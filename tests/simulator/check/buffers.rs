//! Checks the invariants of the outage buffer against the machines' disks and the messages that providers received.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_domain::fact::Fact;
use pd_domain::id::{IncidentNumber, UserId};
use pd_domain::incident::{Incident, LogEntry, LogEntryKind};
use pd_domain::notification::id::NotificationId;
use pd_domain::state::State;
use pd_domain::user::Channel;
use pd_kit::memory::journal::MemoryStoreHandle;
use pd_pipeline::intake_journal;
use pd_pipeline::notify::transport::Message;
use pd_sources::events_v2;
use pd_store::journal::{Entry, JournalStore as _, ReadResult, Seq};
use uuid::Uuid;

use super::Checker;
use super::journal_observer::ready_result;
use crate::installation::START;
use crate::monitoring::event_marker;
use crate::plan::{FaultKind, OutageScenario, Plan};
use crate::providers::id_of;
use crate::simulation_run::machine_name;
use crate::trace::Trace;

/// How far a note's recorded time may be from when it was written, if no faults delay it.
const NOTE_DELAY_MAX: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub(crate) struct BufferChecks {
    disks: Vec<MemoryStoreHandle>,
    bytes_max: u64,
    pub(super) scenario: Option<OutageScenario>,
    /// Whether nothing but an outage delays pages in this run.
    are_pages_prompt: bool,
    /// When each buffered event was sent.
    buffered: BTreeMap<String, Duration>,
    /// The pages that were handed to providers, by dedup key.
    pages: BTreeMap<String, Vec<SentPage>>,
    /// The title that each incident number had in pages.
    titles: BTreeMap<IncidentNumber, Arc<str>>,
    /// Whether the database failed before every server had reserved its first numbers, so that numbers may change.
    pub(crate) lacks_reservation: bool,
    /// The notes that were confirmed, and when they were written.
    expected_notes: BTreeMap<String, Duration>,
    /// The latest version of every incident that the store has had.
    stored: BTreeMap<IncidentNumber, Arc<Incident>>,
    /// When an event was last buffered, or a page sent.
    pub(crate) last_activity: Duration,
}

#[derive(Clone)]
pub(crate) struct SentPage {
    pub(crate) id: NotificationId,
    /// The ID that the receiver sees, which stays the same when a merge renumbers the page.
    pub(crate) public_id: NotificationId,
    pub(crate) number: IncidentNumber,
    pub(crate) machine: usize,
    pub(crate) at: Duration,
    pub(crate) channel: Channel,
    pub(crate) user: Option<UserId>,
    /// The recipient's name.
    pub(crate) to: String,
}

impl BufferChecks {
    pub(super) fn new(plan: &Plan, disks: Vec<MemoryStoreHandle>) -> Self {
        Self {
            disks,
            bytes_max: plan.buffer_bytes,
            scenario: plan.outage,
            are_pages_prompt: plan.clocks_in_bounds() && !plan.fault_kinds.contains(&FaultKind::Provider),
            buffered: BTreeMap::new(),
            pages: BTreeMap::new(),
            titles: BTreeMap::new(),
            lacks_reservation: false,
            expected_notes: BTreeMap::new(),
            stored: BTreeMap::new(),
            last_activity: Duration::ZERO,
        }
    }

    pub(crate) fn pages_about(&self, key: &str) -> &[SentPage] {
        self.pages.get(key).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn expect_note(&mut self, content: &str, written_at: Duration) {
        self.expected_notes.insert(content.to_owned(), written_at);
    }

    /// Keeps an incident that is about to leave the state.
    pub(super) fn record_fact(&mut self, state: &State, fact: &Fact) {
        if let Fact::IncidentArchived { number, .. } = fact {
            self.stored.extend(state.incidents.get(number).map(|incident| (*number, Arc::clone(incident))));
        }
    }

    /// Checks that the store has each incident under the number from its pages, and each note once.
    pub(super) fn lost_in_merge(&mut self, state: &State) -> Vec<String> {
        self.stored.extend(state.incidents.clone());
        let mut violations = Vec::new();
        for (number, title) in &self.titles {
            if !self.lacks_reservation
                && self.stored.get(number).is_none_or(|incident| incident.title != *title)
            {
                violations.push(format!("#{number} was paged as `{title}`, but is not stored as that"));
            }
        }
        for (text, written_at) in &self.expected_notes {
            let is_note = |entry: &&LogEntry| matches!(&entry.what, LogEntryKind::Annotated { content, .. } if **content == **text);
            let notes: Vec<_> =
                self.stored.values().flat_map(|incident| &incident.timeline).filter(is_note).collect();
            let is_intact = |note: &LogEntry| {
                let is_late = note.at.since(START.plus(*written_at)) > NOTE_DELAY_MAX;
                note.agent.user().is_some()
                    && !(is_late && self.scenario.is_some_and(OutageScenario::is_scripted))
            };
            if !matches!(notes[..], [note] if is_intact(note)) {
                violations
                    .push(format!("`{text}` was confirmed at {written_at:?}, but is stored as {notes:?}"));
            }
        }
        violations
    }

    /// Returns the entries of each buffer journal on a machine's disk.
    fn logs(&self, machine: usize) -> Vec<Vec<Entry>> {
        let disk = &self.disks[machine];
        let names = ready_result(disk.journals()).unwrap_or_default();
        let read = |name| match ready_result(disk.read(name, Seq::FIRST, usize::MAX)) {
            Ok(ReadResult::Run { entries, .. }) => entries,
            Ok(ReadResult::Truncated { .. }) | Err(_) => Vec::new(),
        };
        names.iter().filter(|name| name.as_str().starts_with("buffer/")).map(read).collect()
    }

    /// Checks that a buffered event is on the disk, and that no routing key uses more than half of the buffer.
    pub(super) fn check_buffered(&mut self, machine: usize, marker: &str, sent_at: Duration) -> Vec<String> {
        self.buffered.insert(marker.to_owned(), sent_at);
        self.last_activity = self.last_activity.max(sent_at);
        let mut violations = Vec::new();
        let mut is_durable = false;
        for log in self.logs(machine) {
            let mut bytes_by_key = BTreeMap::new();
            let events = log.iter().filter(|entry| entry.format == intake_journal::FORMAT);
            for record in events.flat_map(|entry| intake_journal::records(&entry.body).flatten()) {
                is_durable |= event_marker(record.body).is_some_and(|stored| stored == marker);
                let mut encoded = Vec::new();
                intake_journal::encode(&record.head, record.body, &mut encoded);
                let key =
                    events_v2::read(record.body, None, false).ok().and_then(|(event, _)| event.routing_key);
                *bytes_by_key.entry(key).or_insert(0) += encoded.len() as u64;
            }
            let largest = bytes_by_key.into_values().max().unwrap_or(0);
            if largest > self.bytes_max / 2 {
                violations
                    .push(format!("one routing key has {largest} of the buffer's {} bytes", self.bytes_max));
            }
        }
        if !is_durable {
            violations.push(format!(
                "event {marker} was accepted, but is not on the disk of {}",
                machine_name(machine)
            ));
        }
        violations
    }

    pub(super) fn leftovers(&self) -> Vec<String> {
        let machines = (0..self.disks.len()).filter(|machine| !self.logs(*machine).is_empty());
        machines.map(|machine| format!("{} still has an outage buffer", machine_name(machine))).collect()
    }
}

impl Checker {
    /// Records a message that a process hands to a provider.
    pub(crate) fn record_page(&mut self, trace: &Trace, machine: usize, channel: Channel, message: &Message) {
        if self.buffers.scenario.is_none() {
            return;
        }
        let (id, at) = (id_of(message), self.now);
        let public_id = message.original_id.unwrap_or(id);
        self.buffers.last_activity = at;
        self.tally.outage_pages += u64::from(id.page().is_local());
        for incident in
            message.about().iter().filter(|about| about.purpose.escalates()).map(|about| &about.incident)
        {
            let (number, to) = (incident.number, message.to.name.to_string());
            let key = incident.key().map(ToString::to_string).unwrap_or_default();
            trace.log(machine_name(machine), id, || {
                format!("pages {to} by {channel:?} about #{number} {key} ({public_id})")
            });
            let user = message.to.recipient.user();
            let page = SentPage { id, public_id, number, machine, at, channel, user, to };
            self.buffers.pages.entry(key).or_default().push(page);
            let earlier = self.buffers.titles.insert(number, Arc::clone(&incident.title));
            if let Some(earlier) =
                earlier.filter(|earlier| *earlier != incident.title && !self.buffers.lacks_reservation)
            {
                self.fail(trace, format!("#{number} is both `{earlier}` and `{}`", incident.title));
            }
        }
    }

    pub(crate) fn record_local_send(&mut self, process: Uuid, message: &Message) {
        self.messages.record_local_send(process, id_of(message));
    }

    pub(crate) fn check_canary_paged(&mut self, trace: &Trace, key: &str) {
        if self.buffers.are_pages_prompt && self.buffers.pages_about(key).is_empty() {
            self.fail(trace, format!("nobody has been paged about {key}"));
        }
    }

    pub(crate) fn kept_incident(&self, number: IncidentNumber) -> IncidentNumber {
        self.incidents.state().without_duplicates(&[number])[0]
    }

    /// Returns the number of triggers that each stored incident shows for a dedup key.
    pub(crate) fn counted_triggers(&self, key: &str) -> Vec<u64> {
        let mut incidents = self.buffers.stored.clone();
        incidents.extend(self.incidents.state().incidents.clone());
        let alerts = incidents.values().flat_map(|incident| &incident.alerts);
        alerts.filter(|alert| alert.dedup_key.as_str() == key).map(|alert| alert.events).collect()
    }

    pub(crate) fn has_open_alert(&self, key: &str) -> bool {
        self.incidents.state().open_alerts.keys().any(|(_, open)| open.as_str() == key)
    }

    /// Reports replayed events that lost their original arrival time. The tolerance covers the server's clock error
    /// and the request latency.
    pub(super) fn restamped_events(&self) -> Vec<String> {
        let tolerance = crate::monitoring::RESPONSE_TIMEOUT;
        let is_restamped = |(marker, sent_at): &(&String, &Duration)| {
            let sent_at = START.plus(**sent_at);
            self.intakes.arrival_time(marker).is_some_and(|arrived_at| arrived_at.since(sent_at) > tolerance)
        };
        let restamped = self.buffers.buffered.iter().filter(is_restamped);
        restamped.map(|(marker, _)| format!("event {marker} has lost its arrival time")).collect()
    }
}
