//! Ingest records, which list the inputs that this process received recently and the result of each.
//!
//! The records are kept in memory, so that a rejection does not cause a write to the store. Separately, the state
//! tracks events that were accepted by any process but had no effect.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::event::options::Ignored;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::unapplied::{Reason, Unapplied};
use pd_domain::event::{DedupKey, EventAction, EventAddress, ellipsis};
use pd_domain::id::IntegrationId;
use pd_domain::incident::{Alert, Incident};
use pd_domain::state::State;
use pd_sources::events_v2::ParsedEvent;
use pd_wire::rest::integration as wire;
use uuid::Uuid;

use super::{EventIntake, RejectReason, Tally, Written, buffered_header};

pub(super) const VIA_EVENTS: &str = "events";
pub(super) const VIA_HEARTBEAT: &str = "heartbeat";

const INGEST_RECORDS_MAX: usize = 1_000;
/// Maximum number of records listed by a query for a time range. The newest ones are kept.
const LISTED_MAX: usize = 5_000;
pub(super) const TEXT_CHARS_MAX: usize = 400;
/// Maximum time that a record is hidden from listings while its input waits to be decided.
const UNDECIDED_FOR: Duration = Duration::from_secs(3);
/// Number of recent alerts to search when looking for an event's alert. A lookup by dedup key is not enough,
/// because a rule may have changed the key.
const ALERTS_SEARCHED: usize = 2_000;

/// How an input arrived, and which routing key it was for.
#[derive(Clone, Copy, Debug)]
pub struct Origin {
    /// The kind of source, such as `email` or `opsgenie`.
    pub via: &'static str,
    pub key: Option<RoutingKey>,
}

#[derive(Clone)]
pub(super) enum Stored {
    Event {
        action: EventAction,
        key: DedupKey,
        summary: Option<Arc<str>>,
    },
    /// An event whose result is recorded in the state.
    Request {
        id: Uuid,
        action: Arc<str>,
        about: Arc<str>,
    },
    Change(Arc<str>),
    Ping,
    Ignored(Ignored),
    /// An event that was inferred rather than sent by the alert source. It is not listed.
    Implied,
}

impl Stored {
    pub(super) fn event(parsed: &ParsedEvent, key: DedupKey) -> Self {
        Self::Event {
            action: parsed.action,
            key,
            summary: parsed.excerpt.as_ref().map(|excerpt| excerpt.summary.clone()),
        }
    }
}

#[derive(Clone)]
enum Outcome {
    Stored(Written, Stored),
    Other { status: &'static str, about: Arc<str>, result: Arc<str> },
}

#[derive(Clone)]
struct IngestRecord {
    number: u64,
    at: Timestamp,
    origin: Origin,
    outcome: Outcome,
}

#[derive(Default)]
pub(super) struct IngestRecords {
    latest: Mutex<VecDeque<IngestRecord>>,
    written: Mutex<Option<Written>>,
    tally: Arc<Tally>,
}

impl IngestRecords {
    pub(super) fn stored(&self, at: Timestamp, origin: Origin, written: Written, stored: Stored) {
        if !matches!(stored, Stored::Implied | Stored::Ping) {
            self.tally.count_accepted();
        }
        if !matches!(stored, Stored::Implied) {
            self.push(at, origin, Outcome::Stored(written, stored));
        }
        if written.is_buffered() {
            return buffered_header::note_buffered();
        }
        let mut last = self.written.lock();
        if last.is_none_or(|last| last.intake != written.intake || last.seq < written.seq) {
            *last = Some(written);
        }
    }

    pub(super) fn last_written(&self) -> Option<Written> {
        *self.written.lock()
    }

    fn push(&self, at: Timestamp, origin: Origin, outcome: Outcome) {
        let mut all = self.latest.lock();
        // Numbering starts from the current time, so that numbers keep increasing across restarts.
        let number = all.back().map_or(at.as_millis().unsigned_abs() * 1000, |last| last.number + 1);
        if all.len() == INGEST_RECORDS_MAX {
            all.pop_front();
        }
        all.push_back(IngestRecord { number, at, origin, outcome });
    }
}

impl EventIntake {
    pub fn tally(&self) -> &Arc<Tally> {
        &self.ingest_records.tally
    }

    pub fn rejected(&self, origin: Origin, reason: &RejectReason) {
        if let RejectReason::Later(error) = reason
            && origin.via != VIA_HEARTBEAT
        {
            self.ingest_records.tally.count_rejected(error, self.deps.clock.now());
        }
        let status = if matches!(reason, RejectReason::Later(_)) { "deferred" } else { "refused" };
        self.report(origin, status, "", &reason.text());
    }

    /// Records an input that needs no action and does not belong to any integration. See also
    /// [`Self::accept_ignored`].
    pub fn ignored(&self, origin: Origin, about: &str, why: &str) {
        self.report(origin, "ignored", about, why);
    }

