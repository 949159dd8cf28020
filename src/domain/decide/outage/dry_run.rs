//! Runs the incident rules on buffered events, using a private copy of the last known state.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::decide::input::Input;
use crate::decide::{Decision, decide, spare_contacts};
use crate::event::EventAddress;
use crate::evolve::evolve;
use crate::fact::Fact;
use crate::id::{IncidentNumber, ServiceId, UserId};
use crate::incident::outage_page::BufferedAlert;
use crate::incident::{Incident, PageId, Status};
use crate::notification::page::{PageContact, PageStep, page_steps};
use crate::notification::purpose::Purpose;
use crate::notify;
use crate::state::State;
use crate::user::Urgency;

/// Maximum number of alerts that are tracked per service, which bounds memory use during an alert storm. The limit
/// applies to each [`AlertStatus`] separately, so that noisy alerts cannot crowd out an alert that pages. Further
/// events stay in the buffer and are replayed as usual.
pub const ALERTS_PER_SERVICE_MAX: usize = 500;

/// Delay before the assignees get a single reminder about a repeated trigger. What looks like a repeat may be a new
/// occurrence, because another server may have received a resolve event in between. The delay limits reminders to
/// long outages, so that a failover does not wake everyone who has acknowledged an incident.
const REMINDER_AFTER: Duration = Duration::from_secs(5 * 60);

/// Maximum number of timer rounds per call, which bounds the work after a long downtime.
const TIMER_ROUNDS_MAX: usize = 10_000;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum AlertStatus {
    Paging,
    /// Paused, or in a maintenance window.
    Held,
    Suppressed,
    LowUrgency,
    Acknowledged,
}

impl AlertStatus {
    fn of(incident: &Incident) -> Self {
        match &incident.hold {
            _ if incident.status != Status::Triggered => Self::Acknowledged,
            _ if incident.urgency == Urgency::Low => Self::LowUrgency,
            Some(hold) if hold.until.is_some() => Self::Held,
            Some(_) => Self::Suppressed,
            None => Self::Paging,
        }
    }
}

/// An unresolved alert in the buffer. Alerts that are grouped into one incident share a single summary.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AlertSummary {
    pub title: Arc<str>,
    pub service_name: Arc<str>,
    pub arrived_at: Timestamp,
    pub status: AlertStatus,
}

/// A request from the rules to page one user.
pub(super) struct PageRequest {
    pub(super) number: IncidentNumber,
    /// The page's ID, or `None` if the incident rules do not need the page's result.
    pub(super) id: Option<PageId>,
    pub(super) user: UserId,
    pub(super) level: u8,
    pub(super) round: u8,
    pub(super) steps: Vec<PageStep>,
    pub(super) spare: Vec<PageContact>,
    /// Whether the page is sent even if the incident is acknowledged.
    is_reminder: bool,
}

/// An incident that a buffered trigger has opened or repeated.
struct Tracked {
    alert: BufferedAlert,
    /// The position of the trigger in the buffer.
    position: u64,
    /// The status under which the incident counts toward [`ALERTS_PER_SERVICE_MAX`].
    first_status: AlertStatus,
}

pub(super) struct DryRun {
    /// The pipeline's state from before the outage.
    last_known: Arc<State>,
    state: State,
    tracked: BTreeMap<IncidentNumber, Tracked>,
    counts: BTreeMap<(ServiceId, AlertStatus), usize>,
    requests: Vec<PageRequest>,
    /// Number of triggers that were skipped because of [`ALERTS_PER_SERVICE_MAX`].
    skipped: u64,
}

impl DryRun {
    pub(super) fn new(last_known: Arc<State>) -> Self {
        let mut dry_run = Self {
            state: State::default(),
            last_known,
            tracked: BTreeMap::new(),
            counts: BTreeMap::new(),
            requests: Vec::new(),
            skipped: 0,
        };
        dry_run.set_state((*dry_run.last_known).clone());
        dry_run
    }

    pub(super) fn state(&self) -> &State {
        &self.state
    }

    pub(super) fn skipped(&self) -> u64 {
        self.skipped
    }

