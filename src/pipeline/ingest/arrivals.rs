//! What came to this process lately, and what became of it. It is kept in memory only: a refusal must not cost a write.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::event::{DedupKey, EventAction, EventAddress, ellipsis};
use pd_domain::id::{IncidentNumber, IntegrationId};
use pd_domain::incident::{Alert, Incident};
use pd_domain::incidents::state::State;
use pd_domain::service::RoutingKey;
use pd_wire::rest::integration as wire;
use uuid::Uuid;

use super::{EventIntake, RejectReason, Written};
use crate::door::ParsedEvent;

pub(super) const VIA_EVENTS: &str = "events";
pub(super) const VIA_HEARTBEAT: &str = "heartbeat";

const ARRIVALS_MAX: usize = 1_000;
const TEXT_CHARS_MAX: usize = 400;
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
struct Arrival {
    number: u64,
    at: Timestamp,
    origin: Origin,
    outcome: Outcome,
}

#[derive(Default)]
pub(super) struct Arrivals {
    latest: Mutex<VecDeque<Arrival>>,
    written: Mutex<Option<Written>>,
}

impl Arrivals {
    pub(super) fn stored(&self, at: Timestamp, origin: Origin, written: Written, what: Stored) {
        self.push(at, origin, Outcome::Stored(written, what));
        let mut last = self.written.lock();
        if last.is_none_or(|last| last.door != written.door || last.seq < written.seq) {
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
        if all.len() == ARRIVALS_MAX {
            all.pop_front();
        }
        all.push_back(Arrival { number, at, origin, outcome });
    }
}

impl EventIntake {
    pub fn refused(&self, origin: Origin, reason: &RejectReason) {
        let status = if matches!(reason, RejectReason::Later(_)) { "deferred" } else { "refused" };
        self.report(origin, status, "", &reason.text());
    }

    /// Reports something that was understood and needs nothing done.
    pub fn ignored(&self, origin: Origin, about: &str, why: &str) {
        self.report(origin, "ignored", about, why);
    }

    /// Reports something that had its effect without an event.
    pub fn handled(&self, origin: Origin, about: &str, result: &str) {
        self.report(origin, "accepted", about, result);
    }

    fn report(&self, origin: Origin, status: &'static str, about: &str, result: &str) {
        let (about, result) = (ellipsis(about, TEXT_CHARS_MAX), ellipsis(result, TEXT_CHARS_MAX));
        self.arrivals.push(self.deps.clock.now(), origin, Outcome::Other { status, about, result });
    }

    /// The arrivals after the one with this number, oldest first.
    pub fn arrivals(&self, after: u64) -> Vec<wire::Arrival> {
        let new: Vec<_> =
            self.arrivals.latest.lock().iter().filter(|it| it.number > after).cloned().collect();
        let now = self.deps.clock.now();
        let listed = new.iter().map_while(|it| {
            let waits = matches!(it.outcome, Outcome::Stored(written, _) if !self.is_decided(written));
            (!waits || now.since(it.at) >= UNDECIDED_FOR).then(|| describe(&self.state(), it, waits))
        });
        listed.collect()
    }
}

fn describe(state: &State, arrival: &Arrival, waits: bool) -> wire::Arrival {
    let target = arrival.origin.key.and_then(|key| state.integration_with_key(key));
    let heartbeat = arrival.origin.key.and_then(|key| state.heartbeats.get(state.heartbeat_keys.get(&key)?));
    let service = target.map(|(service, _)| service).or_else(|| state.services.get(&heartbeat?.service));
    let (status, (about, result)) = match &arrival.outcome {
        Outcome::Other { status, about, result } => (*status, (about.to_string(), result.to_string())),
        Outcome::Stored(written, what) => {
            ("accepted", effect(state, target.map(|(_, it)| it.id), (*written, arrival.at), what))
        }
    };
    wire::Arrival {
        id: arrival.number.to_string(),
        at: arrival.at.to_iso(),
        via: arrival.origin.via.to_owned(),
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
    let address = EventAddress { door: written.door, seq: written.seq.0, index: written.index };
    let standing = |(incident, alert): (&Arc<Incident>, &Alert)| {
        let is_first = match what {
            // An edit replaces the first event.
            Stored::Request { action, .. } => &**action == "Create" && alert.created_at == at,
            Stored::Event { .. } | Stored::Change(_) | Stored::Ping => alert.first == address,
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
                EventAction::Trigger => "no alert has it: dropped by a rule, service disabled, or archived",
                EventAction::Acknowledge | EventAction::Resolve => "no alert has this dedup key",
            };
            let alert = integration.and_then(|it| find_alert(state, it, key, address));
            let about = format!("{}: {}", action.as_str(), summary.as_deref().unwrap_or(key.as_str()));
            (about, alert.map_or_else(|| none.to_owned(), standing))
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
        let bound = |number| (integration, key.clone(), IncidentNumber::new(number));
        let closed = state.closed_alerts.range(bound(0)..=bound(u64::MAX)).rev().map(|(.., number)| number);
        let numbers = state.open_alerts.get(&(integration, key.clone())).into_iter().chain(closed);
        let mut known = numbers.filter_map(|number| state.incidents.get(number)).flat_map(alerts);
        known.find(|(_, it)| it.dedup_key == *key && (it.first.door != address.door || it.first <= address))
    })
}
