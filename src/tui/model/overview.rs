//! The user's own shifts, handoff notes and cover requests. The change stream does not carry them, so they are polled.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_wire::rest::overview as wire;
use pd_wire::rest::shifts::{Cover, HandoffNote};

use super::detail::Loaded;
use super::incident::Post;
use super::oncall_data::TimeRange;
use super::read::{Reference, time};
use crate::text::{clean, clean_lines};

const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// Keeps an alert storm from causing one request per change.
const PAUSE_MIN: Duration = Duration::from_secs(2);
const LISTED_MAX: usize = 50;
const HANDED_OVER_MAX: usize = 10_000;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Overview {
    pub current_shifts: Vec<OwnShift>,
    pub next_shifts: Vec<OwnShift>,
    /// The policies that always page the user first.
    pub first_level_policies: Vec<String>,
    /// The policies that page the user if others do not respond, each with its level.
    pub backup_levels: Vec<(String, usize)>,
    /// The numbers of the user's most important incidents.
    pub incidents: Vec<u64>,
    pub incident_count: usize,
    pub handed_over: BTreeSet<u64>,
    pub cover_requests: Vec<CoverRequest>,
    pub destinations: Vec<String>,
    pub contact_problems: Vec<String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OwnShift {
    pub schedule: Reference,
    pub start: Timestamp,
    pub end: Option<Timestamp>,
    pub next_user: Option<Reference>,
    pub handoff_note: Option<Post>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CoverRequest {
    pub id: String,
    pub user: Reference,
    pub schedule: Reference,
    /// From the start of the first shift to the end of the last.
    pub period: TimeRange,
    pub note: String,
    pub asked: Vec<Reference>,
}

impl Overview {
    pub fn read(sent: &wire::Overview) -> Self {
        let shifts = |shifts: &[wire::OwnShift]| shifts.iter().take(LISTED_MAX).map(OwnShift::read).collect();
        let (backups, first_levels): (Vec<_>, Vec<_>) =
            sent.direct_levels.iter().take(LISTED_MAX).partition(|direct| direct.is_backup());
        let destinations = sent.destinations.iter().take(LISTED_MAX);
        Self {
            current_shifts: shifts(&sent.current_shifts),
            next_shifts: shifts(&sent.next_shifts),
            first_level_policies: first_levels
                .iter()
                .map(|direct| clean(direct.escalation_policy.name()))
                .collect(),
            backup_levels: backups
                .iter()
                .map(|direct| (clean(direct.escalation_policy.name()), direct.level))
                .collect(),
            incidents: sent
                .incidents
                .iter()
                .take(LISTED_MAX)
                .map(|own| own.incident.incident_number)
                .collect(),
            incident_count: sent.incident_count,
            handed_over: sent.handed_over.iter().take(HANDED_OVER_MAX).copied().collect(),
            cover_requests: sent.cover_requests.iter().take(LISTED_MAX).map(CoverRequest::read).collect(),
            destinations: destinations.map(|destination| clean(&destination.to_string())).collect(),
            contact_problems: sent.contact_problems.iter().take(LISTED_MAX).map(|text| clean(text)).collect(),
        }
    }

    pub(crate) fn is_on_call(&self) -> bool {
        !self.current_shifts.is_empty() || !self.first_level_policies.is_empty()
    }

    pub fn handoff_notes(&self) -> impl Iterator<Item = &Post> {
        self.current_shifts.iter().filter_map(|shift| shift.handoff_note.as_ref())
    }

    /// When the latest of the current shifts began, or its note was written.
    fn last_handoff_at(&self) -> Option<Timestamp> {
        let starts = self.current_shifts.iter().map(|shift| shift.start);
        starts.chain(self.handoff_notes().map(|note| note.at)).max()
    }
}

impl OwnShift {
    fn read(sent: &wire::OwnShift) -> Self {
        Self {
            schedule: Reference::of(&sent.schedule),
            start: Timestamp::parse(&sent.start).unwrap_or(Timestamp::EPOCH),
            end: time(sent.end.as_deref()),
            next_user: sent.next_user.as_ref().map(Reference::of),
            handoff_note: sent.handoff_note.as_ref().map(read_note),
        }
    }
}

pub(crate) fn read_note(note: &HandoffNote) -> Post {
    Post {
        author: clean(note.by.name()),
        at: Timestamp::parse(&note.written_at).unwrap_or(Timestamp::EPOCH),
        text: clean_lines(&note.text),
    }
}

impl CoverRequest {
    pub fn read(sent: &Cover) -> Self {
        let from = time(sent.shifts.first().map(|shift| shift.start.as_str())).unwrap_or(Timestamp::EPOCH);
        let until = time(sent.shifts.last().map(|shift| shift.end.as_str())).unwrap_or(from);
        Self {
            id: clean(&sent.id),
            user: Reference::of(&sent.user),
            schedule: Reference::of(&sent.schedule),
            period: TimeRange { from, until },
            note: clean(&sent.note),
            asked: sent.asked.iter().take(LISTED_MAX).map(Reference::of).collect(),
        }
    }

    /// `bob on primary`, with the request's ID.
    pub fn reference(&self) -> Reference {
        Reference { id: self.id.clone(), name: format!("{} on {}", self.user.name, self.schedule.name) }
    }
}

/// The latest overview, and when to request the next.
#[derive(Clone, Debug, Default)]
pub struct OverviewData {
    pub latest: Loaded<Overview>,
    requested_at: Option<Timestamp>,
    is_loading: bool,
    is_outdated: bool,
    /// The handoff that the user has seen, by [`Overview::last_handoff_at`].
    seen_handoff: Option<Timestamp>,
}

impl OverviewData {
    pub fn get(&self) -> Option<&Overview> {
        match &self.latest {
            Loaded::Ready(overview) => Some(overview),
            Loaded::Loading | Loaded::Failed(_) => None,
        }
    }

    pub(crate) fn mark_outdated(&mut self) {
        self.is_outdated = true;
    }

    /// Whether a request is due. If so, it counts as sent.
    pub(crate) fn start_loading(&mut self, now: Timestamp) -> bool {
        let pause = if self.is_outdated { PAUSE_MIN } else { POLL_INTERVAL };
        if self.is_loading || self.requested_at.is_some_and(|at| now.since(at) < pause) {
            return false;
        }
        self.requested_at = Some(now);
        self.is_loading = true;
        self.is_outdated = false;
        true
    }

    /// After a failure, an earlier overview is kept.
    pub(crate) fn store(&mut self, result: Result<Overview, String>) {
        self.is_loading = false;
        match result {
            Ok(overview) => self.latest = Loaded::Ready(overview),
            Err(reason) if self.get().is_none() => self.latest = Loaded::Failed(reason),
            Err(_) => {}
        }
    }

    pub(crate) fn mark_handoff_seen(&mut self) {
        self.seen_handoff = self.get().and_then(Overview::last_handoff_at);
    }

    pub(crate) fn has_unseen_handoff(&self) -> bool {
        self.get().is_some_and(|overview| overview.last_handoff_at() > self.seen_handoff)
    }
}