    /// Decides an input as of its arrival time. This gives the same escalation times when the dry run is repeated
    /// after a restart.
    pub(super) fn add(&mut self, position: u64, input: &Input, now: Timestamp) {
        let (address, arrived_at) = match input {
            Input::Event(event) => (event.address, event.accepted_at.min(now)),
            Input::Ping(ping) => (ping.address, ping.at.min(now)),
            Input::Poison(poison) => (poison.address, now),
            _ => return,
        };
        self.run_timers(arrived_at);
        let decision = decide(&self.state, std::slice::from_ref(input), arrived_at);
        let incident =
            triggered_incident(&decision).filter(|incident| !self.tracked.contains_key(&incident.number));
        let Some(incident) = incident.cloned() else { return self.apply(decision) };
        let Some(alert) = identify(&incident, address, arrived_at) else { return self.apply(decision) };

        let first_status = AlertStatus::of(&incident);
        let count = self.counts.entry((incident.service, first_status)).or_default();
        if *count >= ALERTS_PER_SERVICE_MAX {
            self.skipped += 1;
            return;
        }
        *count += 1;
        self.tracked.insert(incident.number, Tracked { alert, position, first_status });
        self.apply(decision);
        let is_requested = self.requests.iter().rev().any(|request| request.number == incident.number);
        if is_requested || incident.urgency == Urgency::Low || incident.hold.is_some() {
            return;
        }
        let is_reminder = first_status != AlertStatus::Paging || self.was_paged_before(&incident);
        self.request_assignees(&incident, arrived_at, is_reminder);
    }

    /// Fires the timers that are due by `now`, each at its own time.
    pub(super) fn run_timers(&mut self, now: Timestamp) {
        for _ in 0..TIMER_ROUNDS_MAX {
            let Some(due) = self.state.next_due().filter(|due| *due <= now) else { return };
            let decision = decide(&self.state, &[], due);
            if decision.facts.is_empty() {
                return;
            }
            self.apply(decision);
        }
    }

    /// Reports the result of a page. The rules escalate immediately if a level has reached nobody.
    pub(super) fn settle(&mut self, number: IncidentNumber, page: PageId, reached: bool, now: Timestamp) {
        let settled = notify::Fact::PageSettled {
            number: Some(number),
            page,
            reached,
            unknown: false,
            purpose: Purpose::Triggered,
            at: now,
        };
        self.apply(decide(&self.state, &[Input::Notify(settled)], now));
    }

