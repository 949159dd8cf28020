//! What came to this process lately, and what became of it. It is kept in memory, since a refusal must not cost a write.
//! The state has what any process has accepted and what had no effect.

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
/// Of the arrivals since some time, the newest so many are listed.
const LISTED_MAX: usize = 5_000;
pub(super) const TEXT_CHARS_MAX: usize = 400;
/// An arrival is listed once it is decided, or after this time.
const UNDECIDED_FOR: Duration = Duration::from_secs(3);
/// So many of the newest alerts are searched for an event whose dedup key a rule has changed.
const ALERTS_SEARCHED: usize = 2_000;

/// How something came, and for whom.
#[derive(Clone, Copy, Debug)]
pub struct Origin {
    /// Such as `email` or `opsgenie`.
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
    /// An event whose result the state keeps.
    Request {
        id: Uuid,
        action: Arc<str>,
        about: Arc<str>,
    },
    Change(Arc<str>),
    Ping,
    Ignored(Ignored),
    /// An event that its sender has not sent as such. It is not listed.
    Implied,
}

impl Stored {
    pub(super) fn event(parsed: &ParsedEvent, key: DedupKey) -> Self {
        Self::Event {
            action: parsed.action,
            key,
            summary: parsed.excerpt.as_ref().map(|it| it.summary.clone()),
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
    pub(super) fn stored(&self, at: Timestamp, origin: Origin, written: Written, what: Stored) {
        if !matches!(what, Stored::Implied | Stored::Ping) {
            self.tally.count_accepted();
        }
        if !matches!(what, Stored::Implied) {
            self.push(at, origin, Outcome::Stored(written, what));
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
        // Numbers begin with the time, so that they still grow after a restart.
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

    /// Reports something that needs nothing done, and is for no integration. See also [`Self::accept_ignored`].
    pub fn ignored(&self, origin: Origin, about: &str, why: &str) {
        self.report(origin, "ignored", about, why);
    }

    /// Reports something that had its effect without an event.
    pub fn handled(&self, origin: Origin, about: &str, result: &str) {
        self.report(origin, "accepted", about, result);
    }

    fn report(&self, origin: Origin, status: &'static str, about: &str, result: &str) {
        let (about, result) = (ellipsis(about, TEXT_CHARS_MAX), ellipsis(result, TEXT_CHARS_MAX));
        self.ingest_records.push(self.deps.clock.now(), origin, Outcome::Other { status, about, result });
    }

    /// The arrivals after the one with this number, oldest first.
    pub fn ingest_records(&self, after: u64) -> Vec<wire::Arrival> {
        let new: Vec<_> =
            self.ingest_records.latest.lock().iter().filter(|it| it.number > after).cloned().collect();
        let now = self.deps.clock.now();
        new.iter().map_while(|it| self.describe(it, now)).collect()
    }

    /// What came to this process since then, and what had no effect on any process, oldest first. What is for another service
    /// than this one is left out.
    pub fn ingest_records_since(&self, since: Timestamp, service: Option<&str>) -> Vec<wire::Arrival> {
        let (state, now) = (self.state(), self.deps.clock.now());
        let own: Vec<_> =
            self.ingest_records.latest.lock().iter().filter(|it| it.at >= since).cloned().collect();
        let written = own.iter().filter_map(|it| match it.outcome {
            Outcome::Stored(written, _) => Some(address(written)),
            Outcome::Other { .. } => None,
        });
        let known: BTreeSet<_> = written.collect();
        let matches_filter = |it: &&Arc<Unapplied>| {
            let is_for =
                |name: &str| state.integration(it.integration).is_some_and(|(it, _)| *it.name == *name);
            it.accepted_at >= since && !known.contains(&it.address) && service.is_none_or(is_for)
        };
        let mut stored: Vec<_> = state.unapplied.iter().filter(matches_filter).collect();
        stored.sort_by_key(|it| (it.accepted_at, it.address));
        let stored = stored
            .iter()
            .rev()
            .take(LISTED_MAX)
            .rev()
            .map(|it| (it.accepted_at, describe_unapplied(&state, it)));
        let own = own.iter().map_while(|it| Some((it.at, self.describe(it, now)?)));
        let own = own
            .filter(|(_, it)| service.is_none() || it.service.is_none() || it.service.as_deref() == service);
        let mut all: Vec<_> = stored.chain(own).collect();
        all.sort_by_key(|(at, _)| *at);
        all.drain(all.len().saturating_sub(LISTED_MAX)..).map(|(_, it)| it).collect()
    }

    /// `None`: its result is to be waited for.
    fn describe(&self, it: &IngestRecord, now: Timestamp) -> Option<wire::Arrival> {
        if matches!(it.outcome, Outcome::Stored(written, _) if written.is_buffered()) {
            let result = "buffered on this server during a database outage".to_owned();
            return Some(wire::Arrival { result, ..describe(&self.state(), it, true) });
        }
        let waits = matches!(it.outcome, Outcome::Stored(written, _) if !self.is_decided(written));
        (!waits || now.since(it.at) >= UNDECIDED_FOR).then(|| describe(&self.state(), it, waits))
    }
}

fn address(written: Written) -> EventAddress {
    EventAddress { intake: written.intake, seq: written.seq.0, index: written.index }
}

fn describe_unapplied(state: &State, it: &Unapplied) -> wire::Arrival {
    let target = state.integration(it.integration);
    let summary = it.summary.as_deref().unwrap_or(it.dedup_key.as_str());
    let is_ignored = matches!(it.reason, Reason::Ignored(_));
    wire::Arrival {
        id: it.address.to_string(),
        at: it.accepted_at.to_iso(),
        via: target.map(|(_, it)| it.source_kind().name().to_owned()).unwrap_or_default(),
        service: target.map(|(service, _)| service.name.to_string()),
        integration: target.map(|(_, it)| it.name.to_string()),
        status: if is_ignored { "ignored" } else { "accepted" }.to_owned(),
        summary: if is_ignored { summary.to_owned() } else { format!("{}: {summary}", it.action.as_str()) },
        result: reason_text(it),
    }
}

fn reason_text(it: &Unapplied) -> String {
    let reason = match &it.reason {
        Reason::Ignored(why) => why.to_string(),
        Reason::Dropped(rule) => format!("dropped by the {rule}"),
        Reason::ServiceDisabled => "the service is disabled".to_owned(),
        Reason::NoOpenAlert => "no open alert has this dedup key".to_owned(),
        Reason::Outdated => "out of order: a newer event for this alert arrived first".to_owned(),
        Reason::Retry => "duplicate: an event with the same ID was already received".to_owned(),
    };
    if it.more == 0 { reason } else { format!("{reason}; {} more are not listed", it.more) }
}

fn describe(state: &State, ingest_record: &IngestRecord, waits: bool) -> wire::Arrival {
    let target = ingest_record.origin.key.and_then(|key| state.integration_with_key(key));
    let heartbeat =
        ingest_record.origin.key.and_then(|key| state.heartbeats.get(state.heartbeat_keys.get(&key)?));
    let service = target.map(|(service, _)| service).or_else(|| state.services.get(&heartbeat?.service));
    let (status, (about, result)) = match &ingest_record.outcome {
        Outcome::Other { status, about, result } => (*status, (about.to_string(), result.to_string())),
        Outcome::Stored(written, what) => {
            let status = if matches!(what, Stored::Ignored(_)) { "ignored" } else { "accepted" };
            (status, effect(state, target.map(|(_, it)| it.id), (*written, ingest_record.at), what))
        }
    };
    wire::Arrival {
        id: ingest_record.number.to_string(),
        at: ingest_record.at.to_iso(),
        via: ingest_record.origin.via.to_owned(),
        service: service.map(|it| it.name.to_string()),
        integration: target.map(|(_, it)| &it.name).or(heartbeat.map(|it| &it.name)).map(ToString::to_string),
        status: status.to_owned(),
        summary: about,
        result: if waits { "stored, not processed yet".to_owned() } else { result },
    }
}

/// What it was, and what came of it.
fn effect(
    state: &State,
    integration: Option<IntegrationId>,
    (written, at): (Written, Timestamp),
    what: &Stored,
) -> (String, String) {
    let address = address(written);
    let standing = |(incident, alert): (&Arc<Incident>, &Alert)| {
        let is_first = match what {
            // An edit replaces the first event.
            Stored::Request { action, .. } => &**action == "Create" && alert.created_at == at,
            _ => alert.first == address,
        };
        let did = match (is_first, incident.alerts.first() == Some(alert)) {
            (true, true) => "opened",
            (true, false) => "joined",
            (false, _) => "belongs to",
        };
        let status =
            if incident.hold.is_some() && incident.is_open() { "held" } else { incident.status.as_str() };
        format!("{did} #{}, now {status}", incident.number)
    };
    match what {
        Stored::Ignored(Ignored { about, why }) => (about.to_string(), why.to_string()),
        Stored::Implied => Default::default(),
        Stored::Ping => ("ping".to_owned(), "recorded".to_owned()),
        Stored::Change(summary) => (format!("change: {summary}"), "recorded".to_owned()),
        Stored::Request { id, action, about } => {
            let result = state.request_results.get(id).and_then(|it| match &it.alert {
                Ok(at) => state.alert(*at).map(standing),
                Err(reason) => Some(reason.to_string()),
            });
            (format!("{action}: {about}"), result.unwrap_or_else(|| "processed".to_owned()))
        }
        Stored::Event { action, key, summary } => {
            let none = match action {
                EventAction::Trigger => "no matching alert: dropped by a rule, service disabled, or archived",
                EventAction::Acknowledge | EventAction::Resolve => "no alert has this dedup key",
            };
            let about = format!("{}: {}", action.as_str(), summary.as_deref().unwrap_or(key.as_str()));
            let result = integration.and_then(|it| {
                let unapplied = state.unapplied.at(it, address).map(|it| reason_text(it));
                unapplied.or_else(|| find_alert(state, it, key, address).map(standing))
            });
            (about, result.unwrap_or_else(|| none.to_owned()))
        }
    }
}

/// The alert that an event opened or repeated last, or else the latest with its key that is older than the event.
fn find_alert<'s>(
    state: &'s State,
    integration: IntegrationId,
    key: &DedupKey,
    address: EventAddress,
) -> Option<(&'s Arc<Incident>, &'s Alert)> {
    let alerts =
        |incident: &'s Arc<Incident>| incident.alerts.iter().rev().map(move |alert| (incident, alert));
    let mut newest = state.incidents.values().rev().flat_map(alerts).take(ALERTS_SEARCHED);
    newest.find(|(_, it)| it.first == address || it.latest == address).or_else(|| {
        let open =
            state.open_alerts.get(&(integration, key.clone())).and_then(|number| state.incidents.get(number));
        let mut known =
            open.into_iter().chain(state.closed_incidents(integration, key).rev()).flat_map(alerts);
        known.find(|(_, it)| {
            it.dedup_key == *key && (it.first.intake != address.intake || it.first <= address)
        })
    })
}
