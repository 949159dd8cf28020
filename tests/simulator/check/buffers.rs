//! Checks the invariants of the outage buffer against the machines' disks and the messages that providers received.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_domain::decide::outage::MESSAGES_PER_HOUR;
use pd_domain::notification::id::NotificationId;
use pd_domain::user::Channel;
use pd_kit::memory::journal::MemoryStoreHandle;
use pd_pipeline::intake_journal;
use pd_pipeline::notify::transport::{Message, MessageKind};
use pd_sources::events_v2;
use pd_store::journal::{Entry, JournalStore as _, ReadResult, Seq};
use uuid::Uuid;

use super::Checker;
use super::journal_observer::ready_result;
use crate::monitoring::event_marker;
use crate::plan::{FaultKind, Plan};
use crate::providers::id_of;
use crate::simulation_run::machine_name;
use crate::trace::Trace;

/// Minimum pause between two messages to one contact method. The value is reduced slightly to allow for corrections
/// to a healthy clock.
const PAUSE_MIN: Duration = Duration::from_secs(28);
/// Maximum pause between two messages to one contact method.
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// The window in which a canary alert must not cause two pages to one contact method. The escalation policy's
/// second round pages that contact method again after 105 s, so the window ends before then.
const FIRST_ROUND: Duration = Duration::from_secs(100);

#[derive(Clone)]
pub(super) struct BufferChecks {
    disks: Vec<MemoryStoreHandle>,
    bytes_max: u64,
    /// Whether providers never fail in this run. A failing provider makes escalation skip ahead.
    are_providers_reliable: bool,
    /// When each buffered event was sent.
    buffered: BTreeMap<String, Duration>,
    pages: Vec<SentPage>,
    accepted: BTreeSet<NotificationId>,
}

#[derive(Clone)]
struct SentPage {
    id: NotificationId,
    machine: usize,
    process: Uuid,
    at: Duration,
    to: (Channel, String),
    lines: Vec<String>,
}

impl SentPage {
    fn lists(&self, key: &str) -> bool {
        self.lines.iter().any(|line| line.starts_with(&format!("- {key} ")))
    }

    fn may_list(&self, key: &str) -> bool {
        self.lists(key) || self.lines.iter().any(|line| line.starts_with("- and "))
    }
}

impl BufferChecks {
    pub(super) fn new(plan: &Plan, disks: Vec<MemoryStoreHandle>) -> Self {
        Self {
            disks,
            bytes_max: plan.buffer_bytes,
            are_providers_reliable: !plan.fault_kinds.contains(&FaultKind::Provider),
            buffered: BTreeMap::new(),
            pages: Vec::new(),
            accepted: BTreeSet::new(),
        }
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

    fn is_recorded(&self, machine: usize, id: NotificationId) -> bool {
        let number = id.page().n().to_string();
        self.logs(machine)
            .iter()
            .flatten()
            .any(|entry| String::from_utf8_lossy(&entry.body).contains(&number))
    }

    /// Checks a page against earlier pages from the same machine to the same contact method.
    fn check_repeats(&self, page: &SentPage) -> Vec<String> {
        let mut violations = Vec::new();
        let earlier =
            self.pages.iter().filter(|other| (other.machine, &other.to) == (page.machine, &page.to));
        for other in earlier {
            if other.process == page.process && page.at < other.at + PAUSE_MIN {
                violations.push(format!(
                    "outage pages {} and {} went to {:?} without a pause",
                    other.id, page.id, page.to
                ));
            }
            let is_repeated = |(key, sent_at): &(&String, &Duration)| {
                key.starts_with("canary")
                    && page.at < **sent_at + FIRST_ROUND
                    && page.lists(key)
                    && other.lists(key)
            };
            if let Some((key, _)) =
                self.buffered.iter().find(is_repeated).filter(|_| self.are_providers_reliable)
            {
                violations.push(format!("{:?} was paged twice about {key}", page.to));
            }
        }
        violations
    }
}

impl Checker {
    /// Checks an outage page or an all-clear that a process hands to a provider.
    pub(crate) fn check_outage_send(
        &mut self,
        trace: &Trace,
        (machine, process): (usize, Uuid),
        channel: Channel,
        message: &Message,
    ) {
        let id = id_of(message);
        trace.log(machine_name(machine), id, || {
            format!("sends {:?} to {} by {channel:?}", message.kind, message.to.name)
        });
        let MessageKind::OutagePage(text) = &message.kind else { return };
        // Skip a retry of a message that the provider rejected, because the first attempt was already checked.
        if self.buffers.pages.iter().any(|page| page.id == id) {
            return;
        }
        if !self.buffers.is_recorded(machine, id) {
            self.fail(trace, format!("outage page {id} is sent before it is recorded"));
        }
        let to = (channel, message.to.address.clone());
        let page = SentPage { id, machine, process, at: self.now, to, lines: text.lines.clone() };
        if self.clocks_in_bounds {
            let violations = self.buffers.check_repeats(&page);
            self.fail_all(trace, violations);
        }
        self.buffers.pages.push(page);
    }

    pub(crate) fn check_outage_accepted(&mut self, trace: &Trace, message: &Message) {
        self.tally.outage_pages += u64::from(matches!(message.kind, MessageKind::OutagePage(_)));
        if !self.buffers.accepted.insert(id_of(message)) {
            self.fail(trace, format!("message {} was delivered twice", id_of(message)));
        }
    }

    /// Checks that a machine has sent an outage page about a canary event. The machine must have been running, and
    /// cut off from the store, ever since it accepted the canary.
    pub(crate) fn check_canary_paged(
        &mut self,
        trace: &Trace,
        machine: usize,
        key: &str,
        accepted_at: Duration,
        may_be_held_back: bool,
    ) {
        let pages: Vec<_> = self.buffers.pages.iter().filter(|page| page.machine == machine).collect();
        let is_paged = pages.iter().any(|page| page.at >= accepted_at && page.may_list(key));
        let is_recent = |page: &&SentPage| page.at + PAUSE_MAX > accepted_at && !page.may_list(key);
        let is_excused =
            pages.len() >= MESSAGES_PER_HOUR || (may_be_held_back && pages.iter().any(is_recent));
        if !is_paged && !is_excused && self.clocks_in_bounds {
            let waited = (self.now - accepted_at).as_secs();
            self.fail(
                trace,
                format!("{} has sent no outage page about {key} after {waited} s", machine_name(machine)),
            );
        }
    }

    /// Reports replayed events that lost their original arrival time. The tolerance covers the server's clock error
    /// and the request latency.
    pub(super) fn restamped_events(&self) -> Vec<String> {
        let tolerance = crate::monitoring::RESPONSE_TIMEOUT;
        let is_restamped = |(marker, sent_at): &(&String, &Duration)| {
            let sent_at = crate::installation::START.plus(**sent_at);
            self.intakes.arrival_time(marker).is_some_and(|arrived_at| arrived_at.since(sent_at) > tolerance)
        };
        let restamped = self.buffers.buffered.iter().filter(is_restamped);
        restamped.map(|(marker, _)| format!("event {marker} has lost its arrival time")).collect()
    }
}
