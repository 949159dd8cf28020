//! Measures compliance with the SLO, which requires that events are accepted and that the first page for a
//! high-urgency incident reaches a provider within seconds.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::id::{IncidentNumber, UserId};
use crate::incident::{Incident, LogEntryKind, NotifyOutcome, UnreachedReason};
use crate::notification::page::page_steps;
use crate::span::{Span, clip, merge_spans};
use crate::state::State;
use crate::system::activity::{Disruption, DisruptionKind, Ledger, hour_of};
use crate::user::{Channel, Urgency};

/// The target latency from when `pd` accepts an event to when a provider accepts the first message.
pub const PAGE_WITHIN: Duration = Duration::from_secs(5);
/// How long to wait before counting a page as missed if no message has been recorded for it. The wait is needed
/// because messages appear in the timeline with a delay.
const SETTLED_AFTER: Duration = Duration::from_secs(60);
/// Maximum number of incidents that one update of [`FirstPageCounts`] examines.
const UPDATE_MAX: usize = 10_000;

/// The outcome of an incident's first page.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FirstPage {
    /// No page was required, because the incident had low urgency or was handled within the target time.
    NotRequired,
    /// The outcome is not known yet, because the incident is held or too recent.
    Pending,
    InTime,
    Missed(MissedPage),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MissedPage {
    /// When the incident's event was accepted, or when its hold ended.
    pub owed_at: Timestamp,
    /// The time until a provider confirmed a message, or `None` if no provider has confirmed one.
    pub took: Option<Duration>,
    pub cause: MissCause,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MissCause {
    /// The event waited this long to be processed.
    DecidedLate(Duration),
    Failed {
        channel: Channel,
        reason: Arc<str>,
    },
    Unconfirmed {
        channel: Channel,
        reason: Arc<str>,
    },
    NobodyReached(UnreachedReason),
    /// Under the user's current notification rules, their first message is delayed by `delay`.
    RuleDelay {
        user: UserId,
        delay: Duration,
    },
    /// The page was delayed until an outage or failover of this kind ended.
    Disruption(DisruptionKind),
    /// The database was down, and the first notification was an outage page.
    OutagePage,
    /// A provider was slow or deferred the message, or the message was bundled with others.
    Waited,
}

pub fn first_page(state: &State, incident: &Incident, now: Timestamp) -> FirstPage {
    let mut owed_at = incident.alerts.first().map_or(incident.created_at, |alert| alert.created_at);
    let mut entries = incident.timeline.iter();
    let (decided_at, users) = loop {
        let Some(entry) = entries.next() else {
            return if incident.is_open() && incident.hold.is_some() {
                FirstPage::Pending
            } else {
                FirstPage::NotRequired
            };
        };
        match &entry.what {
            LogEntryKind::Released { .. } => owed_at = entry.at,
            LogEntryKind::Escalated { users, .. } | LogEntryKind::Assigned { users } => {
                break (entry.at, users);
            }
            _ => {}
        }
    };
    let changed_to = entries.clone().find_map(|entry| match entry.what {
        LogEntryKind::UrgencyChanged { urgency } => Some(urgency),
        _ => None,
    });
    if changed_to.map_or(incident.urgency != Urgency::High, |later| later == Urgency::High) {
        return FirstPage::NotRequired;
    }
    let mut failure = None;
    let mut took = None;
    let mut handled_after = None;
    for entry in entries {
        match &entry.what {
            LogEntryKind::Notified { outcome: NotifyOutcome::Sent { .. }, .. } => {
                took = Some(entry.at.since(owed_at));
                break;
            }
            LogEntryKind::Notified { channel, outcome: NotifyOutcome::Failed { reason }, .. }
            | LogEntryKind::AttemptFailed { channel, reason, .. } => {
                failure.get_or_insert_with(|| MissCause::Failed {
                    channel: *channel,
                    reason: Arc::clone(reason),
                });
            }
            LogEntryKind::Notified { channel, outcome: NotifyOutcome::Unknown { reason }, .. } => {
                failure.get_or_insert_with(|| MissCause::Unconfirmed {
                    channel: *channel,
                    reason: Arc::clone(reason),
                });
            }
            LogEntryKind::NobodyReached { reason, .. } => {
                _ = failure.get_or_insert(MissCause::NobodyReached(*reason))
            }
            LogEntryKind::Acknowledged | LogEntryKind::Snoozed { .. } | LogEntryKind::Resolved { .. } => {
                handled_after.get_or_insert(entry.at.since(owed_at));
            }
            _ => {}
        }
    }
    let outage_page_took = first_outage_page(incident).map(|sent_at| sent_at.since(owed_at));
    if let Some(sooner) = outage_page_took.filter(|sooner| took.is_none_or(|took| *sooner < took)) {
        if sooner <= PAGE_WITHIN {
            return FirstPage::InTime;
        }
        return FirstPage::Missed(MissedPage { owed_at, took: Some(sooner), cause: MissCause::OutagePage });
    }
    let is_in_time = |time: Option<Duration>| time.is_some_and(|time| time <= PAGE_WITHIN);
    if is_in_time(took) {
        return FirstPage::InTime;
    }
    if is_in_time(handled_after) {
        return FirstPage::NotRequired;
    }
    if took.is_none() && failure.is_none() && now.since(owed_at) < SETTLED_AFTER
        || now.since(owed_at) <= PAGE_WITHIN
    {
        return FirstPage::Pending;
    }
    let waited = decided_at.since(owed_at);
    let decided_late = (waited > PAGE_WITHIN / 2).then_some(MissCause::DecidedLate(waited));
    let cause = decided_late.or(failure).or_else(|| waiting_rule(state, users)).unwrap_or(MissCause::Waited);
    let cause = match cause {
        // Any of these causes can be the symptom of a server failure, so check whether a recorded disruption
        // explains the delay.
        MissCause::DecidedLate(_) | MissCause::Unconfirmed { .. } | MissCause::Waited => {
            delaying_disruption(&state.ledger, owed_at, took).map_or(cause, MissCause::Disruption)
        }
        _ => cause,
    };
    FirstPage::Missed(MissedPage { owed_at, took, cause })
}

/// Returns when a provider first accepted an outage page about the incident.
fn first_outage_page(incident: &Incident) -> Option<Timestamp> {
    let sent_at = incident.timeline.iter().filter_map(|entry| match &entry.what {
        LogEntryKind::OutagePaged(page) if page.was_sent() => Some(page.sent_at),
        _ => None,
    });
    sent_at.min()
}

/// Returns the kind of outage or failover that ended while the page was waiting, if any.
fn delaying_disruption(
    ledger: &Ledger,
    owed_at: Timestamp,
    took: Option<Duration>,
) -> Option<DisruptionKind> {
    // A disruption's recorded end can be slightly later than the moment when work resumed.
    let waiting = Span { start: owed_at, end: owed_at.plus(took.unwrap_or(SETTLED_AFTER) + PAGE_WITHIN) };
    let delays = ledger.disruptions.iter().filter(|disruption| {
        let delays_pages = disruption.kind.is_outage()
            || matches!(disruption.kind, DisruptionKind::Failover | DisruptionKind::Buffered { .. });
        let was_pending = took.is_none_or(|took| disruption.span.start < owed_at.plus(took));
        delays_pages && was_pending && waiting.contains(disruption.span.end)
    });
    let longest =
        delays.max_by_key(|disruption| disruption.span.end.since(disruption.span.start.max(owed_at)))?;
    Some(longest.kind.clone())
}

/// Returns a rule delay as the cause of the miss if the notification rules of every user in `users` delay their
/// first message beyond the target latency.
fn waiting_rule(state: &State, users: &[UserId]) -> Option<MissCause> {
    let delay_of = |id: &UserId| {
        let steps = page_steps(state.users.get(id)?, Urgency::High, Timestamp::EPOCH);
        Some((steps.first()?.due.since(Timestamp::EPOCH), *id))
    };
    let (delay, user) = users.iter().filter_map(delay_of).min()?;
    (delay > PAGE_WITHIN).then_some(MissCause::RuleDelay { user, delay })
}

/// Counts each incident's first page once, as soon as its outcome is known.
#[derive(Debug)]
pub struct FirstPageCounts {
    pub in_time: u64,
    pub missed: u64,
    /// Incidents created before this time are not counted.
    since: Timestamp,
    seen: Option<IncidentNumber>,
    open: BTreeSet<IncidentNumber>,
}

impl FirstPageCounts {
    pub fn since(since: Timestamp) -> Self {
        Self { in_time: 0, missed: 0, since, seen: None, open: BTreeSet::new() }
    }

    pub fn update(&mut self, state: &State, now: Timestamp) {
        let is_new = |incident: &&Arc<Incident>| {
            Some(incident.number) > self.seen && incident.created_at >= self.since
        };
        self.open.extend(
            state
                .incidents
                .values()
                .rev()
                .take_while(is_new)
                .map(|incident| incident.number)
                .collect::<Vec<_>>(),
        );
        self.seen = self.seen.max(state.incidents.get_max().map(|(number, _)| *number));
        let due: Vec<_> = self
            .open
            .iter()
            .filter(|number| !state.held.contains(*number))
            .take(UPDATE_MAX)
            .copied()
            .collect();
        for number in due {
            match state
                .incidents
                .get(&number)
                .map_or(FirstPage::NotRequired, |incident| first_page(state, incident, now))
            {
                FirstPage::Pending => continue,
                FirstPage::NotRequired => {}
                FirstPage::InTime => self.in_time += 1,
                FirstPage::Missed(_) => self.missed += 1,
            }
            self.open.remove(&number);
        }
    }
}

/// Statistics on event intake during a time range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IntakeStats<'a> {
    pub accepted: u64,
    pub rejected: u64,
    pub downtime: Duration,
    pub disruptions: Vec<&'a Disruption>,
}