    /// Stops tracking the alerts whose trigger is before `position`, because the pipeline now handles them.
    pub(super) fn hand_over(&mut self, position: u64) {
        let replayed = self.tracked.iter().filter(|(_, tracked)| tracked.position < position);
        for number in replayed.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.untrack(number);
        }
    }

    pub(super) fn take_requests(&mut self) -> Vec<PageRequest> {
        std::mem::take(&mut self.requests)
    }

    /// Returns the request's alert if the page is still needed.
    pub(super) fn paging_alert(&self, request: &PageRequest) -> Option<&BufferedAlert> {
        let status = AlertStatus::of(self.state.incidents.get(&request.number)?);
        let is_needed =
            status == AlertStatus::Paging || (request.is_reminder && status == AlertStatus::Acknowledged);
        self.tracked.get(&request.number).filter(|_| is_needed).map(|tracked| &tracked.alert)
    }

    pub(super) fn numbers(&self) -> impl Iterator<Item = IncidentNumber> {
        self.tracked.keys().copied()
    }

    /// Returns summaries of these incidents, most important first.
    pub(super) fn summaries(&self, numbers: impl Iterator<Item = IncidentNumber>) -> Vec<AlertSummary> {
        let mut incidents: Vec<_> = numbers.filter_map(|number| self.state.incidents.get(&number)).collect();
        incidents.sort_by_cached_key(|incident| (AlertStatus::of(incident), self.state.rank(incident)));
        let summary = |incident: &Arc<Incident>| {
            Some(AlertSummary {
                title: Arc::clone(&incident.title),
                service_name: Arc::clone(&self.state.services.get(&incident.service)?.name),
                arrived_at: self.tracked.get(&incident.number)?.alert.arrived_at,
                status: AlertStatus::of(incident),
            })
        };
        incidents.into_iter().filter_map(summary).collect()
    }

    fn apply(&mut self, decision: Decision) {
        self.set_state(decision.state);
        for fact in decision.facts {
            match fact {
                Fact::UserPaged(paged) if paged.purpose.escalates() && paged.urgency == Urgency::High => {
                    let number = paged.number.filter(|number| self.tracked.contains_key(number));
                    let Some(incident) = number.and_then(|number| self.state.incidents.get(&number)) else {
                        continue;
                    };
                    let request = request(incident, paged.recipient.assume_user(), paged.steps, paged.spare);
                    self.requests.push(PageRequest { id: Some(paged.page), ..request });
                }
                Fact::IncidentResolved { number, .. } => self.remove_resolved(number),
                _ => {}
            }
        }
    }

    fn set_state(&mut self, state: State) {
        self.state = state;
        // Pings may be reaching other servers, so this server cannot tell whether a heartbeat was missed.
        self.state.heartbeat_timers.clear();
        self.state.shift_timers.clear();
    }

    /// Drops a resolved incident from the state. A flapping alert would otherwise exhaust memory.
    fn remove_resolved(&mut self, number: IncidentNumber) {
        let Some(incident) = self.state.incidents.get(&number).filter(|incident| !incident.is_open()) else {
            return;
        };
        let archived = Fact::IncidentArchived { number, revision: incident.revision };
        evolve(&mut self.state, &archived);
        self.untrack(number);
    }

    fn untrack(&mut self, number: IncidentNumber) {
        if let Some(tracked) = self.tracked.remove(&number)
            && let Some(count) = self.counts.get_mut(&(tracked.alert.service, tracked.first_status))
        {
            *count -= 1;
        }
    }

    /// Whether the pipeline had reached someone about the incident, at its current level, before the outage.
    fn was_paged_before(&self, incident: &Incident) -> bool {
        self.last_known.incidents.get(&incident.number).is_some_and(|before| {
            let then = &before.escalation;
            let now = &incident.escalation;
            then.reached && (then.level, then.round) == (now.level, now.round)
        })
    }

    fn request_assignees(&mut self, incident: &Incident, arrived_at: Timestamp, is_reminder: bool) {
        let at = if is_reminder { arrived_at.plus(REMINDER_AFTER) } else { arrived_at };
        for assignment in &incident.assignments {
            let Some(user) = self.state.users.get(&assignment.user) else { continue };
            let mut steps = page_steps(user, Urgency::High, at);
            // A reminder uses only the earliest notification rules, because nobody can acknowledge during the
            // outage to cancel the later notifications.
            if is_reminder && let Some(first_due) = steps.first().map(|step| step.due) {
                steps.retain(|step| step.due == first_due);
            }
            let spare = spare_contacts(user, &steps);
            self.requests.push(PageRequest { is_reminder, ..request(incident, user.id, steps, spare) });
        }
    }
}

fn request(incident: &Incident, user: UserId, steps: Vec<PageStep>, spare: Vec<PageContact>) -> PageRequest {
    let escalation = &incident.escalation;
    let level = if escalation.fallback { 0 } else { escalation.level };
    PageRequest {
        number: incident.number,
        id: None,
        user,
        level,
        round: escalation.round,
        steps,
        spare,
        is_reminder: false,
    }
}

/// Returns the open incident that a trigger opened, joined or repeated.
fn triggered_incident(decision: &Decision) -> Option<&Arc<Incident>> {
    let number = decision.facts.iter().find_map(|fact| match fact {
        Fact::IncidentOpened(opened) => Some(opened.number),
        Fact::AlertAdded { number, .. }
        | Fact::AlertRepeated { number, .. }
        | Fact::IncidentReopened { number, .. } => Some(*number),
        _ => None,
    })?;
    decision.state.incidents.get(&number).filter(|incident| incident.is_open())
}

fn identify(incident: &Incident, trigger: EventAddress, arrived_at: Timestamp) -> Option<BufferedAlert> {
    let alert = incident.alerts.iter().rfind(|alert| alert.latest == trigger).or(incident.alerts.first());
    let key = alert.map(|alert| &alert.dedup_key).or(incident.incident_key.as_ref())?.clone();
    let integration = alert.map(|alert| alert.integration);
    Some(BufferedAlert { service: incident.service, integration, key, arrived_at })
}