    /// Records an input that took effect without producing an event.
    pub fn handled(&self, origin: Origin, about: &str, result: &str) {
        self.report(origin, "accepted", about, result);
    }

    fn report(&self, origin: Origin, status: &'static str, about: &str, result: &str) {
        let about = ellipsis(about, TEXT_CHARS_MAX);
        let result = ellipsis(result, TEXT_CHARS_MAX);
        self.ingest_records.push(self.deps.clock.now(), origin, Outcome::Other { status, about, result });
    }

    /// Returns the ingest records whose number is greater than `after`, oldest first.
    pub fn ingest_records(&self, after: u64) -> Vec<wire::Arrival> {
        let new: Vec<_> = self
            .ingest_records
            .latest
            .lock()
            .iter()
            .filter(|record| record.number > after)
            .cloned()
            .collect();
        let now = self.deps.clock.now();
        new.iter().map_while(|record| self.describe(record, now)).collect()
    }

    /// Returns the inputs that this process received since `since`, oldest first. The list also includes events
    /// that were accepted by any process but had no effect. If `service` is set, records for other services are
    /// omitted.
    pub fn ingest_records_since(&self, since: Timestamp, service: Option<&str>) -> Vec<wire::Arrival> {
        let state = self.state();
        let now = self.deps.clock.now();
        let own: Vec<_> =
            self.ingest_records.latest.lock().iter().filter(|record| record.at >= since).cloned().collect();
        let written = own.iter().filter_map(|record| match record.outcome {
            Outcome::Stored(written, _) => Some(address(written)),
            Outcome::Other { .. } => None,
        });
        let known: BTreeSet<_> = written.collect();
        let matches_filter = |event: &&Arc<Unapplied>| {
            let is_for = |name: &str| {
                state.integration(event.integration).is_some_and(|(owner, _)| *owner.name == *name)
            };
            event.accepted_at >= since && !known.contains(&event.address) && service.is_none_or(is_for)
        };
        let mut stored: Vec<_> = state.unapplied.iter().filter(matches_filter).collect();
        stored.sort_by_key(|event| (event.accepted_at, event.address));
        let stored = stored
            .iter()
            .rev()
            .take(LISTED_MAX)
            .rev()
            .map(|event| (event.accepted_at, describe_unapplied(&state, event)));
        let own = own.iter().map_while(|record| Some((record.at, self.describe(record, now)?)));
        let own = own.filter(|(_, record)| {
            service.is_none() || record.service.is_none() || record.service.as_deref() == service
        });
        let mut all: Vec<_> = stored.chain(own).collect();
        all.sort_by_key(|(at, _)| *at);
        all.drain(all.len().saturating_sub(LISTED_MAX)..).map(|(_, record)| record).collect()
    }