impl IntakeStats<'_> {
    /// Whether the accepted and rejected counts are complete. Requests that were sent during an outage may be
    /// missing from both counts.
    pub fn is_complete(&self) -> bool {
        let is_outage =
            |kind: &DisruptionKind| kind.is_outage() || matches!(kind, DisruptionKind::Buffered { .. });
        !self.disruptions.iter().any(|disruption| is_outage(&disruption.kind))
    }
}

/// Computes intake statistics for `range`. Accepted events are only stored as hourly totals, so both the accepted
/// and the rejected counts begin at the start of the range's first hour.
pub fn intake_stats(ledger: &Ledger, range: Span) -> IntakeStats<'_> {
    let mut rejected = 0;
    let mut down_spans = Vec::new();
    let mut disruptions = Vec::new();
    let counted = Span { start: hour_of(range.start), end: range.end };
    for disruption in &ledger.disruptions {
        match (&disruption.kind, clip(disruption.span, range)) {
            (DisruptionKind::Rejected { count, .. }, _) if counted.contains(disruption.span.start) => {
                rejected += count
            }
            (DisruptionKind::Down(_), Some(span)) => down_spans.push(span),
            (
                DisruptionKind::Unavailable { .. }
                | DisruptionKind::Buffered { .. }
                | DisruptionKind::DataLoss,
                Some(_),
            ) => {}
            // Skip stalls and failovers, which are reported only as the cause of a late page.
            _ => continue,
        }
        disruptions.push(disruption);
    }
    let hours = ledger.accepted.iter().filter(|(hour, _)| counted.contains(**hour));
    // Merge overlapping spans, because processes that start together each record the same downtime.
    let downtime = merge_spans(down_spans).iter().map(|span| span.end.since(span.start)).sum();
    IntakeStats { accepted: hours.map(|(_, count)| count).sum(), rejected, downtime, disruptions }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::access::actor::Agent;
    use crate::incident::opening::{Cause, IncidentOpened};
    use crate::incident::{EscalateReason, Hold, HoldReason, LogEntry, ReleaseReason};
    use crate::system::activity::{Activity, DowntimeCause, RejectionCause};

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    /// Builds an incident from timeline entries such as `paged 0; sent 2`, where each number is a time in seconds.
    fn incident(number: u64, urgency: Urgency, timeline: &str) -> Incident {
        let cause = Cause::Request {
            by: Agent::Account,
            title: "t".into(),
            details: None,
            incident_key: None,
            priority: None,
        };
        let mut incident = Incident::new(&IncidentOpened {
            number: IncidentNumber::new(number),
            service: "PSERV01".parse().unwrap(),
            policy: "PPOLI01".parse().unwrap(),
            urgency,
            at: at(0),
            auto_resolve_at: None,
            urgency_change: None,
            cause,
        });
        let user = "PUSER01".parse().unwrap();
        let notified = |outcome| LogEntryKind::Notified {
            user,
            channel: Channel::Sms,
            contact_method: "PSMS001".parse().unwrap(),
            outcome,
        };
        for (word, second) in timeline.split("; ").map(|entry| entry.split_once(' ').unwrap()) {
            let hold = Hold { reason: HoldReason::Paused, until: None };
            incident.hold = (word == "held").then(|| hold.clone());
            let what = match word {
                "held" => LogEntryKind::Held { hold },
                "released" => LogEntryKind::Released { reason: ReleaseReason::StillFiring },
                "paged" => LogEntryKind::Escalated {
                    level: 1,
                    round: 0,
                    reason: EscalateReason::Opened,
                    users: vec![user],
                    on_call: Default::default(),
                },
                "sent" => notified(NotifyOutcome::Sent { receipt: "r".into() }),
                "failed" => notified(NotifyOutcome::Failed { reason: "no balance".into() }),
                "unknown" => notified(NotifyOutcome::Unknown { reason: "no answer".into() }),
                "nobody" => LogEntryKind::NobodyReached { level: 1, reason: UnreachedReason::NobodyOnCall },
                "raised" => LogEntryKind::UrgencyChanged { urgency: Urgency::High },
                "lowered" => LogEntryKind::UrgencyChanged { urgency: Urgency::Low },
                _ => LogEntryKind::Acknowledged,
            };
            incident.timeline.push(LogEntry { at: at(second.parse().unwrap()), agent: Agent::Account, what });
        }
        incident
    }

    #[test]
    fn first_page_outcome_is_derived_from_incident_timeline() {
        use Urgency::{High, Low};
        let missed = |took: Option<u64>, cause| {
            FirstPage::Missed(MissedPage { owed_at: at(0), took: took.map(Duration::from_secs), cause })
        };
        let failed = MissCause::Failed { channel: Channel::Sms, reason: "no balance".into() };
        let unconfirmed = MissCause::Unconfirmed { channel: Channel::Sms, reason: "no answer".into() };
        for (urgency, timeline, now, expected) in [
            (High, "paged 0; sent 5", 9, FirstPage::InTime),
            (High, "paged 0; failed 1; sent 2", 9, FirstPage::InTime),
            (High, "paged 0; sent 6", 9, missed(Some(6), MissCause::Waited)),
            (
                High,
                "paged 40; sent 41",
                99,
                missed(Some(41), MissCause::DecidedLate(Duration::from_secs(40))),
            ),
            (High, "paged 0; failed 1; sent 8", 9, missed(Some(8), failed)),
            (High, "paged 0; unknown 1", 9, missed(None, unconfirmed)),
            (High, "paged 0; nobody 0", 3, FirstPage::Pending),
            (
                High,
                "paged 0; nobody 0",
                9,
                missed(None, MissCause::NobodyReached(UnreachedReason::NobodyOnCall)),
            ),
            (High, "paged 0", 59, FirstPage::Pending),
            (High, "paged 0; acknowledged 30", 60, missed(None, MissCause::Waited)),
            (High, "paged 0; acknowledged 2", 60, FirstPage::NotRequired),
            (High, "held 0", 600, FirstPage::Pending),
            (High, "held 0; released 300; paged 300; sent 301", 600, FirstPage::InTime),
            (Low, "paged 0; sent 60", 99, FirstPage::NotRequired),
            (High, "paged 0; raised 50; sent 51", 99, FirstPage::NotRequired),
            (Low, "paged 0; sent 1; lowered 50", 99, FirstPage::InTime),
        ] {
            assert_eq!(
                first_page(&State::default(), &incident(1, urgency, timeline), at(now)),
                expected,
                "{timeline}"
            );
        }
    }

    #[test]
    fn failover_delay_is_not_attributed_to_provider() {
        let failed = MissCause::Failed { channel: Channel::Sms, reason: "no balance".into() };
        let failover = MissCause::Disruption(DisruptionKind::Failover);
        for (timeline, (start, end), expected) in [
            ("paged 0; sent 7", (1, 6), &failover),
            ("paged 0; unknown 40; sent 41", (37, 40), &failover),
            ("paged 6; sent 7", (0, 6), &failover),
            ("paged 0; sent 7", (-9, -1), &MissCause::Waited),
            ("paged 0; sent 7", (8, 11), &MissCause::Waited),
            ("paged 0; failed 1; sent 7", (1, 6), &failed),
        ] {
            let mut state = State::default();
            let span = Span { start: at(start), end: at(end) };
            state.ledger.add_disruption(&Disruption {
                span,
                node: "b".into(),
                kind: DisruptionKind::Failover,
            });
            let FirstPage::Missed(page) = first_page(&state, &incident(1, Urgency::High, timeline), at(99))
            else {
                panic!("{timeline} is late");
            };
            assert_eq!(page.cause, *expected, "{timeline}");
        }
    }

    #[test]
    fn first_page_is_counted_once_outcome_is_known() {
        let mut state = State::default();
        let mut counts = FirstPageCounts::since(at(0));
        let mut update = |number, timeline, now| {
            state
                .incidents
                .insert(IncidentNumber::new(number), Arc::new(incident(number, Urgency::High, timeline)));
            counts.update(&state, at(now));
            (counts.in_time, counts.missed)
        };
        assert_eq!(update(1, "paged 0", 1), (0, 0));
        assert_eq!(update(2, "paged 0; sent 1", 2), (1, 0));
        assert_eq!(update(1, "paged 0; sent 9", 10), (1, 1));
        assert_eq!(update(1, "paged 0; sent 9; sent 20", 99), (1, 1));
    }

    #[test]
    fn downtime_is_merged_and_clipped_to_range() {
        let disruption = |start, end, kind| Disruption {
            span: Span { start: at(start), end: at(end) },
            node: "a".into(),
            kind,
        };
        let down = DisruptionKind::Down(DowntimeCause::Unknown);
        let rejected =
            DisruptionKind::Rejected { cause: RejectionCause::Overload, count: 3, reason: "later".into() };
        let mut ledger = Ledger::default();
        ledger.add(&Activity {
            at: at(100),
            accepted: 5,
            disruptions: vec![disruption(50, 50, rejected.clone())],
            ..Activity::default()
        });
        let disruptions = vec![
            disruption(3000, 3700, down.clone()),
            disruption(3000, 3710, down),
            disruption(3800, 3800, rejected),
        ];
        ledger.add(&Activity { at: at(3900), accepted: 7, disruptions, ..Activity::default() });
        let stats = intake_stats(&ledger, Span { start: at(3600), end: at(7200) });
        assert_eq!(
            (stats.accepted, stats.rejected, stats.downtime.as_secs(), stats.disruptions.len()),
            (7, 3, 110, 3)
        );
    }
}
