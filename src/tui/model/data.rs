//! Data received from the server, limited in size and stripped of control characters.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use pd_base::time::Timestamp;
use pd_wire::rest::log_entry::LogEntry;
use pd_wire::rest::oncall::Oncall;
use pd_wire::rest::service;
use pd_wire::status::Status;
use pd_wire::stream::Hello;

use super::incident::{Incident, Responder};
use super::read::{Reference, non_empty, time};
use super::service_counts::ServiceCounts;
use crate::text::{clean, clean_lines};

/// Maximum number of incidents kept in memory. The oldest are dropped first.
pub(crate) const INCIDENTS_MAX: usize = 50_000;
/// Maximum number of resolved incidents kept in memory.
pub(crate) const RESOLVED_MAX: usize = 500;
/// Maximum total number of log entries kept in memory for all incidents combined.
pub(crate) const LOG_MAX: usize = 1000;
/// Maximum length of the service list and of the on-call list.
pub(crate) const LISTED_MAX: usize = 2000;
/// Number of minutes covered by the event rate chart.
pub(crate) const MINUTES: usize = 60;

#[derive(Clone, Debug, Default)]
pub struct Data {
    /// The server's greeting.
    pub hello: Option<Hello>,
    /// When data last arrived.
    pub as_of: Option<Timestamp>,
    /// Incidents keyed by number.
    pub incidents: BTreeMap<u64, Incident>,
    pub counts: Counts,
    /// Open incidents by service.
    pub service_counts: ServiceCounts,
    /// The numbers of the resolved incidents, in the order in which the UI learned that they were resolved.
    pub resolved: VecDeque<u64>,
    /// Whether the recently resolved incidents need to be fetched from the server.
    pub wants_resolved: bool,
    /// The numbers of the open incidents that have a responder request waiting for the user's reply.
    pub requests: BTreeSet<u64>,
    pub oncalls: Vec<OnCallEntry>,
    pub services: Vec<Service>,
    pub status: Option<Status>,
    /// Number of events received in each recent minute, oldest first.
    pub traffic: Vec<u64>,
    /// Recent log entries, oldest first.
    pub log: VecDeque<LogLine>,
    /// Whether the first full sync has completed.
    pub synced: bool,
    /// The incidents that the server has resent since the stream restarted, or `None` if no full sync is in
    /// progress.
    pub seen_since_restart: Option<BTreeSet<u64>>,
}

/// Number of open incidents by status.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    pub triggered: usize,
    /// Includes snoozed incidents.
    pub acknowledged: usize,
    pub held: usize,
    /// Number of open P1 incidents, in any status.
    pub p1: usize,
    /// Number of triggered incidents that have reached no one.
    pub unreached: usize,
}

/// A user who is on call at one level of an escalation policy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OnCallEntry {
    pub policy: Reference,
    pub level: u64,
    pub schedule: Option<Reference>,
    pub user: Reference,
    /// The start of the shift, or `None` if it is unbounded.
    pub start: Option<Timestamp>,
    /// The end of the shift, or `None` if it is unbounded.
    pub end: Option<Timestamp>,
}

impl OnCallEntry {
    pub fn read_all(oncalls: &[Oncall]) -> Vec<Self> {
        let read_one = |oncall: &Oncall| Self {
            policy: Reference::of(&oncall.escalation_policy),
            level: oncall.escalation_level.max(1).into(),
            schedule: oncall.schedule.as_deref().map(Reference::of),
            user: Reference::of(&oncall.user),
            start: time(oncall.start.as_deref()),
            end: time(oncall.end.as_deref()),
        };
        let mut all: Vec<_> = oncalls.iter().take(LISTED_MAX).map(read_one).collect();
        all.sort_by(|a, b| {
            (&a.policy.name, a.level, &a.user.name).cmp(&(&b.policy.name, b.level, &b.user.name))
        });
        all
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Service {
    pub id: String,
    pub name: String,
    /// The service's status: `active`, `warning`, `critical`, `disabled` or `maintenance`.
    pub status: String,
    pub policy: Reference,
    pub teams: Vec<Reference>,
    pub last_incident_at: Option<Timestamp>,
}

impl Service {
    pub fn read_all(services: &[service::Service]) -> Vec<Self> {
        let read_one = |service: &service::Service| {
            let Reference { id, name } = Reference::named(&service.head, &service.name);
            Self {
                id,
                name,
                status: clean(&service.status),
                policy: Reference::of(&service.escalation_policy),
                teams: service.teams.iter().map(Reference::of).collect(),
                last_incident_at: time(service.last_incident_timestamp.as_deref()),
            }
        };
        let mut all: Vec<_> = services.iter().take(LISTED_MAX).map(read_one).collect();
        all.sort_by(|a, b| a.name.cmp(&b.name));
        all
    }
}

/// A line of a timeline.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogLine {
    pub id: String,
    pub at: Timestamp,
    /// The entry type, such as `trigger`, `notify` or `acknowledge`.
    pub kind: String,
    /// A one-sentence description of the entry.
    pub summary: String,
    pub agent: Reference,
    pub note: Option<String>,
    /// The incident's number, if it is known.
    pub number: Option<u64>,
    pub incident: Reference,
    pub service: Reference,
    /// The delivery result, if the entry is about a notification.
    pub notification: Option<Notification>,
    /// The number of identical entries that this one represents, and the time of the last one.
    pub repeats: Option<(u64, Option<Timestamp>)>,
    pub mentioned_times: Vec<String>,
}

/// The delivery result of a notification.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Notification {
    /// The channel, such as `email` or `webhook`.
    pub kind: String,
    /// The delivery status: `success`, `failed`, `unknown` or `cancelled`.
    pub status: String,
    pub detail: Option<String>,
    pub user: Reference,
}