    /// Describes a record for the API. Returns `None` if it should not be listed yet because its result is still
    /// pending.
    fn describe(&self, record: &IngestRecord, now: Timestamp) -> Option<wire::Arrival> {
        if matches!(record.outcome, Outcome::Stored(written, _) if written.is_buffered()) {
            let result = "buffered on this server during a database outage".to_owned();
            return Some(wire::Arrival { result, ..describe(&self.state(), record, true) });
        }
        let is_pending = matches!(record.outcome, Outcome::Stored(written, _) if !self.is_decided(written));
        (!is_pending || now.since(record.at) >= UNDECIDED_FOR)
            .then(|| describe(&self.state(), record, is_pending))
    }
}

fn address(written: Written) -> EventAddress {
    EventAddress { intake: written.intake, seq: written.seq.0, index: written.index }
}

fn describe_unapplied(state: &State, event: &Unapplied) -> wire::Arrival {
    let target = state.integration(event.integration);
    let summary = event.summary.as_deref().unwrap_or(event.dedup_key.as_str());
    let is_ignored = matches!(event.reason, Reason::Ignored(_));
    wire::Arrival {
        id: event.address.to_string(),
        at: event.accepted_at.to_iso(),
        via: target.map(|(_, integration)| integration.source_kind().name().to_owned()).unwrap_or_default(),
        service: target.map(|(service, _)| service.name.to_string()),
        integration: target.map(|(_, integration)| integration.name.to_string()),
        status: if is_ignored { "ignored" } else { "accepted" }.to_owned(),
        summary: if is_ignored {
            summary.to_owned()
        } else {
            format!("{}: {summary}", event.action.as_str())
        },
        result: reason_text(event),
    }
}

fn reason_text(event: &Unapplied) -> String {
    let reason = match &event.reason {
        Reason::Ignored(why) => why.to_string(),
        Reason::Dropped(rule) => format!("dropped by the {rule}"),
        Reason::ServiceDisabled => "the service is disabled".to_owned(),
        Reason::NoOpenAlert => "no open alert has this dedup key".to_owned(),
        Reason::Outdated => "out of order: a newer event for this alert arrived first".to_owned(),
        Reason::Retry => "duplicate: an event with the same ID was already received".to_owned(),
    };
    if event.more == 0 { reason } else { format!("{reason}; {} more are not listed", event.more) }
}

fn describe(state: &State, ingest_record: &IngestRecord, is_pending: bool) -> wire::Arrival {
    let target = ingest_record.origin.key.and_then(|key| state.integration_with_key(key));
    let heartbeat =
        ingest_record.origin.key.and_then(|key| state.heartbeats.get(state.heartbeat_keys.get(&key)?));
    let service = target.map(|(service, _)| service).or_else(|| state.services.get(&heartbeat?.service));
    let (status, (about, result)) = match &ingest_record.outcome {
        Outcome::Other { status, about, result } => (*status, (about.to_string(), result.to_string())),
        Outcome::Stored(written, stored) => {
            let status = if matches!(stored, Stored::Ignored(_)) { "ignored" } else { "accepted" };
            (
                status,
                effect(
                    state,
                    target.map(|(_, integration)| integration.id),
                    (*written, ingest_record.at),
                    stored,
                ),
            )
        }
    };
    wire::Arrival {
        id: ingest_record.number.to_string(),
        at: ingest_record.at.to_iso(),
        via: ingest_record.origin.via.to_owned(),
        service: service.map(|service| service.name.to_string()),
        integration: target
            .map(|(_, integration)| &integration.name)
            .or(heartbeat.map(|heartbeat| &heartbeat.name))
            .map(ToString::to_string),
        status: status.to_owned(),
        summary: about,
        result: if is_pending { "stored, not processed yet".to_owned() } else { result },
    }
}

/// Returns a summary of a stored input and a description of its result.
fn effect(
    state: &State,
    integration: Option<IntegrationId>,
    (written, at): (Written, Timestamp),
    stored: &Stored,
) -> (String, String) {
    let address = address(written);
    let describe_alert = |(incident, alert): (&Arc<Incident>, &Alert)| {
        let is_first = match stored {
            // Compare times instead of addresses, because editing an alert replaces its first event.
            Stored::Request { action, .. } => &**action == "Create" && alert.created_at == at,
            _ => alert.first == address,
        };
        let verb = match (is_first, incident.alerts.first() == Some(alert)) {
            (true, true) => "opened",
            (true, false) => "joined",
            (false, _) => "belongs to",
        };
        let status =
            if incident.hold.is_some() && incident.is_open() { "held" } else { incident.status.as_str() };
        format!("{verb} #{}, now {status}", incident.number)
    };
    match stored {
        Stored::Ignored(Ignored { about, why }) => (about.to_string(), why.to_string()),
        Stored::Implied => Default::default(),
        Stored::Ping => ("ping".to_owned(), "recorded".to_owned()),
        Stored::Change(summary) => (format!("change: {summary}"), "recorded".to_owned()),
        Stored::Request { id, action, about } => {
            let result =
                state.request_results.get(id).and_then(|request_result| match &request_result.alert {
                    Ok(at) => state.alert(*at).map(describe_alert),
                    Err(reason) => Some(reason.to_string()),
                });
            (format!("{action}: {about}"), result.unwrap_or_else(|| "processed".to_owned()))
        }
        Stored::Event { action, key, summary } => {
            let fallback = match action {
                EventAction::Trigger => "no matching alert: dropped by a rule, service disabled, or archived",
                EventAction::Acknowledge | EventAction::Resolve => "no alert has this dedup key",
            };
            let about = format!("{}: {}", action.as_str(), summary.as_deref().unwrap_or(key.as_str()));
            let result = integration.and_then(|integration_id| {
                let unapplied = state.unapplied.at(integration_id, address).map(|event| reason_text(event));
                unapplied.or_else(|| find_alert(state, integration_id, key, address).map(describe_alert))
            });
            (about, result.unwrap_or_else(|| fallback.to_owned()))
        }
    }
}

/// Finds the alert whose first or latest event is at `address`. Falls back to the newest alert that has the same
/// key and was created before the event.
fn find_alert<'s>(
    state: &'s State,
    integration: IntegrationId,
    key: &DedupKey,
    address: EventAddress,
) -> Option<(&'s Arc<Incident>, &'s Alert)> {
    let alerts =
        |incident: &'s Arc<Incident>| incident.alerts.iter().rev().map(move |alert| (incident, alert));
    let mut newest = state.incidents.values().rev().flat_map(alerts).take(ALERTS_SEARCHED);
    newest.find(|(_, alert)| alert.first == address || alert.latest == address).or_else(|| {
        let open =
            state.open_alerts.get(&(integration, key.clone())).and_then(|number| state.incidents.get(number));
        let mut known =
            open.into_iter().chain(state.closed_incidents(integration, key).rev()).flat_map(alerts);
        known.find(|(_, alert)| {
            alert.dedup_key == *key && (alert.first.intake != address.intake || alert.first <= address)
        })
    })
}