impl LogLine {
    /// Converts an API log entry. Returns `None` if it lacks an ID or a valid timestamp.
    pub fn read(entry: &LogEntry) -> Option<Self> {
        let incident = Reference::of(&entry.incident);
        let number = entry.incident.object().map(|incident| incident.incident_number);
        Some(Self {
            id: non_empty(Some(&entry.head.id))?,
            at: Timestamp::parse(&entry.created_at)?,
            kind: clean(entry.head.kind.trim_end_matches("_log_entry")),
            summary: clean(entry.head.name()),
            agent: Reference::of(&entry.agent),
            note: entry.note.as_deref().filter(|note| !note.is_empty()).map(clean_lines),
            number: number.filter(|number| *number > 0).or_else(|| number_in_summary(&incident.name)),
            incident,
            service: Reference::of(&entry.service),
            notification: entry.channel.notification.as_ref().map(|notification| Notification {
                kind: clean(&notification.kind),
                status: clean(&notification.status),
                detail: non_empty(notification.cancel_reason.as_deref().or(notification.detail.as_deref())),
                user: entry.user.as_ref().map(Reference::of).unwrap_or_default(),
            }),
            mentioned_times: entry.mentioned_times.clone(),
            repeats: entry
                .repeats
                .as_ref()
                .map(|repeats| (repeats.count, Timestamp::parse(&repeats.last_at))),
        })
    }

    /// Returns the summary, followed by the note and the repeat count.
    pub fn text(&self) -> String {
        let mut text =
            if self.summary.is_empty() { self.kind.replace('_', " ") } else { self.summary.clone() };
        if let Some(note) = self.note.as_deref().map(clean).filter(|note| !text.contains(note.as_str())) {
            text = format!("{text}: {note}");
        }
        if let Some((count, _)) = self.repeats {
            text = format!("{text} ({count} times)");
        }
        text
    }

    /// Like `text`, but preserves the line breaks in the note.
    pub fn full_text(&self) -> String {
        let text = self.text();
        let note = self.note.as_deref().filter(|note| note.contains('\n'));
        match note.and_then(|note| Some((text.strip_suffix(clean(note).as_str())?, note))) {
            Some((before, note)) => format!("{}\n{note}", before.trim_end()),
            None => text,
        }
    }
}

/// Extracts the incident number from a summary such as `[#12] disk full`.
fn number_in_summary(summary: &str) -> Option<u64> {
    summary.strip_prefix("[#")?.split(']').next()?.parse().ok()
}

impl Data {
    /// Returns the current user's ID.
    pub fn me(&self) -> Option<&str> {
        self.hello.as_ref()?.user_id()
    }

    /// Returns the oldest incident that has a responder request waiting for the user's reply.
    pub(crate) fn first_request(&self) -> Option<&Incident> {
        self.incidents.get(self.requests.first()?)
    }

    /// Adds an incident to the counts, or removes it if `delta` is negative.
    pub fn count(&mut self, incident: &Incident, delta: isize) {
        self.service_counts.count(incident, delta);
        let is_requested = incident.responder(self.me()).is_some_and(Responder::is_pending);
        if delta > 0 && is_requested && incident.status.is_open() {
            self.requests.insert(incident.number);
        } else {
            self.requests.remove(&incident.number);
        }
        self.counts.add(incident, delta);
    }
}

impl Counts {
    pub(crate) fn open(self) -> usize {
        self.triggered + self.acknowledged + self.held
    }

    pub(super) fn add(&mut self, incident: &Incident, delta: isize) {
        use super::incident::Status;
        let counter = match incident.status {
            Status::Triggered => &mut self.triggered,
            Status::Acknowledged | Status::Snoozed => &mut self.acknowledged,
            Status::Held => &mut self.held,
            Status::Resolved => return,
        };
        *counter = counter.saturating_add_signed(delta);
        if incident.is_unreached {
            self.unreached = self.unreached.saturating_add_signed(delta);
        }
        if incident.is_p1() {
            self.p1 = self.p1.saturating_add_signed(delta);
        }
    }
}
